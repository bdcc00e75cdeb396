/**
 * P6: an intruder reaches every port, but does not have the cluster's key. Each kind of attempt is then repeated with
 * the right key, as a control: a node that turns everybody away proves nothing.
 */
import { randomBytes } from 'node:crypto';
import { clusterKeyOf, dial } from '../wire.ts';
import type { Member } from '../../member.ts';
import { GREETING, greetingOf, noiseMessage1, lungKeysOf, NONCE_BYTES } from './handshakes.ts';
import { ask, recorder } from './probe.ts';
import type { Context } from '../../context.ts';

const REJECTED = ['401', '403'];
const ZEROS = Buffer.alloc(32);

export async function intrude(context: Context, victim: Member): Promise<void> {
  const { cluster, members } = context;
  const from = members.find(({ node }) => node !== victim.node && node.state === 'running')?.node.name;
  if (cluster.backend === 'simulated' || from === undefined) return;
  const record = recorder(context, victim, 'members-only');
  const right = lungKeysOf(await clusterKeyOf(cluster, from));
  const wrongKeys = [
    ['with a random key', lungKeysOf(randomBytes(32))],
    ['with a key of zeros', lungKeysOf(ZEROS)],
    ['with a key of zeros', { http: ZEROS, p2p: ZEROS }],
  ] as const;

  // The first byte is the kind of an encrypted request (protocol.md, "HTTP between members").
  const post = async (kind: number, rest: Buffer): Promise<string | null> => {
    const init = { method: 'POST', headers: {}, body: Buffer.concat([Uint8Array.of(kind), rest]) };
    return (await ask(context, victim, '/api/lattice/sync', init)).status;
  };
  for (const [how, kind, rest] of [
    ...wrongKeys.map(([key, { http }]) => [key, 1, noiseMessage1(http)] as const),
    ['with a forged end of a handshake', 2, randomBytes(256)],
    ['in an invented session', 3, randomBytes(96)],
    ['without encryption', '{'.charCodeAt(0), Buffer.from('"method":"GET","target":"/api/lattice/state"}')],
  ] as const)
    record({ what: `encrypted HTTP ${how}`, wanted: REJECTED, found: await post(kind, rest) });
  const how = 'with the cluster key';
  record({
    what: `encrypted HTTP ${how}`,
    wanted: ['200'],
    found: await post(1, noiseMessage1(right.http)),
    isControl: true,
  });

  const greet = async (key: Buffer | null, bytes = greetingOf(key)): Promise<string | null> => {
    const answer = await dial(cluster, from, victim.node.name, 'p2p', bytes, NONCE_BYTES + GREETING.length);
    if (answer === null) return null;
    const nonce = Buffer.concat([answer], NONCE_BYTES);
    return answer.includes(GREETING) || answer.equals(greetingOf(key, nonce)) ? 'greeted' : 'refused';
  };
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
