/**
 * Creates a node's two lungs from its settings, for node-assembly.ts. A lung is a transport over which the node
 * exchanges data with the other members of its cluster. One lung uses libp2p (called P2P), and the other uses HTTP.
 */
import { randomBytes } from 'node:crypto';
import type { Config } from '../config/config.ts';
import { computeKeyFingerprint } from '../config/key-file.ts';
import { deriveScopedKeys } from '../config/scope.ts';
import { DuplicateIdDetector } from '../lungs/http/duplicate-id-detector.ts';
import { HttpLung } from '../lungs/http/http-lung.ts';
import { deriveMemberKey, type MemberKeys } from '../lungs/http/member-protocol.ts';
import type { HealthMultiplierSource } from '../lungs/overload.ts';
import { P2pLung } from '../lungs/p2p/p2p-lung.ts';
import type { HttpListenAddress } from '../lungs/p2p/peers/peer-exchange.ts';
import { PrivateNetwork } from '../lungs/p2p/private-network/private-network.ts';
import type { NodeMetrics } from '../observe/metrics.ts';
import type { ClusterKeys, Identity, Logger, MemberAddresses } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { RestartingLung } from '../runtime/restarting-lung.ts';
import { HostResolver } from '../system/network/host-resolver.ts';
import { systemClock as clock } from '../system/clock.ts';

/** The delays before a failed start of the P2P lung is retried. A taken port is often free again within seconds. */
const P2P_RETRY_DELAYS = { minRetryDelayMs: 500, maxRetryDelayMs: 5_000 };
/** The length of the random id that distinguishes this process from any other process with the same identity. */
const INSTANCE_ID_BYTES = 16;

export interface LungsDependencies {
  readonly identity: Identity;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
  /** Returns the factor by which this node currently lengthens its timeouts because it is overloaded. */
  readonly getHealthMultiplier: HealthMultiplierSource;
  /** Returns the port on which this node listens for HTTP. */
  readonly getHttpPort: () => number;
  /** Lists the members that this node knows, with their addresses, when another member requests them. */
  readonly listMembers: () => readonly MemberAddresses[];
  /** Returns true if the cluster's operator has revoked this peer or has never admitted it. */
  readonly isNonMember: (peer: NodeId) => boolean;
  /** Returns whether the HTTP lung can carry data to this peer. */
  readonly isReachedOverHttp: (peer: NodeId) => boolean;
  /** Returns whether this node has received the list of the cluster's members. */
  readonly hasMemberList: () => boolean;
  /** Is called when a member enters the active view, which is the set of members that this node keeps links with. */
  readonly onPeerAddedToView: (peer: NodeId) => void;
  /** Is called after each retry of the P2P lung's start, with null if the retry has succeeded. */
  readonly onP2pRetryFinished: (error: Error | null) => void;
}

/**
 * The keys as the operator has configured them. `acceptedKey` is a second key that is accepted during a key rotation.
 * The lungs do not use these keys directly: `deriveScopedKeys` first combines them with the cluster's name and topic.
 */
type ConfiguredKeys = Pick<Config, 'clusterKey' | 'acceptedKey'>;

/** Both lungs, and the objects that they share with the HTTP routes for other members. */
export interface Lungs {
  readonly http: HttpLung;
  /** The P2P lung, or null if P2P is disabled. */
  readonly p2p: RestartingLung<P2pLung> | null;
  /** Detects other processes that run with this node's identity. */
  readonly duplicateIdDetector: DuplicateIdDetector;
  /** Returns the current keys with which members authenticate each other over HTTP. */
  readonly getMemberKeys: () => MemberKeys;
  /** Switches both lungs to new cluster keys. */
  readonly changeKeys: (keys: ConfiguredKeys) => void;
}

export function createLungs(config: Config, dependencies: LungsDependencies): Lungs {
  const { identity, logger, metrics, getHealthMultiplier } = dependencies;
  const initialKeys = deriveScopedKeys(config);
  const privateNetwork = new PrivateNetwork(initialKeys, clock, Math.random);
  let currentMemberKeys = deriveMemberKeys(initialKeys);
  const { host, advertisedUrl } = config.http;
  const getHttpAddress = (): HttpListenAddress => ({ host, port: dependencies.getHttpPort(), advertisedUrl });
  const hostResolver = new HostResolver({ clock, logger });

  const duplicateIdDetector = new DuplicateIdDetector({
    self: identity.id,
    instanceId: randomBytes(INSTANCE_ID_BYTES).toString('hex'),
    startedAtMs: clock.getWallMs(),
    sign: (bytes) => identity.sign(bytes),
    clock,
  });
  const http = new HttpLung(
    {
      self: identity.id,
      getKeys: () => currentMemberKeys,
      clock,
      getHealthMultiplier,
      logger,
      hostResolver,
      duplicateIdDetector,
      sign: (bytes) => identity.sign(bytes),
      onBytes: metrics.createByteCounter('http'),
      getListenAddress: getHttpAddress,
    },
    {
      urls: config.latticeNodes,
      proxies: config.proxies,
      advertisedUrl,
      isDialOutOnly: config.isDialOutOnly,
    },
  );

  // Each attempt to start P2P needs a new lung.
  const createP2pLung = (): P2pLung =>
    new P2pLung(
      {
        identity,
        clock,
        getHealthMultiplier,
        logger,
        random: Math.random,
        onBytes: metrics.createByteCounter('p2p'),
        getHttpListenAddress: getHttpAddress,
        lookup: hostResolver.lookup,
        isDialOutOnly: (peer) => http.isDialOutOnly(peer),
        isReachedOverHttp: dependencies.isReachedOverHttp,
        listMembers: dependencies.listMembers,
        isNonMember: dependencies.isNonMember,
        hasMemberList: dependencies.hasMemberList,
        onPeerAddedToView: dependencies.onPeerAddedToView,
      },
      {
        listen: config.p2p.listen,
        advertise: config.p2p.advertise,
        topic: config.p2p.topic,
        // This required option has no effect here. The lung takes its keys from `network`, which `changeKeys` updates.
        clusterKey: initialKeys.own,
        network: privateNetwork,
        bootstrap: config.p2p.bootstrap,
        startTimeoutMs: config.p2p.startTimeoutMs,
      },
    );
  const p2p = config.p2p.enabled
    ? new RestartingLung(
        { createLung: createP2pLung, clock, onRetryFinished: dependencies.onP2pRetryFinished },
        { name: 'p2p', ...P2P_RETRY_DELAYS },
      )
    : null;

  const changeKeys = (configuredKeys: ConfiguredKeys): void => {
    logKeyChange(logger, configuredKeys);
    const newKeys = deriveScopedKeys({ ...config, ...configuredKeys });
    currentMemberKeys = deriveMemberKeys(newKeys);
    privateNetwork.setKeys(newKeys);
  };

  return { http, p2p, duplicateIdDetector, getMemberKeys: () => currentMemberKeys, changeKeys };
}

/** Logs the fingerprints of the new keys. The keys themselves are secret. */
function logKeyChange(logger: Logger, { clusterKey, acceptedKey }: ConfiguredKeys): void {
  logger.info('The cluster keys have changed', {
    tag: 'STARTUP',
    uses: computeKeyFingerprint(clusterKey),
    accepts: acceptedKey === null ? null : computeKeyFingerprint(acceptedKey),
  });
}

/** Derives the HTTP lung's keys from the cluster keys. */
function deriveMemberKeys(clusterKeys: ClusterKeys): MemberKeys {
  return {
    own: deriveMemberKey(clusterKeys.own),
    accepted: clusterKeys.accepted === null ? null : deriveMemberKey(clusterKeys.accepted),
  };
}
