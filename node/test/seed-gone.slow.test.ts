/** Two members know only the address of a third one, and that one leaves. */
import { readFile } from 'node:fs/promises';
import { useClosables } from '../../test/support/closables.ts';
import {
  freePort,
  NodeProcess,
  startedNode,
  until,
  type StartedNode,
} from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import type { StatusResponse } from '../http/schemas.ts';

const BUDGET_MS = 40_000;
const nodes = useClosables<NodeProcess>();

it.each([
  ['HTTP', 'p2p'],
  ['P2P', 'http'],
])(
  'doctor finds nothing, and they meet again after a restart in which only %s keeps its ports',
  async (_kept, moved) => {
    const seed = await startedNode(nodes, await withP2p());
    const join = async (): Promise<StartedNode> =>
      startedNode(nodes, { ...(await withP2p()), AETHEL_LATTICE_NODES: seed.url });
    const others = [await join(), await join()];
    for (const { url } of others) await untilStatus(url, (status) => linked(status) === 2);
    expect(
      (await talk(`${seed.url}/api/lattice/members/leave`, 'POST', undefined, {}, BUDGET_MS)).status,
    ).toBe(200);
    await seed.node.ended(BUDGET_MS);
    const said: string[] = [];
    for (const { url, env } of others) {
      await untilStatus(url, ({ peers }) =>
        peers.some(({ p2p, http }) => p2p.state === 'dead' && http.state === 'dead'),
      );
      const doctor = new NodeProcess();
      nodes.push(doctor);
      doctor.start(env, ['doctor', '--at', url]);
      await doctor.says('versions', BUDGET_MS);
      said.push(doctor.output);
    }

    for (const { stateDir } of others)
      await until(async () => /"p2p"/.exec(await readFile(`${stateDir}/addresses.json`, 'utf8')), nodes);
    for (const { node } of others) await node.halt();
    const urls: string[] = [];
    for (const { node, env } of others) {
      const port = moved === 'http' ? String(await freePort()) : env['AETHEL_HTTP_PORT'];
      node.start({ ...env, AETHEL_HTTP_PORT: String(port), ...(moved === 'p2p' && (await withP2p())) });
      urls.push(`http://127.0.0.1:${port}`);
    }
    for (const url of urls) {
      await untilStatus(url, (status) => linked(status) === 1);
      expect((await talk(`${keyUrl(url, url)}?w=majority`, 'PUT', { value: 1 })).status).toBe(201);
    }
    expect(said.join()).not.toMatch(/PROBLEM  (node|members)/);
  },
  4 * BUDGET_MS,
);

async function withP2p(): Promise<Record<string, string>> {
  return { AETHEL_P2P_ENABLED: 'true', AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${await freePort()}` };
}

/** How many members both lungs reach, once the node has caught up. */
function linked({ peers, conditions = [] }: StatusResponse): number {
  if (conditions.some((one) => one.blocks_readiness)) return 0;
  return peers.filter(({ p2p, http }) => p2p.state === 'alive' && http.state === 'alive').length;
}

function untilStatus(url: string, holds: (status: StatusResponse) => boolean): Promise<true> {
  const status = async () => (await talk(`${url}/api/lattice/p2p/status`)).body as StatusResponse;
  return until(async () => holds(await status()) || null, nodes, BUDGET_MS);
}
