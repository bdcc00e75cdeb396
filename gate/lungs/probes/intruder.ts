/**
 * P6: an intruder reaches every port, but does not have the cluster's key. Each kind of attempt is then repeated with
 * the right key, as a control: a node that turns everybody away proves nothing.
 */
import { randomBytes } from 'node:crypto';
import { readClusterKeys } from '../../cluster/cluster-keys.ts';
import { dial } from '../wire.ts';
import type { OwnCluster } from '../../faults/own-cluster.ts';
import type { Member } from '../../member.ts';
import {
  GREETING,
  createP2pGreeting,
  createFirstNoiseMessage,
  deriveLungKeys,
  NONCE_BYTES,
} from '../../cluster/handshakes.ts';
import { ask, recorder } from './probe.ts';
import type { GateContext } from '../../context.ts';

const REJECTED = ['401', '403'];
const ZEROS = Buffer.alloc(32);

export async function intrude(context: GateContext, victim: Member): Promise<void> {
  const { cluster, members } = context;
  const from = members.find(({ node }) => node !== victim.node && node.state === 'running')?.node.name;
  if (cluster.backend === 'simulated' || from === undefined) return;
  const record = recorder(context, victim, 'members-only');
  const right = deriveLungKeys((await readClusterKeys(cluster)).currentKey);
  const wrongKeys = [
    ['with a random key', deriveLungKeys(randomBytes(32))],
    ['with a key of zeros', deriveLungKeys(ZEROS)],
    ['with a key of zeros', { http: ZEROS, p2p: ZEROS }],
  ] as const;

  // The first byte is the kind of an encrypted request (protocol.md, "HTTP between members").
  const post = async (kind: number, rest: Buffer): Promise<string | null> => {
    const init = { method: 'POST', headers: {}, body: Buffer.concat([Uint8Array.of(kind), rest]) };
    return (await ask(context, victim, '/api/lattice/sync', init)).status;
  };
  for (const [how, kind, rest] of [
    ...wrongKeys.map(([key, { http }]) => [key, 1, createFirstNoiseMessage(http)] as const),
    ['with a forged end of a handshake', 2, randomBytes(256)],
    ['in an invented session', 3, randomBytes(96)],
    ['without encryption', '{'.charCodeAt(0), Buffer.from('"method":"GET","target":"/api/lattice/state"}')],
  ] as const)
    record({ what: `encrypted HTTP ${how}`, wanted: REJECTED, found: await post(kind, rest) });
  const how = 'with the cluster key';
  record({
    what: `encrypted HTTP ${how}`,
    wanted: ['200'],
    found: await post(1, createFirstNoiseMessage(right.http)),
    isControl: true,
  });

  const greet = (key: Buffer | null, bytes?: Buffer) =>
    greetOverP2p(cluster, { from, to: victim.node.name }, key, bytes);
  for (const [without, key, bytes] of [
    ...wrongKeys.map(([name, { p2p }]) => [name, p2p, undefined] as const),
    ['without encryption', null, undefined],
    ['without the private network', null, Buffer.concat([GREETING], NONCE_BYTES + GREETING.length)],
  ] as const)
    record({
      what: `libp2p ${without}`,
      wanted: ['refused'],
      found: await greet(key, bytes),
    });
  record({
    what: `libp2p ${how}`,
    wanted: ['greeted'],
    found: await greet(right.p2p),
    isControl: true,
  });
}

/**
 * Opens a libp2p connection from one node's address to another node.
 *
 * @param key of the private network; null: the greeting is not encrypted
 * @returns null if the node neither responds nor closes the connection
 */
export async function greetOverP2p(
  cluster: OwnCluster,
  { from, to }: { readonly from: string; readonly to: string },
  key: Buffer | null,
  bytes = createP2pGreeting(key),
): Promise<'greeted' | 'refused' | null> {
  const response = await dial(cluster, from, to, 'p2p', bytes, NONCE_BYTES + GREETING.length);
  if (response === null) return null;
  const nonce = Buffer.concat([response], NONCE_BYTES);
  return response.includes(GREETING) || response.equals(createP2pGreeting(key, nonce))
    ? 'greeted'
    : 'refused';
}
