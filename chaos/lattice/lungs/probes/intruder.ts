/**
 * P6: an intruder reaches every port, but has neither the cluster's key nor the API token. Each kind of attempt is then
 * repeated with the right secret, as a control: a node that turns everybody away proves nothing.
 */
import { randomBytes } from 'node:crypto';
import { TRIAL_KEYS } from '../../cluster/trial-keys.ts';
import { clusterKeyOf, dial } from '../wire.ts';
import type { Member } from '../../member.ts';
import { GREETING, greetingOf, noiseMessage1, lungKeysOf, NONCE_BYTES } from './handshakes.ts';
import { ask, keyPath, putOf, recorder } from './probe.ts';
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

  // Without a token, a node takes writes from its own machine only. This header says that they come from elsewhere.
  const stranger = { 'content-type': 'application/json', 'x-forwarded-for': '192.0.2.1' };
  const path = keyPath(`${TRIAL_KEYS}intruder/${victim.node.name}`);
  for (const headers of [stranger, { ...stranger, authorization: 'Bearer guessed' }])
    for (const [target, init] of [
      [path, putOf(1)],
      [path, { method: 'DELETE' }],
      [
        '/api/lattice/state',
        { method: 'POST', body: JSON.stringify({ entries: [{ key: `${TRIAL_KEYS}intruder`, value: 1 }] }) },
      ],
      ['/api/lattice/sync/switch?mode=auto', { method: 'POST' }],
    ] as const) {
      const { status } = await ask(context, victim, target, { ...init, headers });
      record({
        what: `${init.method} ${target} without the API token`,
        wanted: REJECTED,
        found: status,
      });
    }
  const { status } = await ask(context, victim, path, putOf(1));
  record({ what: 'a write with the API token', wanted: ['200', '201'], found: status, isControl: true });
}
