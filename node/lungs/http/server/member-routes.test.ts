import type { IncomingMessage } from 'node:http';
import {
  CLUSTER_KEY,
  eventsOf,
  eventually,
  World,
  type TestServer,
} from '../../../../test/support/http-lung-world.ts';
import { testIdentity } from '../../../../test/support/records.ts';
import { HttpMember } from '../../../../test/support/http-member.ts';
import { MAX_EXCHANGE_BYTES } from '../../../ports.ts';
import { isSyncRequest, STATE_PATH, SYNC_PATH } from '../member-protocol.ts';

const QUESTION = Uint8Array.of(1);
let world: World;
beforeEach(() => {
  world = new World();
});
afterEach(() => world.end());

it('checks exactly the requests that count as a member’s', async () => {
  const server = await world.server();
  for (const method of ['GET', 'HEAD', 'PUT', 'POST'])
    for (const url of [STATE_PATH, SYNC_PATH, `${SYNC_PATH}/switch`, `${SYNC_PATH}?x`]) {
      const { status } = await fetch(server.url + url, { method });
      expect([method, url, status === 401]).toEqual([
        method,
        url,
        isSyncRequest({ method, url } as IncomingMessage),
      ]);
    }
  expect(server.events).toEqual([]);
});

it('refuses an exchange that is too large', async () => {
  const server = await world.server();
  expect(await ask(server, 5, Buffer.alloc(MAX_EXCHANGE_BYTES + 100_000), 100_000)).toBe(413);
  expect(eventsOf(server.events, 'request-received')).toEqual([]);
});

it('limits how many exchanges it answers at once, for each member and in total', async () => {
  const server = await world.server({ sync: { maxExchanges: 3, maxExchangesPerMember: 2 } });
  const answers: (() => void)[] = [];
  server.onAsked = ({ respond }) => answers.push(() => respond(QUESTION));
  const running = [ask(server, 5), ask(server, 5)];
  await eventually(() => answers.length === 2);
  expect(await ask(server, 5)).toBe(503);
  running.push(ask(server, 6));
  await eventually(() => answers.length === 3);
  expect(await ask(server, 7)).toBe(503);
  for (const answer of answers) answer();
  expect(await Promise.all(running)).toEqual([200, 200, 200]);
  server.onAsked = ({ respond }) => respond(QUESTION);
  expect(await ask(server, 5)).toBe(200);
});

it('gives up an answer that takes too long', async () => {
  const server = await world.server({ sync: { timeLimitMs: 50 } });
  server.onAsked = () => undefined;
  expect(await ask(server, 5)).toBe(504);
});

it('passes the place of an asker that disconnected to the next one', async () => {
  const server = await world.server({ sync: { maxExchanges: 1 } });
  server.onAsked = () => server.server.closeAllConnections();
  await expect(ask(server, 5)).rejects.toMatchObject({ code: 'ECONNRESET' });
  server.onAsked = ({ respond }) => respond(QUESTION);
  expect(await ask(server, 6)).toBe(200);
});

/** Asks as the nth test identity. @param bytesMax the request is cut off here @returns the status */
async function ask({ url }: TestServer, n: number, body = QUESTION, bytesMax = Infinity): Promise<number> {
  const member = await HttpMember.meet(url, CLUSTER_KEY.psk, testIdentity(n));
  const { bytes, decrypt } = member.exchange(body);
  return member.send({ bytes: bytes.subarray(0, bytesMax), decrypt });
}
