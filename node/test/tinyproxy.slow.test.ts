/** A real tinyproxy refuses a wrong password with 401, and resets a request that has a body (case Q10). */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { needs } from '../../chaos/test/support/requirements.ts';
import { useClosables } from '../../test/support/closables.ts';
import { type NodeProcess, runCommand, startedNode, until } from '../../test/support/node-process.ts';
import { systemClock } from '../system/clock.ts';
import { createProxyFetch, isProxyLoginError } from '../system/network/proxy-fetch.ts';
import { startTinyproxy, TINYPROXY, type Tinyproxy } from './support/tinyproxy.ts';

const BUDGET_MS = 30_000;
const POST = { method: 'POST', body: 'x'.repeat(100_000) };

const nodes = useClosables<NodeProcess>();
const closables = useClosables();

for (const scheme of ['http', 'https']) {
  needs(TINYPROXY).it(`pauses for all ${scheme}:// members, and \`doctor\` explains`, async () => {
    const proxy = await startProxy();
    const urls = ['a', 'b', 'c', 'd'].map((name) => `${scheme}://${name}.test`);
    const { node, env } = await startedNode(nodes, {
      AETHEL_LATTICE_NODES: urls.join(),
      AETHEL_LOG_LEVEL: 'debug',
      ALL_PROXY: proxy.getUrl('wr0ng'),
    });

    const countFailedProbes = (): number => node.output.split('no answer').length - 1;
    await until(async () => countFailedProbes() >= 4 * urls.length || null, nodes, BUDGET_MS);
    expect(proxy.readMethods()).toEqual(scheme === 'http' ? ['POST', 'CONNECT'] : ['CONNECT']);

    const output = await runCommand(env, 'doctor');
    expect(output.match(/\.test has failed .* at the proxy: .*refused the login/g)).toHaveLength(urls.length);
    expect(output + node.output).not.toContain('wr0ng');
  });
}

needs(TINYPROXY).it('pauses the export of traces', async () => {
  const proxy = await startProxy();
  const { url } = await startedNode(nodes, {
    AETHEL_TRACES_URL: 'http://collector.test:4318',
    AETHEL_TRACES_PERCENT: '100',
    HTTP_PROXY: proxy.getUrl('wr0ng'),
  });

  const writeAndFindRefusal = async (): Promise<RegExpExecArray | null> => {
    const headers = { 'content-type': 'application/json' };
    await fetch(`${url}/api/lattice/state/key`, { method: 'PUT', headers, body: '{"value":1}' });
    const status = await fetch(`${url}/api/lattice/p2p/status`);
    return /refused the login/.exec(await status.text());
  };
  await until(writeAndFindRefusal, nodes, BUDGET_MS);

  // After a reset, the exporter's library repeats the request up to twice.
  expect(proxy.readMethods().join()).toMatch(/^(POST,){1,3}CONNECT$/);
});

needs(TINYPROXY).it('makes a command blame the login, and not the API token', async () => {
  const proxy = await startProxy();

  const output = await runCommand({ http_proxy: proxy.getUrl('wr0ng') }, 'status', '--at', 'http://a.test');

  expect(output).toContain('refused the login');
});

needs(TINYPROXY).it('pauses a `fetch`, which then makes one failed login after each pause', async () => {
  const proxy = await startProxy();
  let nowMs = 0;
  const clock = { ...systemClock, getMonotonicMs: () => nowMs };
  const proxyFetch = createProxyFetch({ http_proxy: proxy.getUrl('wr0ng') }, clock);
  const isRefused = (name: string) => proxyFetch(`http://${name}.test`, POST).catch(isProxyLoginError);

  expect(await Promise.all(['a', 'b', 'c'].map(isRefused))).toEqual([true, true, true]);
  expect(proxy.readMethods()).toEqual(['POST', 'CONNECT']);

  nowMs = 30_000;
  expect(await Promise.all(['a', 'b', 'c'].map(isRefused))).toEqual([true, true, true]);
  expect(proxy.readMethods()).toEqual(['POST', 'CONNECT', 'CONNECT']);
});

needs(TINYPROXY).it('recognizes a missing login, which the proxy refuses with 407', async () => {
  const proxy = await startProxy();
  const proxyFetch = createProxyFetch({ http_proxy: new URL(proxy.getUrl('')).origin });

  expect(await proxyFetch('http://a.test', POST).catch(isProxyLoginError)).toBe(true);
});

needs(TINYPROXY).it('keeps using the proxy when a server behind it imitates the refusal', async () => {
  const proxy = await startProxy();
  const liar = createServer((_request, response) => {
    response.writeHead(401, { 'www-authenticate': 'Basic realm="Tinyproxy"' }).end();
  });
  await once(liar.listen(0, '127.0.0.1'), 'listening');
  closables.push({ close: async () => liar.close().closeAllConnections() });
  // The address 0.0.0.0 leads to this machine, but does not bypass the proxy as a loopback address would.
  const url = `http://0.0.0.0:${(liar.address() as AddressInfo).port}`;
  const proxyFetch = createProxyFetch(
    { http_proxy: proxy.getUrl('right') },
    { ...systemClock, getMonotonicMs: () => 0 },
  );

  for (let count = 0; count < 3; count += 1) expect((await proxyFetch(url)).status).toBe(401);

  expect(proxy.readMethods()).toEqual(['GET', 'CONNECT', 'GET', 'GET']);
});

async function startProxy(): Promise<Tinyproxy> {
  const proxy = await startTinyproxy();
  closables.push(proxy);
  return proxy;
}
