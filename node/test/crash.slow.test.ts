/** After an internal error the state in memory is suspect, so nothing more may be signed, stored or sent. */
import { fileURLToPath } from 'node:url';
import { useClosables } from '../../test/support/closables.ts';
import { environment, freePort, NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { needs, SIGNALS } from '../../chaos/test/support/requirements.ts';

const BUDGET_MS = 40_000;
const nodes = useClosables<NodeProcess>();
const entries = ['first', 'poison', 'last'].map((key) => ({ key, value: 1 }));

needs(SIGNALS).it.each<[string, (url: string, node: NodeProcess) => unknown]>([
  [
    'in the middle of a batch',
    (url) => expect(talk(`${url}/api/lattice/state`, 'POST', { entries })).rejects.toThrow('fetch failed'),
  ],
  [
    'in a step whose caller catches errors',
    (url) => expect(talk(`${url}/api/lattice/sync/switch?mode=http`, 'POST')).rejects.toThrow('fetch failed'),
  ],
  ['outside the core', (_url, node) => node.kill('SIGUSR2')],
  ['for a broken invariant, where the error would be caught', (_url, node) => node.kill('SIGALRM')],
])(
  'a node that throws %s logs it and runs nothing more',
  async (_where, provoke) => {
    const node = new NodeProcess();
    nodes.push(node);
    const port = await freePort();
    const [url, env, sound] = [`http://127.0.0.1:${port}`, environment(port, {}), node.program];
    node.program = fileURLToPath(new URL('./support/throwing-node.ts', import.meta.url));
    node.start(env);
    await node.says('LATTICE READY', BUDGET_MS);
    expect((await talk(keyUrl(url, 'before'), 'PUT', { value: 1 })).status).toBe(201);
    await provoke(url, node);
    expect(await node.ended(BUDGET_MS)).toBe(1);
    await node.says(/crashed.*planted/, BUDGET_MS);

    node.program = sound;
    node.start(env);
    await node.says(/LATTICE READY.*LATTICE READY/s, BUDGET_MS);
    expect(node.output).not.toContain('SURVIVED');
    expect((await talk(keyUrl(url, 'before'))).status).toBe(200);
    expect((await talk(keyUrl(url, 'first'))).status).toBe(404);
  },
  4 * BUDGET_MS,
);
