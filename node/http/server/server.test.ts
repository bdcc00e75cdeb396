import type { Server } from 'node:http';
import { HttpServer } from './server.ts';

const { jest } = import.meta;

it('survives failed accepts and reports them', async () => {
  const server = new HttpServer({ host: '127.0.0.1', port: 0 });
  const problems: string[] = [];
  server.onProblem = ({ message }) => problems.push(message);
  const port = await server.listen();
  socketOf(port).emit('error', new Error('accept EMFILE'));
  expect(problems).toEqual(['Connections cannot be accepted: accept EMFILE.']);
  expect((await fetch(`http://127.0.0.1:${port}/health`)).status).toBe(200);
  await server.close();
});

it('opens at most a quarter more connections than its limit, to leave descriptors for others', async () => {
  const server = new HttpServer({ host: '127.0.0.1', port: 0, maxConnections: 96 });
  const most = socketOf(await server.listen()).maxConnections;
  await server.close();
  expect(most).toBeLessThanOrEqual(1.25 * 96);
});

it.each([
  ['GET', 100, false],
  ['PUT', 100, true],
  ['PUT', 0, false],
])('after a %s and with a limit of %i ms, waits for writers to leave: %s', async (method, limitMs, waits) => {
  const server = new HttpServer({ host: '127.0.0.1', port: 0 });
  const url = `http://127.0.0.1:${await server.listen()}/health`;
  // The clock stands still, so that a slow machine cannot end the wait.
  const clock = jest.spyOn(performance, 'now').mockReturnValue(0);
  try {
    await (await fetch(url, { method })).text();
    let isWaiting = true;
    const drained = server.waitUntilDrained(limitMs).then(() => {
      isWaiting = false;
      return isWaiting;
    });
    for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);
    expect(isWaiting).toBe(waits);
    clock.mockReturnValue(limitMs);
    await drained;
  } finally {
    clock.mockRestore();
    await server.close();
  }
});

/** Node's own server on this port, to emit failed accepts that a test cannot provoke. */
function socketOf(port: number): Server {
  const handles = (Reflect.get(process, '_getActiveHandles') as () => readonly object[]).call(process);
  const server = handles.find(
    (handle): handle is Server =>
      'address' in handle && isOn(handle as Server, port) && 'maxConnections' in handle,
  );
  if (server === undefined) throw new Error(`nobody listens at ${port}`);
  return server;
}

function isOn(server: Server, port: number): boolean {
  const address = server.address();
  return typeof address === 'object' && address?.port === port;
}
