import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { assertWriteConfirmed, HttpPool } from './http-pool.ts';

it('reuses a connection, and opens a new one after the server has closed it', async () => {
  const accepted: Socket[] = [];
  const echo = http.createServer((request, response) => {
    void text(request).then((body) => response.end(body));
  });
  await once(echo.on('connection', (socket) => accepted.push(socket)).listen(0, '127.0.0.1'), 'listening');
  const pool = new HttpPool((echo.address() as AddressInfo).port);
  const put = async (body: string): Promise<string> => (await pool.request('PUT', '/', body)).body;
  try {
    const inManyChunks = '1'.repeat(200_000);
    expect([await put(inManyChunks), await put('2'), accepted.length]).toEqual([inManyChunks, '2', 1]);
    await Promise.all(accepted.map((socket) => once(socket.end(), 'close')));
    expect([await put('3'), accepted.length]).toEqual(['3', 2]);
  } finally {
    pool.close();
    echo.close();
  }
});

it('reads a chunked response with a trailer, and then the next response', async () => {
  const parts = ['a'.repeat(200_000), '\r\n0\r\n\r\n', 'b'];
  const server = http.createServer((_request, response) => {
    for (const part of parts) response.write(part);
    response.addTrailers({ 'Grpc-Status': '0' });
    response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const pool = new HttpPool((server.address() as AddressInfo).port);
  try {
    const expected = { status: 200, body: parts.join('') };
    expect([await pool.request('GET', '/'), await pool.request('GET', '/')]).toEqual([expected, expected]);
  } finally {
    pool.close();
    server.close();
  }
});

it('does not count an unconfirmed write as a success', () => {
  expect(() => assertWriteConfirmed({ status: 201, body: '' })).not.toThrow();
  expect(() => assertWriteConfirmed({ status: 202, body: '' })).toThrow('202');
});
