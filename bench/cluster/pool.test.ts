import { once } from 'node:events';
import net, { type AddressInfo } from 'node:net';
import { Pool, type Protocol } from './pool.ts';

const ECHO: Protocol<string, string> = {
  greet: () => '',
  write: (request) => request,
  read: (received) => (received.length === 0 ? null : { answer: String(received), bytes: received.length }),
};

it('reuses a connection, and opens a new one after the server has closed it', async () => {
  const accepted: net.Socket[] = [];
  const server = net.createServer((socket) => accepted.push(socket.pipe(socket))).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const pool = new Pool((server.address() as AddressInfo).port, ECHO);
  try {
    expect([await pool.ask('a'), await pool.ask('b'), accepted.length]).toEqual(['a', 'b', 1]);
    await Promise.all(accepted.map((socket) => once(socket.end(), 'close')));
    expect([await pool.ask('c'), accepted.length]).toEqual(['c', 2]);
  } finally {
    pool.close();
    server.close();
  }
});
