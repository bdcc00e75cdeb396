/** A sole node restarts with a clock that has jumped ahead. Only on Linux can the node notice that. */
import { startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const DAY_MS = 86_400_000;
const nodes: NodeProcess[] = [];
afterEach(() => Promise.all(nodes.splice(0).map((node) => node.close())));

it('keeps a value whose time-to-live only the wrong clock has ended, and expires new values', async () => {
  const first = await startedNode(nodes);
  await talk(keyUrl(first.url, 'old'), 'PUT', { value: 1, ttl_ms: DAY_MS });
  await first.node.halt();

  const NODE_OPTIONS = `--import=data:text/javascript,{const{now}=Date;Date.now=()=>now()+${2 * DAY_MS}}`;
  const { url } = await startedNode(nodes, { AETHEL_STATE_DIR: first.stateDir, NODE_OPTIONS });
  expect((await talk(keyUrl(url, 'new'), 'PUT', { value: 1, ttl_ms: 1_000 })).status).toBe(201);
  await until(async () => (await talk(keyUrl(url, 'new'))).status === 404 || null, nodes);

  const expectedStatus = process.platform === 'linux' ? 200 : 404;
  expect((await talk(keyUrl(url, 'old'))).status).toBe(expectedStatus);
}, 120_000);
