/** Watching the keys of real nodes, of which one is killed. */
import { environment, freePort, NodeProcess, until } from '../support/node-process.ts';
import { keyUrl, talk } from '../support/talk.ts';

const BUDGET_MS = 60_000;
const nodes: NodeProcess[] = [];
const streams: AbortController[] = [];
afterEach(async () => {
  for (const stream of streams.splice(0)) stream.abort();
  await Promise.all(nodes.splice(0).map(async (node) => node.close()));
});

it(
  'tells of writes at any node, goes on after a lost connection, and begins anew after a crash',
  async () => {
    const ports = [await freePort(), await freePort()] as const;
    const [first, second] = ports.map((port) => `http://127.0.0.1:${port}`) as [string, string];
    const start = (node: NodeProcess, port: number, peer: string): void =>
      node.start(environment(port, { AETHEL_LATTICE_NODES: peer }));
    const pair = [new NodeProcess(), new NodeProcess()] as const;
    nodes.push(...pair);
    start(pair[0], ports[0], second);
    start(pair[1], ports[1], first);
    const put = async (url: string, key: string, value: number): Promise<void> => {
      const written = async (): Promise<true | null> =>
        (await talk(keyUrl(url, key), 'PUT', { value })).status < 300 ? true : null;
      await until(written, nodes, BUDGET_MS);
    };
    await put(first, 'a/1', 1);
    await put(second, 'b', 0);

    const watching = await watch(second, '?prefix=a%2F');
    await until(
      async () => (watching.has('a/1', 1) && watching.text.includes('event: live') ? true : null),
      nodes,
    );
    await put(first, 'a/2', 2);
    await put(second, 'a/3', 3);
    await until(async () => (watching.has('a/2', 2) && watching.has('a/3', 3) ? true : null), nodes);
    watching.stop();

    await put(first, 'b', 4);
    await put(first, 'a/4', 4);
    const again = await watch(second, `?prefix=a%2F&from=${watching.lastId()}`);
    await until(async () => (again.has('a/4', 4) ? true : null), nodes);
    expect(again.text).not.toContain('event: snapshot');
    expect(again.text).not.toContain('"b"');
    again.stop();

    await pair[1].halt();
    await put(first, 'a/5', 5);
    start(pair[1], ports[1], first);
    await until(async () => ((await talk(`${second}/ready`)).status === 200 ? true : null), nodes, BUDGET_MS);
    const anew = await watch(second, `?prefix=a%2F&from=${again.lastId()}`);
    await until(async () => ([1, 2, 3, 4, 5].every((n) => anew.has(`a/${n}`, n)) ? true : null), nodes);
    expect(anew.text).toMatch(/^event: snapshot\nid: \S+\n/);
  },
  3 * BUDGET_MS,
);

interface Watching {
  text: string;
  readonly has: (key: string, value: number) => boolean;
  readonly lastId: () => string;
  readonly stop: () => void;
}

async function watch(url: string, query: string): Promise<Watching> {
  const stream = new AbortController();
  streams.push(stream);
  const response = await fetch(`${url}/api/lattice/watch${query}`, { signal: stream.signal });
  expect(response.status).toBe(200);
  const watching: Watching = {
    text: '',
    has: (key, value) => watching.text.includes(`{"key":"${key}","value":${value},`),
    lastId: () => [...watching.text.matchAll(/^id: (\S+)$/gm)].at(-1)?.[1] ?? '',
    stop: () => stream.abort(),
  };
  void response.body
    ?.pipeThrough(new TextDecoderStream())
    .pipeTo(new WritableStream({ write: (text) => void (watching.text += text) }))
    .catch(() => undefined);
  return watching;
}
