/** Clients that need no token, send what costs a node the most memory, and read nothing. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { useClosables } from '../../test/support/closables.ts';
import { AS_IN_THE_CONTAINER, MEMORY_MIB_MAX, peakMibDuring } from './support/memory.ts';
import { startedNode, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { FULL_VOLUME } from '../../chaos/test/support/volume.ts';
import { needs, SIGNALS } from '../../chaos/test/support/requirements.ts';

const POLL = '/api/lattice/state?wait=25';
const KEY = '/api/lattice/state/large-N';
/** More than the node caches. Each client replaces `-N` with the number of one. */
const KEYS = 500;
const CHUNKED = 'Transfer-Encoding: chunked\r\n';
const PATIENCE_MS = 60_000;
const value = 'v'.repeat(60_000);
const headers = (count: number): string =>
  Array.from({ length: count }, (_, i) => `h${i}:v${i}\r\n`).join('');
const get = (path: string, more = ''): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n${more}\r\n`;

const nodes = useClosables<NodeProcess>();
const sockets: Socket[] = [];
afterEach(() => sockets.splice(0).forEach((socket) => socket.destroy()));

needs(FULL_VOLUME, SIGNALS).it.each([
  { flood: 'tiny chunks', clients: 40, text: get(POLL) + get(POLL, CHUNKED) + '1\r\nx\r\n'.repeat(60_000) },
  { flood: 'short pipelines', clients: 1_000, text: get(POLL).repeat(250) },
  { flood: 'long pipelines', clients: 1_000, text: get(POLL) + get('/').repeat(1_800) },
  { flood: 'expectations', clients: 500, text: get(POLL) + get('/', 'Expect: x\r\n').repeat(1_000) },
  { flood: 'many headers', clients: 3_000, text: get(POLL, headers(990)).repeat(2) },
  { flood: 'proofs during commits', clients: 3_000, text: get(`${KEY}?proof=1`) },
  { flood: 'reads during commits', clients: 3_000, text: get(KEY) },
])(
  'stays within its memory, and keeps writing: $flood',
  async ({ clients, text }) => {
    const { node, url } = await startedNode(nodes, AS_IN_THE_CONTAINER);
    const write = (i: number) => talk(keyUrl(url, `large-${i}`), 'PUT', { value }, {}, PATIENCE_MS);
    for (let i = 0; i < KEYS; i += 1) await write(i);
    for (let i = 0; i < clients; i += 1) {
      const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => undefined);
      sockets.push(socket);
      socket.write(get('/health'));
      await once(socket, 'data');
      socket.pause();
    }
    const peakMib = await peakMibDuring(node, async () => {
      // The node gets all requests in one turn, after a batch that starts a commit at once.
      node.kill('SIGSTOP');
      sockets.forEach((socket, i) => socket.write(i === 0 ? batch() : text.replace('-N', `-${i % KEYS}`)));
      node.kill('SIGCONT');
      for (let i = 0; i < 20; i += 1) expect((await write(i)).status).toBe(200);
    });
    expect(peakMib).toBeLessThan(MEMORY_MIB_MAX);
  },
  120_000,
);

function batch(): string {
  const entries = Array.from({ length: 64 }, (_, i) => ({ key: `k${i}`, value: i }));
  const body = JSON.stringify({ entries });
  const more = `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n`;
  return get('/api/lattice/state', more).replace('GET', 'POST') + body;
}
