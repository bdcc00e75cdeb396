/** A node with closed reads, and its members, which have no token and still keep in sync over HTTP. */
import { randomBytes } from 'node:crypto';
import { useClosables } from '../support/closables.ts';
import { environment, freePort, NodeProcess, until } from '../support/node-process.ts';
import { keyUrl, talk } from '../support/talk.ts';

const BUDGET_MS = 60_000;
const TOKEN = randomBytes(32).toString('hex');
const nodes = useClosables<NodeProcess>();

it(
  'shows nothing without the token, and keeps in sync over HTTP (S10)',
  async () => {
    const [one, other] = [await freePort(), await freePort()];
    for (const [port, peer] of [
      [one, other],
      [other, one],
    ] as const) {
      const node = new NodeProcess();
      nodes.push(node);
      node.start(
        environment(port, {
          AETHEL_P2P_ENABLED: 'false',
          AETHEL_LATTICE_NODES: `http://127.0.0.1:${peer}`,
          AETHEL_API_TOKEN: TOKEN,
          AETHEL_API_READS: 'token',
        }),
      );
    }
    const [first, second] = [`http://127.0.0.1:${one}`, `http://127.0.0.1:${other}`];
    const headers = { Authorization: `Bearer ${TOKEN}` };
    const put = async (): Promise<true | null> => {
      const { status } = await talk(keyUrl(first, 'account'), 'PUT', { value: 'secret' }, headers);
      return status === 201 || status === 200 ? true : null;
    };
    await until(put, nodes, BUDGET_MS);
    const read = async (): Promise<true | null> =>
      (await talk(keyUrl(second, 'account'), 'GET', undefined, headers)).status === 200 ? true : null;
    await until(read, nodes, BUDGET_MS);
    for (const path of ['state?entries=1', 'state/account', 'p2p/status', 'nodes', 'events'])
      expect((await talk(`${second}/api/lattice/${path}`)).status).toBe(401);
    expect((await talk(`${second}/metrics`)).status).toBe(401);
    expect((await talk(`${second}/health`)).status).toBe(200);
  },
  3 * BUDGET_MS,
);
