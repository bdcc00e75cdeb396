/** Builds both lungs of a node from its settings. */
import { randomBytes } from 'node:crypto';
import type { Config } from '../config/config.ts';
import { fingerprintOf } from '../config/key-file.ts';
import { scopedKeysOf } from '../config/scope.ts';
import { DuplicateIdDetector } from '../lungs/http/duplicate-ids.ts';
import { HttpLung } from '../lungs/http/http-lung.ts';
import { memberKeyOf, type MemberKeys } from '../lungs/http/member.ts';
import type { Health } from '../lungs/overload.ts';
import { P2pLung } from '../lungs/p2p/p2p-lung.ts';
import { PrivateNetwork } from '../lungs/p2p/private-network/private-network.ts';
import type { NodeMetrics } from '../observe/metrics.ts';
import type { ClusterKeys, Identity, Logger, ToldMember } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { RestartingLung } from '../runtime/restarting-lung.ts';
import { systemClock as clock } from './machine.ts';

/** ms until a failed start of P2P is repeated. */
const P2P_RETRY_MS = 5_000;

export interface LungsModules {
  readonly identity: Identity;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
  readonly health: Health;
  /** the port on which this node answers HTTP */
  readonly httpPort: () => number;
  /** the members that this node knows, for members that ask */
  readonly listMembers: () => readonly ToldMember[];
  /** whether the operator has revoked this peer, or never admitted it */
  readonly isOutsider: (peer: NodeId) => boolean;
  readonly hasMemberList: () => boolean;
  /** called when a member enters the active view */
  readonly onWanted: (peer: NodeId) => void;
  /** called when a repeated start of P2P has ended */
  readonly p2pRestarted: (error: Error | null) => void;
}

export interface Lungs {
  readonly http: HttpLung;
  /** null: P2P is disabled */
  readonly p2p: RestartingLung<P2pLung> | null;
  /** detects other processes with this node's identity */
  readonly duplicateIds: DuplicateIdDetector;
  readonly memberKeys: () => MemberKeys;
  /** @param keys as configured, before they are scoped */
  readonly changeKeys: (keys: Pick<Config, 'clusterKey' | 'acceptedKey'>) => void;
}

export function makeLungs(config: Config, modules: LungsModules): Lungs {
  const { identity, logger, metrics, health, httpPort } = modules;
  const keys = scopedKeysOf(config);
  const network = new PrivateNetwork(keys, clock, Math.random);
  let memberKeys = memberKeysOf(keys);
  const listen = (): { host: string; port: number } => ({ host: config.http.host, port: httpPort() });
  const duplicateIds = new DuplicateIdDetector({
    self: identity.id,
    instance: randomBytes(16).toString('hex'),
    sinceMs: clock.wallMs(),
    sign: (bytes) => identity.sign(bytes),
    clock,
  });
  const http = new HttpLung(
    {
      self: identity.id,
      keys: () => memberKeys,
      clock,
      health,
      logger,
      duplicateIds,
      sign: (bytes) => identity.sign(bytes),
      onBytes: metrics.bytesOf('http'),
      listen,
    },
    { urls: config.latticeNodes, proxies: config.proxies },
  );
  const { enabled, topic, bootstrap, startTimeoutMs } = config.p2p;
  const newP2pLung = (): P2pLung =>
    new P2pLung(
      {
        identity,
        clock,
        health,
        logger,
        rng: Math.random,
        onBytes: metrics.bytesOf('p2p'),
        httpListen: listen,
        listMembers: modules.listMembers,
        isOutsider: modules.isOutsider,
        hasMemberList: modules.hasMemberList,
        onWanted: modules.onWanted,
      },
      {
        listen: config.p2p.listen,
        topic,
        clusterKey: keys.own,
        network,
        bootstrap,
        startTimeoutMs,
      },
    );
  const p2p = enabled
    ? new RestartingLung(
        { make: newP2pLung, clock, restarted: modules.p2pRestarted },
        { name: 'p2p', retryMs: P2P_RETRY_MS },
      )
    : null;
  const changeKeys: Lungs['changeKeys'] = (given) => {
    const [uses, accepts] = [given.clusterKey, given.acceptedKey].map((key) => key && fingerprintOf(key));
    logger.info('The cluster keys have changed', { tag: 'STARTUP', uses, accepts });
    const changed = scopedKeysOf({ ...config, ...given });
    memberKeys = memberKeysOf(changed);
    network.change(changed);
  };
  return { http, p2p, duplicateIds, memberKeys: () => memberKeys, changeKeys };
}

function memberKeysOf({ own, accepted }: ClusterKeys): MemberKeys {
  return { own: memberKeyOf(own), accepted: accepted && memberKeyOf(accepted) };
}
