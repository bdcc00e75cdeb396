import { request as httpRequest } from 'node:http';
import * as fc from 'fast-check';
import {
  CLUSTER_KEY,
  eventsOf,
  eventually,
  nodeId,
  OTHER_KEY,
  ROOT_A,
  World,
  type TestServer,
} from '../../../../test/support/http-lung-world.ts';
import { testIdentity } from '../../../../test/support/records.ts';
import { openSession, post } from '../../../../test/support/http-member.ts';
import { deriveMemberKey, STATE_PATH, SYNC_PATH, type MemberKey } from '../member-protocol.ts';
import { createHandshakeCredentials, type HandshakeCredentials } from '../noise/handshake.ts';
import { ClientHandshake, type EncryptedRequest, type ClientSession } from '../noise/client-session.ts';

const MEMBER = testIdentity(1);
const CREDENTIALS = createHandshakeCredentials(MEMBER);
const SERVER = nodeId(2);
const HEARD = { type: 'peer-seen', peer: MEMBER.id, rttMs: null, beacon: null };
const READ = { method: 'GET', target: STATE_PATH, headers: {} };

let world: World;
let server: TestServer;
beforeEach(async () => {
  world = new World();
  server = await world.server();
});
afterEach(() => world.end());

it('answers a member, and proves who answers', async () => {
  const session = await sessionWith(server);
  expect(session.peer).toBe(SERVER);
  const { status, text } = await ask(server, session.encrypt(requestOf(READ)));
  expect([status, JSON.parse(text)['merkle_root']]).toEqual([200, ROOT_A]);
  expect(server.events).toEqual([HEARD]);
});

it('refuses a replayed request, and one that comes again after a restart', async () => {
  const start = new ClientHandshake(CREDENTIALS, CLUSTER_KEY.psk);
  const answer = await post(server.url, start.requestBody);
  const session = start.finish(answer.body, 0);
  if (session === null) throw new Error('no session');
  const requests = [session.encrypt(requestOf(READ)), session.encrypt(requestOf(READ))];
  for (const one of requests) expect((await ask(server, one)).status).toBe(200);
  const recorded = [start.requestBody, ...requests.map(({ bytes }) => bytes)];
  server.events.length = 0;
  for (const bytes of recorded) expect((await post(server.url, bytes)).status).toBe(401);
  expect(server.events.map(({ type }) => type)).toEqual(['refused', 'refused', 'refused']);
  const restarted = await world.server();
  const statuses: number[] = [];
  for (const bytes of recorded) statuses.push((await post(restarted.url, bytes)).status);
  // It answers the first message of a member, but nobody can use the session without the member's key.
  expect(statuses).toEqual([200, 401, 401]);
  expect(restarted.events).toEqual([]);
});

it('refuses a request that was changed anywhere', async () => {
  const session = await sessionWith(server);
  await ask(server, session.encrypt(requestOf(READ)));
  server.events.length = 0;
  await fc.assert(
    fc.property(fc.nat(), fc.integer({ min: 1, max: 255 }), async (place, flip) => {
      const { bytes } = session.encrypt(requestOf({ ...READ, method: 'POST', target: SYNC_PATH }));
      const at = place % bytes.length;
      bytes[at] = (bytes[at] ?? 0) ^ flip;
      expect((await post(server.url, bytes)).status).toBe(401);
    }),
    { numRuns: 100 },
  );
  expect(eventsOf(server.events, 'peer-seen')).toEqual([]);
});

it('opens a session for its member, although somebody who listened was faster with a forged request', async () => {
  const session = await sessionWith(server);
  const { bytes, decrypt } = session.encrypt(requestOf(READ));
  const forged = Buffer.concat([bytes.subarray(0, 21), Buffer.alloc(bytes.length - 21, 7)]);
  expect((await post(server.url, forged)).status).toBe(401);
  expect((await ask(server, { bytes, decrypt })).status).toBe(200);
  const later = Buffer.concat([Uint8Array.of(3), forged.subarray(1)]);
  expect((await post(server.url, later)).status).toBe(401);
  expect(server.events).toMatchObject([HEARD, { type: 'refused', peer: null }]);
});

it('believes nobody who has the cluster’s key but not the identity', async () => {
  const forged: HandshakeCredentials = {
    ...createHandshakeCredentials(testIdentity(3)),
    identityProof: CREDENTIALS.identityProof,
  };
  const start = new ClientHandshake(forged, CLUSTER_KEY.psk);
  const session = start.finish((await post(server.url, start.requestBody)).body, 0);
  if (session === null) throw new Error('no session');
  expect((await post(server.url, session.encrypt(requestOf(READ)).bytes)).status).toBe(401);
  expect(server.events).toEqual([]);
});

it('accepts holders of either key, and ends their sessions when their key no longer counts', async () => {
  const keys: { own: MemberKey; accepted: MemberKey | null } = { own: CLUSTER_KEY, accepted: OTHER_KEY };
  const changing = await world.server({ keys: () => keys });
  const sessions = [await sessionWith(changing), await sessionWith(changing, OTHER_KEY)] as const;
  for (const session of sessions)
    expect((await ask(changing, session.encrypt(requestOf(READ)))).status).toBe(200);
  keys.accepted = null;
  expect((await post(changing.url, sessions[1].encrypt(requestOf(READ)).bytes)).status).toBe(401);
  expect((await ask(changing, sessions[0].encrypt(requestOf(READ)))).status).toBe(200);
  expect(sessions[0].isUsable(OTHER_KEY.psk, 0)).toBe(false);
  const stranger = new ClientHandshake(CREDENTIALS, deriveMemberKey(Buffer.from('a third one')).psk);
  expect((await post(changing.url, stranger.requestBody)).status).toBe(401);
});

it('keeps the eight sessions of a member that were used last', async () => {
  const sessions: ClientSession[] = [];
  for (let n = 0; n < 9; n += 1) {
    const session = await sessionWith(server);
    await ask(server, session.encrypt(requestOf(READ)));
    sessions.push(session);
  }
  const statuses = await Promise.all(
    sessions.map(async (session) => (await post(server.url, session.encrypt(requestOf(READ)).bytes)).status),
  );
  expect(statuses).toEqual([401, ...Array<number>(8).fill(200)]);
});

it('refuses a member that the operator has revoked, and does not hear it', async () => {
  const strict = await world.server({ isOutsider: (member) => member === MEMBER.id });
  const { status, text } = await ask(strict, (await sessionWith(strict)).encrypt(requestOf(READ)));
  expect([status, JSON.parse(text)['type']]).toEqual([403, 'urn:aethel:problem:outsider']);
  expect(strict.events).toMatchObject([{ type: 'refused', peer: MEMBER.id, reason: 'not_admitted' }]);
});

it('does nothing that members do not ask for', async () => {
  const session = await sessionWith(server);
  for (const head of [
    { method: 'PUT', target: `${STATE_PATH}/a`, headers: {} },
    { method: 'DELETE', target: `${STATE_PATH}/a`, headers: {} },
    { method: 'POST', target: STATE_PATH, headers: {} },
    { method: 'GET', target: '/metrics', headers: {} },
    { method: 'GET', target: '/api/lattice/events', headers: {} },
    { method: 'GET', target: 7 },
    null,
    'GET',
  ])
    expect((await post(server.url, session.encrypt({ head, body: Buffer.alloc(0) }).bytes)).status).toBe(422);
  expect(eventsOf(server.events, 'peer-seen')).toEqual([]);
});

it('tells a member nothing in the open, and the member tells nothing', async () => {
  const secrets = [ROOT_A, SERVER, MEMBER.id, 'if-none-match', 'merkle_root', 'aethel-'];
  const session = await sessionWith(server);
  const { bytes } = session.encrypt(requestOf({ ...READ, headers: { 'if-none-match': `"${ROOT_A}"` } }));
  const { raw } = await post(server.url, bytes);
  for (const secret of secrets) {
    expect(Buffer.from(bytes).includes(secret)).toBe(false);
    expect(raw.toLowerCase()).not.toContain(secret.toLowerCase());
  }
  expect(raw).toContain('application/octet-stream');
});

it('survives any request of a stranger', async () => {
  const start = new ClientHandshake(CREDENTIALS, CLUSTER_KEY.psk);
  const first = fc.constantFrom(0, 1, 2, 3, 255);
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 400 }),
    fc.tuple(first, fc.uint8Array({ maxLength: 400 })).map(([kind, rest]) => Uint8Array.of(kind, ...rest)),
    fc.constant(start.requestBody.subarray(0, 48)),
  );
  await fc.assert(
    fc.property(bytes, async (body) => {
      expect((await post(server.url, body)).status).toBe(401);
    }),
    { numRuns: 100 },
  );
  expect(eventsOf(server.events, 'peer-seen')).toEqual([]);
  expect((await ask(server, (await sessionWith(server)).encrypt(requestOf(READ)))).status).toBe(200);
});

it('gives up a body that takes too long', async () => {
  const hasty = await world.server({ sync: { timeLimitMs: 50 } });
  const session = await sessionWith(hasty);
  const head = { method: 'POST', target: SYNC_PATH, headers: {} };
  const encrypted = session.encrypt({ head, body: Buffer.alloc(200_000) });
  const request = httpRequest(hasty.url + SYNC_PATH, { method: 'POST', agent: false });
  request.on('error', () => undefined);
  const answered = new Promise<number>((resolve) => {
    request.on('response', (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
  });
  request.write(encrypted.bytes.subarray(0, 100_000));
  // The answer is encrypted, too.
  expect(await answered).toBe(200);
  request.destroy();
  await eventually(() => eventsOf(hasty.events, 'peer-seen').length === 1);
  expect(eventsOf(hasty.events, 'request-received')).toEqual([]);
});

function requestOf(head: object): { readonly head: object; readonly body: Uint8Array } {
  return { head, body: Buffer.alloc(0) };
}

function sessionWith({ url }: TestServer, key = CLUSTER_KEY): Promise<ClientSession> {
  return openSession(url, key.psk, CREDENTIALS);
}

/** @returns the encrypted status and body */
async function ask(
  { url }: TestServer,
  { bytes, decrypt }: EncryptedRequest,
): Promise<{ readonly status: unknown; readonly text: string }> {
  const message = decrypt((await post(url, bytes)).body);
  const { status } = (message?.head ?? {}) as { readonly status?: number };
  return { status, text: Buffer.from(message?.body ?? []).toString() };
}
