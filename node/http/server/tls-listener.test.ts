import { Agent, request as requestHttps, type RequestOptions } from 'node:https';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import express from 'express';
import { apiServer } from '../../../test/support/api-server.ts';
import { useClosables } from '../../../test/support/closables.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { call } from '../../test/support/http-client.ts';
import { throwAwayCa, type ThrowAwayCa } from '../../../chaos/test/support/throw-away-ca.ts';
import { HttpServer } from './server.ts';
import { TlsListener, type TlsOptions } from './tls-listener.ts';
import { needs, OPENSSL } from '../../../chaos/test/support/requirements.ts';

const STATUS = '/api/lattice/p2p/status';
const PUT = 'PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n12';

needs(OPENSSL).describe('a node with a certificate', () => {
  let ca: ThrowAwayCa;
  const servers = useClosables<HttpServer>();
  beforeAll(() => {
    ca = throwAwayCa(['IP:127.0.0.1']);
  });
  afterAll(() => ca.end());

  it('answers over TLS 1.3, and to clients on this machine without it, on one port', async () => {
    const { port } = await start();
    expect(await ask(port, { ca: ca.pem })).toEqual({ status: 200, protocol: 'TLSv1.3' });
    expect((await call(port, 'GET', STATUS)).status).toBe(200);
    await expect(ask(port, { ca: ca.pem, maxVersion: 'TLSv1.2' })).rejects.toThrow(/protocol version/);
  });

  it.each([0, PUT.length - 1])(
    'drops a request whose rest arrives after %i bytes and its 408',
    async (sent) => {
      const server = new HttpServer({ host: '127.0.0.1', port: 0 });
      const bodies: string[] = [];
      const accepted = Promise.withResolvers<IncomingMessage['socket']>();
      const app = express().use((request, response) => {
        accepted.resolve(request.socket);
        text(request).then((body) => bodies.push(body) && response.end(), String);
      });
      server.attachApp(app);
      await server.enableTls(optionsOf(ca));
      const client = connectTls({ port: await server.listen(), host: '127.0.0.1', ca: ca.pem });
      client.write(PUT + PUT.slice(0, sent));
      const [socket] = await Promise.all([accepted.promise, once(client, 'data')]);
      // As Node's timer does, just before the event loop reads what has arrived meanwhile.
      setTimeout(() => {
        client.write(PUT.slice(sent));
        socket.emit('error', Object.assign(new Error(), { code: 'ERR_HTTP_REQUEST_TIMEOUT' }));
      });
      await text(client).catch(String);
      await server.close();
      expect(bodies).toEqual(['12']);
    },
  );

  it('takes another certificate for new connections', async () => {
    const { port, server } = await start();
    const other = throwAwayCa(['IP:127.0.0.1']);
    server.renewCertificates(optionsOf(other));
    expect((await ask(port, { ca: other.pem })).status).toBe(200);
    await expect(ask(port, { ca: ca.pem })).rejects.toThrow(/certificate/);
    other.end();
  });

  it('keeps to TLS 1.3 after a renewal, and wants certificates if that names an authority', async () => {
    const { port, server } = await start();
    server.renewCertificates(optionsOf(ca));
    await expect(ask(port, { ca: ca.pem, maxVersion: 'TLSv1.2' })).rejects.toThrow(/protocol version/);
    server.renewCertificates({ ...optionsOf(ca), clientCa: Buffer.from(ca.pem) });
    await expect(ask(port, { ca: ca.pem })).rejects.toThrow(/certificate|ECONNRESET|hang up/);
  });

  it('wants certificates of clients where an authority is named', async () => {
    const { port } = await start({ clientCa: Buffer.from(ca.pem) });
    // With TLS 1.3, the refusal may come before or after the client's request.
    await expect(ask(port, { ca: ca.pem })).rejects.toThrow(/certificate|ECONNRESET|hang up/);
    expect((await ask(port, { ca: ca.pem, ...ca.server })).status).toBe(200);
  });

  it('closes open connections when the authority of clients changes, and only then', async () => {
    const clientCa = Buffer.from(ca.pem);
    const { port, server } = await start({ clientCa });
    const other = throwAwayCa(['IP:127.0.0.1']);
    const client = { ca: ca.pem, ...ca.server, agent: new Agent({ keepAlive: true, maxSockets: 1 }) };
    await ask(port, client);
    // The client does not trust this certificate, so only its open connection can work.
    server.renewCertificates({ ...optionsOf(other), clientCa: Buffer.from(clientCa) });
    expect((await ask(port, client)).status).toBe(200);
    server.renewCertificates({ ...optionsOf(ca), clientCa: Buffer.from(other.pem) });
    other.end();
    await expect(ask(port, client)).rejects.toThrow(/certificate|ECONNRESET|EPIPE|hang up/);
  });

  it('ends although somebody connected and says nothing, or half a handshake', async () => {
    const { port, server } = await start();
    const silent = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
    await Promise.all(silent.map((socket) => once(socket, 'connect')));
    silent[1]?.write(Buffer.from([0x16, 3, 1]));
    const closed = silent.map((socket) => {
      socket.on('error', () => undefined);
      return new Promise((resolve) => socket.once('close', resolve));
    });
    await server.close();
    await Promise.all(closed);
  });

  it.each([
    ['refuses clients elsewhere that speak plain HTTP', '10.0.0.9', false, STATUS, 400],
    ['answers probes that speak plain HTTP', '10.0.0.9', false, '/ready', null],
    ['answers TLS', '10.0.0.9', true, STATUS, null],
    ['answers this machine', '127.0.0.1', false, STATUS, null],
    ['answers members, who encrypt their requests', '10.0.0.9', false, '/encrypted', null],
  ])('%s', (_name, remoteAddress, encrypted, url, status) => {
    const listener = new TlsListener(new HttpServerLike() as never, optionsOf(ca), () => undefined);
    const request = { url, socket: { remoteAddress, encrypted } } as unknown as IncomingMessage;
    const problem = listener.findPlainHttpProblem(request, ({ url: asked }) => asked === '/encrypted');
    expect(problem?.status ?? null).toBe(status);
  });

  async function start(more: Partial<TlsOptions> = {}): Promise<{ port: number; server: HttpServer }> {
    const server = apiServer({ api: new FakeLattice() });
    servers.push(server);
    await server.enableTls({ ...optionsOf(ca), ...more });
    return { port: await server.listen(), server };
  }
});

class HttpServerLike {
  listeners(): readonly unknown[] {
    return [() => undefined];
  }

  on(): void {}

  off(): void {}
}

function optionsOf({ server }: ThrowAwayCa): TlsOptions {
  return { cert: Buffer.from(server.cert), key: Buffer.from(server.key), clientCa: null };
}

async function ask(
  port: number,
  options: RequestOptions,
): Promise<{ readonly status: number; readonly protocol: string | null }> {
  const request = requestHttps({ host: '127.0.0.1', port, path: STATUS, agent: false, ...options });
  request.end();
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const protocol = (response.socket as TLSSocket).getProtocol();
  await text(response);
  return { status: response.statusCode ?? 0, protocol };
}
