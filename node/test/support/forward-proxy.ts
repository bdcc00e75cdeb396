/**
 * A forward proxy on 127.0.0.1, like those of companies: absolute URLs for http, CONNECT for https. It resolves every
 * host to 127.0.0.1, so tests can use names that only the proxy knows.
 */
import { once } from 'node:events';
import { createServer, request as httpRequest } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';

export interface ForwardProxy {
  readonly url: string;
  /**
   * each request as `CONNECT member.test:443` or `GET http://member.test/…`, followed by ` as user:password` when it
   * had credentials
   */
  readonly asked: string[];
  /** number of connections through the proxy that are open now */
  readonly open: () => number;
  /** How the proxy responds: normally, with 403, with 407, or (only to a CONNECT) with 407 or not at all. */
  mood: 'open' | 'mute' | 'forbidden' | 'wrong-password' | 'login-for-tunnels';
  readonly end: () => Promise<void>;
}

const REFUSAL_STATUSES: Partial<Record<ForwardProxy['mood'], number>> = {
  forbidden: 403,
  'wrong-password': 407,
};

export async function forwardProxy(): Promise<ForwardProxy> {
  const sockets = new Set<Socket>();
  const asked: string[] = [];
  const note = (line: string, authorization: string | undefined): void => {
    const who = Buffer.from(authorization?.split(' ')[1] ?? '', 'base64').toString();
    asked.push(who === '' ? line : `${line} as ${who}`);
  };
  const server = createServer((request, response) => {
    note(`${request.method} ${request.url}`, request.headers['proxy-authorization']);
    const refusalStatus = REFUSAL_STATUSES[proxy.mood];
    if (refusalStatus !== undefined) {
      const challenge = proxy.mood === 'wrong-password' ? { 'proxy-authenticate': 'Basic realm="test"' } : {};
      response.writeHead(refusalStatus, challenge).end();
      return;
    }
    const { port, pathname, search } = new URL(request.url ?? '');
    const { method, headers } = request;
    const onward = httpRequest({
      host: '127.0.0.1',
      port,
      path: pathname + search,
      ...(method !== undefined && { method }),
      headers,
      agent: false,
    });
    onward.on('response', (answer) => {
      // Like real proxies, this proxy does not pass on a server's challenge.
      const { 'proxy-authenticate': _challenge, ...forwardedHeaders } = answer.headers;
      response.writeHead(answer.statusCode ?? 502, forwardedHeaders);
      answer.pipe(response);
    });
    onward.on('error', () => response.destroy());
    request.pipe(onward);
  });
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    socket.on('close', () => sockets.delete(socket));
  });
  server.on('connect', (request, near: Socket, head: Buffer) => {
    note(`CONNECT ${request.url}`, request.headers['proxy-authorization']);
    if (proxy.mood === 'mute') {
      near.on('end', () => near.destroy()).resume();
      return;
    }
    const refusalStatus = proxy.mood === 'login-for-tunnels' ? 407 : REFUSAL_STATUSES[proxy.mood];
    if (refusalStatus !== undefined) {
      near.end(`HTTP/1.1 ${refusalStatus} Refused\r\nContent-Length: 0\r\n\r\n`);
      return;
    }
    const far = connect(Number(request.url?.split(':').at(-1)), '127.0.0.1', () => {
      near.write('HTTP/1.1 200 Connection established\r\n\r\n');
      far.write(head);
      far.pipe(near).pipe(far);
    });
    far.on('error', () => near.destroy());
    near.on('close', () => far.destroy());
    far.on('close', () => near.destroy());
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const proxy: ForwardProxy = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    asked,
    open: () => sockets.size,
    mood: 'open',
    end: async () => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
  return proxy;
}
