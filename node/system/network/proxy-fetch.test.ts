import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { forwardProxy, type ForwardProxy } from '../../test/support/forward-proxy.ts';
import { systemClock } from '../clock.ts';
import { createProxyFetch, isProxyLoginError } from './proxy-fetch.ts';

let proxy: ForwardProxy;
let server: Server;
let port: number;

beforeEach(async () => {
  proxy = await forwardProxy();
  server = createServer((request, response) => {
    if (request.url === '/stream') response.write('first event');
    else if (request.url === '/empty') response.writeHead(204).end();
    else if (request.url === '/lie') response.writeHead(407, { 'proxy-authenticate': 'Basic' }).end();
    else if (request.url === '/reset') request.socket.destroy();
    else {
      response.writeHead(201, { 'x-token': request.headers.authorization ?? '' });
      void text(request).then((body) => response.end(`${request.method} ${body}`));
    }
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  ({ port } = server.address() as AddressInfo);
});

afterEach(async () => {
  server.closeAllConnections();
  server.close();
  await proxy.end();
});

it('sends the method, the headers and the body through the proxy, and returns the response', async () => {
  const proxyFetch = createProxyFetch({ http_proxy: proxy.url });
  const url = `http://node.bank.example:${port}/write`;

  const response = await proxyFetch(url, { method: 'POST', headers: { authorization: 'secret' }, body: '1' });

  expect(response.status).toBe(201);
  expect(response.headers.get('x-token')).toBe('secret');
  expect(await response.text()).toBe('POST 1');
  expect(proxy.asked).toEqual([`POST ${url}`]);
});

it('returns a response that has no body', async () => {
  const response = await createProxyFetch({ HTTP_PROXY: proxy.url })(`http://node.test:${port}/empty`);

  expect([response.status, response.body]).toEqual([204, null]);
});

it('streams a response until the caller aborts', async () => {
  const proxyFetch = createProxyFetch({ HTTP_PROXY: proxy.url });
  const abortController = new AbortController();
  const response = await proxyFetch(`http://node.test:${port}/stream`, { signal: abortController.signal });
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();

  expect(Buffer.from((await reader.read()).value ?? []).toString()).toBe('first event');
  abortController.abort();
  await expect(reader.read()).rejects.toThrow(/abort/i);
});

it("rejects with the signal's reason if the caller aborts before the response", async () => {
  const signal = AbortSignal.abort('the reason');

  const response = createProxyFetch({ HTTP_PROXY: proxy.url })(`http://node.test:${port}/`, { signal });

  await expect(response).rejects.toBe('the reason');
});

it('reuses its connections to the proxy', async () => {
  const proxyFetch = createProxyFetch({ HTTP_PROXY: proxy.url });

  for (let count = 0; count < 5; count += 1) await (await proxyFetch(`http://node.test:${port}/`)).text();

  // A request may begin just before the previous request has released its socket.
  expect(proxy.open()).toBeLessThanOrEqual(2);
});

it('bypasses the proxy for the subdomains of an entry of NO_PROXY', async () => {
  const proxyFetch = createProxyFetch({ HTTP_PROXY: proxy.url, NO_PROXY: 'other.example,bank.invalid' });

  // Only the proxy can resolve this name.
  await expect(proxyFetch(`http://lis.bank.invalid:${port}/`)).rejects.toThrow('fetch failed');
  expect(proxy.asked).toEqual([]);
});

it.each(['http', 'https'])(
  'tries a wrong password once for all %s servers, and again later',
  async (scheme) => {
    let nowMs = 0;
    const proxyFetch = createProxyFetch(
      { ALL_PROXY: proxy.url },
      { ...systemClock, getMonotonicMs: () => nowMs },
    );
    const urls = ['a', 'b', 'c'].map((name) => `${scheme}://${name}.test:${port}/`);
    const fetchAll = () => Promise.all(urls.map((url) => proxyFetch(url).catch((error: unknown) => error)));
    proxy.mood = 'wrong-password';

    const errors = [...(await fetchAll()), ...(await fetchAll())];
    expect(errors.filter(isProxyLoginError)).toHaveLength(6);
    expect(proxy.asked).toHaveLength(1);

    nowMs = 30_000;
    await fetchAll();
    expect(proxy.asked).toHaveLength(2);
  },
);

it("returns a server's own 407, and keeps using the proxy", async () => {
  const proxyFetch = createProxyFetch({ HTTP_PROXY: proxy.url });

  expect((await proxyFetch(`http://liar.test:${port}/lie`)).status).toBe(407);
  expect((await proxyFetch(`http://node.test:${port}/empty`)).status).toBe(204);
});

it("keeps using a proxy that demands a login only for tunnels after a server's reset", async () => {
  const proxyFetch = createProxyFetch({ HTTP_PROXY: proxy.url });
  proxy.mood = 'login-for-tunnels';

  expect(await proxyFetch(`http://liar.test:${port}/reset`).catch(isProxyLoginError)).toBe(false);
  expect((await proxyFetch(`http://node.test:${port}/empty`)).status).toBe(204);
});

it('refuses an invalid proxy without showing its password', () => {
  expect(() => createProxyFetch({ HTTPS_PROXY: 'socks5://me:secret@proxy' })).toThrow(
    new Error('HTTPS_PROXY must be the URL of a proxy, http:// or https://, without a path'),
  );
});
