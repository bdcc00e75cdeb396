/**
 * P10: the operator revokes a token, and every stream that it has opened ends. Each route that streams gets one on a
 * new connection, and one on a connection that has served a request before.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import type { Context } from '../context.ts';
import { eventually } from '../eventually.ts';
import type { OwnCluster } from '../faults/own-cluster.ts';
import { ask, recorder } from '../lungs/probes/probe.ts';
import type { Member } from '../member.ts';
import { generateRequests } from './generate.ts';

const STATUS = '/api/lattice/p2p/status';

export async function revokeToken(context: Context, member: Member): Promise<void> {
  const { cluster, history } = context;
  const record = recorder(context, member, 'read-access');
  const administer = (...words: string[]): Promise<string> =>
    (cluster as OwnCluster).administer('token', ...words);
  const name = `revoked-${Math.round(history.now())}`;
  const [token = ''] = /aethel_\w+_[\w-]+/.exec(await administer('add', name, 'read', 'operate')) ?? [];
  const headers = { authorization: `Bearer ${token}` };
  const answers = async (what: string, wanted: string): Promise<void> => {
    const status = async (): Promise<string | null> =>
      (await ask(context, member, STATUS, { headers })).status;
    await eventually(context, async () => (await status()) === wanted);
    record({ what, wanted: [wanted], found: await status() });
  };
  const agents: https.Agent[] = [];
  const open = async (paths: readonly string[]): Promise<IncomingMessage[]> => {
    const agent = new https.Agent({ keepAlive: true, maxSockets: 1 });
    agents.push(agent);
    const requests = paths.map((path) =>
      once(https.get(member.node.url + path, { agent, headers }), 'response'),
    );
    const begun = requests.map(async (request) =>
      ((await request)[0] as IncomingMessage).on('error', () => {}).resume(),
    );
    return Promise.all(begun);
  };

  await answers('a new token', '200');
  try {
    const routes = generateRequests().filter(({ isStream }) => isStream);
    assert(routes.length > 0, 'the OpenAPI document names the routes that stream');
    const streams = await Promise.all(
      routes.flatMap(({ what, path }) =>
        [[], [STATUS]].map(async (before) => ({
          what: `${what} as request ${before.length + 1} of its connection`,
          response: (await open([...before, path])).at(-1),
        })),
      ),
    );
    const tell = (when: string, wanted: string): void => {
      for (const { what, response } of streams) {
        const found = response?.statusCode === 200 && !response.closed ? 'open' : 'closed';
        record({ what: `${what}, ${when}`, wanted: [wanted], found });
      }
    };
    tell('with a new token', 'open');
    await administer('revoke', name);
    await answers('a revoked token', '401');
    await eventually(context, () => streams.every(({ response }) => response?.closed));
    tell('after its token was revoked', 'closed');
  } finally {
    for (const agent of agents) agent.destroy();
  }
}
