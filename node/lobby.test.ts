import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { eventually } from '../test/support/http-client.ts';
import { withLobby } from './lobby.ts';

const CROWD = 100;
const PROBE = '127.0.0.3';

let server: Server;
afterEach(async () => {
  await once(server.close(), 'close');
});

it('serves another address before a crowd that came earlier, and then the whole crowd', async () => {
  const { served, said } = await afterCrowd(Infinity);
  expect(served.indexOf(PROBE)).toBeLessThan(CROWD);
  await eventually(() => said.length === CROWD + 1);
  expect(new Set(said)).toEqual(new Set(['hello']));
});

it('lets the oldest in when it is full', async () => {
  const { served } = await afterCrowd(10);
  expect(served.indexOf(PROBE)).toBeGreaterThanOrEqual(CROWD - 10);
});

/** The crowd and then the probe connect while this thread stands still, so all of them wait to be accepted. */
async function afterCrowd(
  waitingMax: number,
): Promise<{ readonly served: string[]; readonly said: string[] }> {
  const served: string[] = [];
  const said: string[] = [];
  server = createServer((socket) => {
    served.push(socket.remoteAddress ?? '');
    socket.on('data', (bytes) => said.push(String(bytes)));
  });
  withLobby(server, { groupOf: (address) => address, hasRoomFor: (waiting) => waiting <= waitingMax });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const program = `
    for (const localAddress of [...Array(${CROWD}).fill('127.0.0.2'), '${PROBE}'])
      await new Promise((done) => net.connect({ port: ${port}, host: '127.0.0.1', localAddress }).end('hello', done));
    process.exit(0);`;
  expect(spawnSync(process.execPath, ['--eval', program], { timeout: 30_000 }).status).toBe(0);
  await eventually(() => served.length === CROWD + 1);
  return { served, said };
}
