/** The bundle (scripts/build.ts) must behave as the sources do. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { useClosables } from '../../test/support/closables.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { environment, freePort, NodeProcess, startedNode } from '../../test/support/node-process.ts';
import { talk } from '../../test/support/talk.ts';

const BUDGET_MS = 30_000;
const RECORDS = 6_000;
const BATCH = 500;
const SOURCES = fileURLToPath(new URL('../../node/main.ts', import.meta.url));
const PATHS = [
  '/metrics',
  '/openapi.json',
  '/docs',
  '/docs/swagger-ui-bundle.js',
  '/docs/swagger-ui.css',
  '/problems',
  '/problems/not-found',
  '/api/lattice/nodes',
  '/api/lattice/state',
  '/api/lattice/events',
  '/api/lattice/backup',
  '/no-such-route',
];

const nodes = useClosables<NodeProcess>();

it(
  'can use the compile cache of an empty node, as in the image, when it starts with many records',
  async () => {
    const { node, env, url } = await startedNode(nodes, {
      NODE_COMPILE_CACHE: newDirectory(),
      AETHEL_P2P_ENABLED: 'true',
      AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${await freePort()}`,
    });
    await node.says('LATTICE READY', BUDGET_MS);
    for (let from = 0; from < RECORDS; from += BATCH) {
      const entries = Array.from({ length: BATCH }, (_, n) => ({ key: `k${from + n}`, value: 1 }));
      expect((await talk(`${url}/api/lattice/state`, 'POST', { entries })).status).toBe(200);
    }
    node.kill('SIGTERM');
    await node.ended(BUDGET_MS);

    const again = new NodeProcess();
    nodes.push(again);
    again.start({ ...env, NODE_DEBUG_NATIVE: 'COMPILE_CACHE' });
    await again.says('LATTICE READY', BUDGET_MS);

    expect(new Set(again.output.match(/was (accepted|rejected)/g))).toEqual(new Set(['was accepted']));
  },
  3 * BUDGET_MS,
);

it(
  'answers with the same content types as the sources',
  async () => {
    const { url } = await startedNode(nodes);
    const port = await freePort();
    const sources = new NodeProcess();
    nodes.push(sources);
    sources.program = SOURCES;
    sources.start(environment(port, { AETHEL_STATE_DIR: join(sources.directory, 'state') }));
    await sources.says('LATTICE READY', BUDGET_MS);

    const types = await typesAt(url);
    expect(types).toEqual(await typesAt(`http://127.0.0.1:${port}`));
    expect(types['/openapi.json']).toBe('200 application/json; charset=utf-8');
  },
  3 * BUDGET_MS,
);

async function typesAt(url: string): Promise<Readonly<Record<string, string>>> {
  const types: Record<string, string> = {};
  for (const path of PATHS) {
    const { status, headers, body } = await fetch(url + path, { signal: AbortSignal.timeout(BUDGET_MS) });
    await body?.cancel();
    types[path] = `${status} ${headers.get('content-type')}`;
  }
  return types;
}
