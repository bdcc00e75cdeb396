/**
 * Handshakes are random, so no file can hold them. Here a member of 1.0 talks to a real node instead. Its names, paths
 * and sizes are literals on purpose; wire.test.ts fixes the codecs that it borrows.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { multiaddr } from '@multiformats/multiaddr';
import Noise from 'noise-handshake';
import x25519 from 'noise-handshake/dh.js';
import { decryptMessage, encryptMessage } from '../../node/lungs/http/noise/message.ts';
import { assembleStack, startStack } from '../../node/lungs/p2p/libp2p/stack.ts';
import { HandshakeLimiter } from '../../node/lungs/p2p/links/handshake-limiter.ts';
import { serveMtuProbes } from '../../node/lungs/p2p/links/mtu-probe.ts';
import { P2P_DEFAULTS } from '../../node/lungs/p2p/options.ts';
import { decodeMembers } from '../../node/lungs/p2p/peers/peer-exchange.ts';
import { sendProtocolRequest } from '../../node/lungs/p2p/streams/request-response.ts';
import { decodeSyncResponse } from '../../node/protocol/sync/codec.ts';
import { identityFrom, realClock as clock } from '../../node/test/contract/lung-kit.ts';
import { freePort, startedNode, until, type NodeProcess } from '../support/node-process.ts';
import { stopAll } from '../support/p2p-stack.ts';
import { testIdentity } from '../support/records.ts';
import { hex, PASSPHRASE, wire } from './fixtures.ts';

const NOTHING: Uint8Array = Buffer.alloc(0);
const TOPIC = 'aethel/lattice/v1';
const nodes: NodeProcess[] = [];
let url: string;
let address: string;

beforeAll(async () => {
  address = `/ip4/127.0.0.1/tcp/${await freePort()}`;
  const env = { AETHEL_CLUSTER_KEY: PASSPHRASE, AETHEL_P2P_ENABLED: 'true', AETHEL_P2P_LISTEN: address };
  const started = await startedNode(nodes, env);
  await started.node.says('P2P started successfully', 20_000);
  url = started.url;
});
afterAll(() => Promise.all(nodes.map((node) => node.close())));

it('serves a member of 1.0 over libp2p', async () => {
  const handshakeLimiter = new HandshakeLimiter({
    clock,
    getMaxConcurrency: () => 16,
    getSlotTimeoutMs: () => 500,
    maxSilentConnections: 16,
  });
  const stack = await assembleStack(
    { identity: identityFrom(3), clock, gater: {}, handshakeLimiter, onRefusedMessage: () => undefined },
    {
      ...P2P_DEFAULTS,
      listen: ['/ip4/127.0.0.1/tcp/0'],
      topic: TOPIC,
      clusterKey: wire('cluster key'),
      bootstrap: [],
    },
  );
  await serveMtuProbes(stack);
  await startStack(stack);
  const { gossip } = stack.services;
  gossip.subscribe(TOPIC);
  // The node may drop a member that sends no heartbeats, so each call dials again if it must.
  const dial = () => stack.dial(multiaddr(address));
  const ask = (id: string, body = NOTHING): Promise<Uint8Array> => {
    const protocol = { id, maxRequestBytes: body.length, maxResponseBytes: 65_536 };
    return until(
      async () => sendProtocolRequest(await dial(), protocol, body, AbortSignal.timeout(5_000)),
      nodes,
    );
  };
  try {
    expect(await until(dial, nodes)).toMatchObject({ encryption: '/noise', multiplexer: '/yamux/1.0.0' });
    expect(await ask('/aethel/passage/1.0.0', Buffer.alloc(10_240))).toHaveLength(10_240);
    expect(Buffer.from(await ask('/aethel/http/1.0.0')).readUInt16BE()).toBe(Number(new URL(url).port));
    expect(decodeMembers(await ask('/aethel/members/1.0.0'))).toBeInstanceOf(Array);
    expect(decodeSyncResponse(await ask('/aethel/sync/2.0.0', wire('compare'))).type).toBe('differences');
    for (const id of ['/aethel/beat/3.1.0', '/aethel/acks/1.0.0'])
      await until(async () => (await dial()).newStream(id), nodes);
    // Members must agree on these options of gossipsub. The first is a private field.
    const { msgIdFn } = gossip as unknown as { readonly msgIdFn: (message: object) => Uint8Array };
    expect(hex(msgIdFn({ data: wire('recipients') }))).toBe(hash('sha256', 'body'));
    expect(gossip).toHaveProperty('globalSignaturePolicy', 'StrictNoSign');
  } finally {
    await stopAll([stack]);
  }
});

it('serves a member of 1.0 over HTTP', async () => {
  const ask = await openSession();
  const json = async (target: string) => JSON.parse(Buffer.from((await ask('GET', target)).body).toString());

  expect(decodeSyncResponse((await ask('POST', '/api/lattice/sync', {}, wire('compare'))).body).type).toBe(
    'differences',
  );
  expect((await json('/api/lattice/p2p/identity')).listen_addrs).toEqual([expect.stringContaining(address)]);
  expect((await json('/api/lattice/p2p/status')).peers[0]).toHaveProperty('peer_id');
  // The root changes when the node admits a member.
  const unchanged = await until(async () => {
    const { merkle_root: root } = await json('/api/lattice/state');
    const { head } = await ask('GET', '/api/lattice/state?wait=0.01', { 'if-none-match': `"${root}"` });
    return (head as { status: number }).status === 304 ? head : null;
  }, nodes);
  const number = expect.stringMatching(/^\d+/);
  expect(unchanged).toMatchObject({ headers: { 'aethel-records': number, 'aethel-wall': number } });
});

async function openSession() {
  const member = testIdentity(4);
  const staticKey = x25519.generateKeyPair();
  const noise = new Noise('XXpsk0', true, staticKey, { psk: wire('http key') });
  noise.initialise(Buffer.from('aethel/http/v2'));
  const answer = await post(Buffer.of(1), noise.send());
  expect(answer).toHaveLength(16 + 192);
  noise.recv(answer.subarray(16));
  const signed = Buffer.concat([Buffer.from('aethel/noise-static-key/v1\0'), staticKey.publicKey]);
  const third = noise.send(Buffer.concat([member.publicKey, member.sign(signed)]));
  const { tx, rx } = noise;
  assert(tx !== null && rx !== null, 'The third message ends the handshake.');
  let next = 0;
  return async (method: string, target: string, headers = {}, body = NOTHING) => {
    const number = next++;
    const session = Buffer.concat([answer.subarray(0, 16)], 16 + 4);
    session.writeUInt32BE(number, 16);
    const prefix = number === 0 ? [Buffer.of(2), session, third] : [Buffer.of(3), session];
    const reply = await post(
      ...prefix,
      encryptMessage(tx, number, { head: { method, target, headers }, body }),
    );
    return decryptMessage(rx, number, reply) ?? assert.fail(`not an encrypted answer: ${hex(reply)}`);
  };
}

async function post(...parts: readonly Uint8Array[]): Promise<Buffer> {
  const response = await fetch(`${url}/api/lattice/sync`, { method: 'POST', body: Buffer.concat(parts) });
  expect(response.status).toBe(200);
  return Buffer.from(await response.arrayBuffer());
}
