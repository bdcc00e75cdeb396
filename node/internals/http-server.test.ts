/** Most guards are compared with plain Node, so that a test also fails when its guard is no longer needed. */
import { once } from 'node:events';
import { createServer, IncomingMessage, type Server } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { abortConnection, allowHalfClosedConnections, CoalescingRequest } from './http-server.ts';

const GET = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n';

it.each([
  ['CoalescingRequest', CoalescingRequest, 9],
  ['IncomingMessage', IncomingMessage, 500],
])('%s gets a body of 500 separately sent bytes in so many chunks', async (_name, Request, expected) => {
  const server = createServer({ IncomingMessage: Request });
  const client = await connectTo(server);
  client.write('PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 500\r\n\r\n');
  const [request] = (await once(server, 'request')) as [IncomingMessage];
  const chunks: Buffer[] = [];
  const ended = once(
    request.on('data', (chunk: Buffer) => chunks.push(chunk)),
    'end',
  );

  // Node joins the bytes that it reads at once, so each byte waits until the server has read the previous byte.
  for (let i = 0; i < 500; i += 1) {
    const bytesReadBefore = request.socket.bytesRead;
    client.write('x');
    while (request.socket.bytesRead === bytesReadBefore) await setImmediate();
  }
  await ended;
  client.destroy();
  server.close();

  expect([chunks.length, Buffer.concat(chunks).length]).toEqual([expected, 500]);
});

// Node 26.0 would parse all requests, whereas 26.15 stops by itself. test/platforms runs this test on both.
it('parses no further pipelined request after abortConnection', async () => {
  let requests = 0;
  const server = createServer(({ socket }) => {
    requests += 1;
    abortConnection(socket);
  });
  await exchange(server, GET.repeat(100));
  expect(requests).toBe(1);
});

it.each([
  ['allowHalfClosedConnections', allowHalfClosedConnections, true],
  ['plain Node', () => undefined, false],
])('with %s, an answer reaches a client that has half-closed', async (_name, prepare, isAnswered) => {
  const server = createServer(({ socket }, response) => socket.once('end', () => response.end('late')));
  prepare(server);
  expect((await exchange(server, GET)).endsWith('late')).toBe(isAnswered);
});

async function connectTo(server: Server): Promise<Socket> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1', noDelay: true });
}

/** Sends the text and half-closes. @returns all that the server sent */
async function exchange(server: Server, text: string): Promise<string> {
  const socket = await connectTo(server);
  socket.end(text);
  let received = '';
  socket
    .on('data', (bytes) => {
      received += String(bytes);
    })
    .on('error', () => undefined);
  await new Promise((resolve) => socket.once('close', resolve));
  await once(server.close(), 'close');
  return received;
}
