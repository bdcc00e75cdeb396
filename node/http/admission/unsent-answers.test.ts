import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import express from 'express';
import { useClosables } from '../../../test/support/closables.ts';
import { eventually } from '../../test/support/http-client.ts';
import { HttpServer } from '../server/server.ts';

/** More than the kernel takes for a client that does not read. Two fit the limit, and three do not. */
const ANSWER = Buffer.alloc(11 * 1_048_576);
const GET = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n';
const servers = useClosables<HttpServer>();

it('disconnects the clients that have not read for the longest time, before it builds more answers', async () => {
  const { ask, served, openMax } = await serve();
  const clients = Array.from({ length: 10 }, () => ask(GET));
  await eventually(() => served.length === 10);
  expect(served.map(({ destroyed }) => destroyed)).toEqual([...Array<boolean>(8).fill(true), false, false]);
  expect(openMax()).toBe(3);
  for (const client of clients) client.destroy();
});

it('sends any number of large answers to a client that reads', async () => {
  const { ask } = await serve();
  const client = ask(GET.repeat(8)).end().resume();
  await once(client, 'close');
  expect(client.bytesRead).toBeGreaterThan(8 * ANSWER.length);
});

async function serve() {
  const served: Socket[] = [];
  let open = 0;
  let openMax = 0;
  const server = new HttpServer({ host: '127.0.0.1', port: 0, drainMs: 50 });
  servers.push(server);
  server.attachApp(
    express().use(({ socket }, response) => {
      served.push(socket);
      open += 1;
      openMax = Math.max(openMax, open);
      response
        .once('close', () => {
          open -= 1;
        })
        .end(ANSWER);
    }),
  );
  const port = await server.listen();
  const ask = (text: string): Socket => {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    socket.write(text);
    return socket;
  };
  return { ask, served, openMax: () => openMax };
}
