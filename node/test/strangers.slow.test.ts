/** What a stranger tries on a real node. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { Flood } from './support/flood.ts';
import { call } from './support/http-client.ts';
import { freePort, startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { LOOPBACK_RANGE, needs } from '../../chaos/test/support/requirements.ts';

const BUDGET_MS = 90_000;
const TOKEN = 'J8kq2vXw7RtY4mNp9ZcL';
const BEARER = { Authorization: `Bearer ${TOKEN}` };
const KEY = '/api/lattice/state/k';
const LISTING = '/api/lattice/state?entries=1';

const nodes: NodeProcess[] = [];
const flood = new Flood();
afterAll(async () => {
  flood.end();
  await Promise.all(nodes.splice(0).map(async (node) => node.close()));
});

describe('a node without a token', () => {
  let port = 0;
  beforeAll(async () => {
    port = Number(new URL((await startedNode(nodes)).url).port);
    await call(port, 'PUT', KEY, { body: { value: 'ours' } });
  }, BUDGET_MS);

  it('shows nothing to a page that points its own name at it', async () => {
    for (const path of [KEY, LISTING, '/api/lattice/p2p/status', '/api/lattice/events', '/metrics']) {
      const { status } = await call(port, 'GET', path, { headers: { Host: 'evil.test' } });
      expect([path, status]).toEqual([path, 421]);
    }
  });
});

needs(LOOPBACK_RANGE).it(
  'serves probes, an operator and a new member while one address holds thousands of sockets',
  async () => {
    const p2p = await freePort();
    const listening = (port: number) => ({
      AETHEL_P2P_ENABLED: 'true',
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${port}`,
      AETHEL_API_TOKEN: TOKEN,
    });
    const { url } = await startedNode(nodes, listening(p2p));
    const soon = (claim: () => Promise<boolean>): Promise<true> =>
      until(async () => ((await claim()) ? true : null), nodes, BUDGET_MS);
    const value = 'v'.repeat(60_000);
    for (let i = 0; i < 20; i += 1)
      await soon(async () => (await talk(keyUrl(url, `large-${i}`), 'PUT', { value }, BEARER)).status < 300);

    flood.begin({ http: Number(new URL(url).port), p2p });
    await soon(async () => flood.size >= 2_000);
    await soon(async () => (await talk(`${url}/ready`)).status === 200);
    const [events] = (await once(get(`${url}/api/lattice/events`, { headers: BEARER }), 'response')) as [
      IncomingMessage,
    ];
    expect(events.destroy().statusCode).toBe(200);
    await soon(async () => (await talk(`${url}${LISTING}`, 'GET', undefined, BEARER)).body['count'] === 17);
    const newcomer = await startedNode(nodes, {
      ...listening(await freePort()),
      AETHEL_P2P_BOOTSTRAP: `/ip4/127.0.0.1/tcp/${p2p}`,
    });
    await soon(
      async () => (await talk(`${newcomer.url}/api/lattice/p2p/status`)).body['sync_mode'] === 'P2P',
    );
    await soon(
      async () =>
        (await talk(keyUrl(newcomer.url, 'large-19'), 'GET', undefined, BEARER)).body['value'] === value,
    );
  },
  4 * BUDGET_MS,
);
