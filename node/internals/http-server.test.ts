/** Each guard is compared with plain Node, so these tests also fail when a guard is no longer needed. */
import { once } from 'node:events';
import { createServer, IncomingMessage, type Server } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { abortConnection, allowHalfClosedConnections, CoalescingRequest } from './http-server.ts';

const GET = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n';

it.each([
  ['CoalescingRequest', CoalescingRequest, 11],
  ['IncomingMessage', IncomingMessage, 5_000],
])('%s gets a body of 5,000 single bytes in so many chunks', async (_name, Request, expected) => {
  const chunks: Buffer[] = [];
  const server = createServer({ IncomingMessage: Request }, (request, response) => {
    request.on('data', (chunk: Buffer) => chunks.push(chunk)).on('end', () => response.end());
  });
  const head = 'PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n';
  await exchange(server, `${head}${'1\r\nx\r\n'.repeat(5_000)}0\r\n\r\n`);
  expect([chunks.length, Buffer.concat(chunks).length]).toEqual([expected, 5_000]);
});

it.each([
  ['abortConnection', abortConnection, 1],
  [
    'destroy',
    (socket: { destroy(): unknown }) => {
      socket.destroy();
    },
    100,
  ],
])('after %s, Node has parsed so many of 100 pipelined requests', async (_name, close, expected) => {
  let requests = 0;
  const server = createServer(({ socket }) => {
    requests += 1;
    close(socket);
  });
  await exchange(server, GET.repeat(100));
  expect(requests).toBe(expected);
});

it.each([
  ['allowHalfClosedConnections', allowHalfClosedConnections, true],
  ['plain Node', () => undefined, false],
])('with %s, an answer reaches a client that has half-closed', async (_name, prepare, isAnswered) => {
  const server = createServer(({ socket }, response) => socket.once('end', () => response.end('late')));
  prepare(server);
  expect((await exchange(server, GET)).endsWith('late')).toBe(isAnswered);
});

/** Sends the text and half-closes. @returns all that the server sent */
async function exchange(server: Server, text: string): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').end(text);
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
