import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer, get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { promisify } from 'node:util';
import { forwardProxy, type ForwardProxy } from '../../../test/support/forward-proxy.ts';
import { createSocketPool } from '../../../system/network/socket-pool.ts';
import { throwAwayCa, type ThrowAwayCa } from '../../../../chaos/test/support/throw-away-ca.ts';
import {
  clockOff,
  eventsOf,
  eventually,
  nodeId,
  ROOT_A,
  ROOT_B,
  World,
  type TestLung,
} from '../../../../test/support/http-lung-world.ts';
import { needs, OPENSSL } from '../../../../chaos/test/support/requirements.ts';

const PEER = nodeId(2);

describe('the path to a member', () => {
  const PROXY = 'http://127.0.0.1:3128';

  it.each<[string, readonly string[], boolean]>([
    ['http://member.test:8000', [], true],
    ['http://192.0.2.1:8000', [], true],
    ['http://localhost:8000', [], false],
    ['http://127.0.0.1:8000', [], false],
    ['http://127.9.9.9:8000', [], false],
    ['http://[::1]:8000', [], false],
    ['http://[2001:db8::1]:8000', [], true],
    ['http://10.1.2.3:8000', ['10.0.0.0/8'], false],
    ['http://11.1.2.3:8000', ['10.0.0.0/8'], true],
    ['http://[2001:db8::1]:8000', ['2001:db8::/32'], false],
    ['http://10.1.2.3:8000', ['10.0.0.0/99', '/8', 'nonsense/8'], true],
    ['http://10.1.2.3:8000', ['::/0', '::ffff:0:0/96'], true],
    ['http://[2001:db8::1]:8000', ['0.0.0.0/0'], true],
    ['http://member.test:8000', ['*'], false],
    ['http://member.test:8000', ['Member.Test'], false],
    ['http://a.member.test:8000', ['member.test'], false],
    ['http://amember.test:8000', ['member.test'], true],
    ['http://a.member.test.:8000', ['member.test'], false],
    ['http://a.member.test:8000', ['member.test.'], false],
    ['http://10.0.0.9', ['0.9', '.9'], true],
    ['http://member.test:8000', ['member.test:8000'], false],
    ['http://member.test:8000', ['member.test:80'], true],
    ['http://member.test', ['member.test:80'], false],
    ['http://member.test', ['.test'], false],
    ['http://member.test', ['.member.test'], false],
    ['http://member.test', ['*.test'], false],
    ['http://member.test', ['*.member.test', '.ber.test'], true],
    ['http://10.0.0.9', ['10.0.0.9'], false],
    ['http://10.0.0.9', ['10.0.0.1-10.0.0.9'], false],
    ['http://10.0.0.10', ['10.0.0.1-10.0.0.9', '10.0.0.20-10.0.0.1', 'a-b'], true],
    ['http://[2001:db8::1]:8000', ['2001:DB8:0::1'], false],
    ['http://[2001:db8::1]:8000', ['[2001:db8::1]'], false],
    ['http://[2001:db8::1]:8000', ['[2001:db8::1]:8000'], false],
  ])('to %s, with %j exempt, leads through the proxy: %s', (url, exempt, isProxied) => {
    expect(createSocketPool(url, { http: PROXY, https: null, exempt }).proxyOrigin !== null).toBe(isProxied);
  });

  it('depends on the scheme', () => {
    const proxies = { http: null, https: PROXY, exempt: [] };
    expect(createSocketPool('http://member.test', proxies).proxyOrigin !== null).toBe(false);
    expect(createSocketPool('https://member.test', proxies).proxyOrigin !== null).toBe(true);
  });
});

describe('HttpLung behind a proxy', () => {
  let world: World;
  let proxy: ForwardProxy;
  beforeEach(async () => {
    world = new World();
    proxy = await forwardProxy();
  });
  afterEach(async () => {
    await world.end();
    await proxy.end();
  });

  it('sends absolute URLs for http:// members, and reuses the socket', async () => {
    const server = await world.server();
    const url = named(server.url);
    const through = proxy.url.replace('//', '//user:pass@');
    const lung = await world.lung({ urls: [url], proxies: { http: through, https: null, exempt: [] } });
    await eventually(() => eventsOf(lung.events, 'peer-seen')[0]);
    await poll(lung);
    await ask(lung);
    expect(lung.lung.findUrl(PEER)).toBe(url);
    // Greetings, probes, polls and exchanges look alike.
    expect(new Set(proxy.asked)).toEqual(new Set([`POST ${url}/api/lattice/sync as user:pass`]));
    expect(proxy.open()).toBe(1);
    expect([lung.lung.respondingPeers.length, lung.lung.listProxiesInUse()]).toEqual([1, [proxy.url]]);
  });

  it('reaches nobody when the proxy swallows the requests, and logs the proxy without its password', async () => {
    const url = 'http://127.0.0.1:1';
    const through = url.replace('//', '//user:secret@');
    const lung = await world.lung({
      urls: ['http://member.test'],
      proxies: { http: through, https: null, exempt: [] },
      // The warning about a configured address comes only after a long silence.
      clock: { ...clockOff(), getMonotonicMs: () => 100 * performance.now() },
    });
    await eventually(() => lung.warnings.length > 0);
    expect([lung.lung.respondingPeers.length, lung.lung.listProxiesInUse()]).toEqual([0, [url]]);
  });

  it.each(['http', 'https'])(
    'makes one failed login for all %s:// members, and succeeds after the pause',
    async (scheme) => {
      proxy.mood = 'wrong-password';
      const urls = [1, 2, 3, 4].map((number) => `${scheme}://member-${number}.test:1`);
      let clockOffsetMs = 0;
      const clock = { ...clockOff(), getMonotonicMs: () => performance.now() + clockOffsetMs };
      const { lung } = await world.lung({
        urls,
        clock,
        proxies: { http: proxy.url, https: proxy.url, exempt: [] },
      });

      // By then, each member has been probed several times.
      await eventually(
        () => lung.listAddressFailures().filter(({ durationMs }) => durationMs > 300).length === 4,
      );

      expect(proxy.asked).toHaveLength(1);
      expect(lung.listAddressFailures()[3]).toMatchObject({
        step: 'proxy',
        reason: expect.stringContaining('refused the login'),
      });

      proxy.mood = 'open';
      clockOffsetMs = 30_000;
      await eventually(() =>
        urls.every((url) => proxy.asked.slice(1).some((line) => line.includes(new URL(url).host))),
      );
    },
  );

  it('blames the proxy for its 403, and reports no stranger', async () => {
    proxy.mood = 'forbidden';
    const proxies = { http: proxy.url, https: null, exempt: [] };
    const { lung, events } = await world.lung({ urls: ['http://member.test'], proxies });

    const failure = await eventually(() => lung.listAddressFailures()[0]);

    expect(failure).toMatchObject({ step: 'proxy', reason: expect.stringContaining('NO_PROXY') });
    expect(eventsOf(events, 'refused')).toEqual([]);
  });

  it('connects directly to hosts in NO_PROXY', async () => {
    const server = await world.server();
    const urls = [server.url.replace('127.0.0.1', 'localhost')];
    const lung = await world.lung({ urls, proxies: { http: proxy.url, https: null, exempt: ['localhost'] } });
    await eventually(() => eventsOf(lung.events, 'peer-seen')[0]);
    expect(proxy.asked).toEqual([]);
  });

  needs(OPENSSL).describe('over TLS with a private CA', () => {
    const trusted = getCACertificates('default');
    let ca: ThrowAwayCa;
    beforeAll(() => {
      ca = throwAwayCa(['DNS:member.test', 'IP:127.0.0.1']);
      setDefaultCACertificates([...trusted, ca.pem]);
    });
    afterAll(() => {
      setDefaultCACertificates(trusted);
      ca.end();
    });

    it('uses a tunnel for https:// members, and keeps it', async () => {
      const lung = await throughTunnel();
      await poll(lung);
      await ask(lung);
      expect(proxy.asked).toEqual([expect.stringMatching(/^CONNECT member\.test:\d+$/)]);
    });

    it('does not let axios apply HTTPS_PROXY of the process on top of the tunnel', async () => {
      const before = process.env;
      process.env = { ...before, https_proxy: 'http://127.0.0.1:1', no_proxy: '', NO_PROXY: '' };
      try {
        await throughTunnel();
      } finally {
        process.env = before;
      }
      expect(proxy.asked).toEqual([expect.stringMatching(/^CONNECT member\.test:\d+$/)]);
    });

    it("checks the certificate of an https:// proxy against the proxy's own address", async () => {
      const asked: string[] = [];
      const secure = createServer(ca.server).on('connect', ({ url }, socket) => {
        asked.push(String(url));
        socket.destroy();
      });
      await once(secure.listen(0, '127.0.0.1'), 'listening');
      try {
        const https = `https://127.0.0.1:${(secure.address() as AddressInfo).port}`;
        await world.lung({ urls: ['https://other.test'], proxies: { http: null, https, exempt: [] } });
        expect(await eventually(() => asked[0])).toBe('other.test:443');
      } finally {
        secure.close();
      }
    });

    it('refuses a member inside the tunnel whose certificate has another name', async () => {
      const server = await world.server({ tls: ca.server });
      const url = server.url.replace('127.0.0.1', 'other.test');
      const { agent } = createSocketPool(url, { http: null, https: proxy.url, exempt: [] });
      const [error] = await once(get(url, { agent }), 'error');
      expect(error).toMatchObject({ code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
      await eventually(() => proxy.open() === 0);
    });

    it('opens a new tunnel when the old one broke', async () => {
      const lung = await throughTunnel();
      lung.lung.perform({ type: 'reset', peer: PEER });
      await poll(lung);
      expect(proxy.asked).toHaveLength(2);
    });

    it('fails while the proxy refuses or does not answer, recovers afterwards, and leaves no tunnel open', async () => {
      const lung = await throughTunnel({ responseTimeoutMs: 200 });
      proxy.mood = 'forbidden';
      lung.lung.perform({ type: 'reset', peer: PEER });
      expect(await silence(lung)).toMatch(/403/);
      proxy.mood = 'mute';
      expect(await silence(lung)).toBe('timeout');
      proxy.mood = 'open';
      await poll(lung);
      proxy.mood = 'mute';
      lung.lung.perform({ type: 'reset', peer: PEER });
      lung.lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      await eventually(() => proxy.asked.length >= 5);
      await lung.lung.stop();
      await eventually(() => proxy.open() === 0);
    });

    it('trusts a CA from NODE_EXTRA_CA_CERTS, and no unknown one', async () => {
      const server = await world.server({ tls: ca.server });
      expect(await heardByChild(server.url, { NODE_EXTRA_CA_CERTS: ca.file })).toBe(`heard ${PEER}`);
      expect(await heardByChild(server.url, {})).toMatch(/certificate/);
    });

    async function throughTunnel(options: { readonly responseTimeoutMs?: number } = {}): Promise<TestLung> {
      const server = await world.server({ tls: ca.server });
      const lung = await world.lung({
        urls: [named(server.url)],
        proxies: { http: null, https: proxy.url, exempt: [] },
        ...options,
      });
      await eventually(() => eventsOf(lung.events, 'peer-seen')[0]);
      return lung;
    }
  });
});

/** The URL with a name that only the proxy can resolve. */
function named(url: string): string {
  return url.replace('127.0.0.1', 'member.test');
}

async function poll({ lung, events }: TestLung): Promise<void> {
  const before = eventsOf(events, 'peer-seen').length;
  lung.perform({ type: 'poll', peer: PEER, root: ROOT_B, waitMs: 1_000 });
  await eventually(() => eventsOf(events, 'peer-seen').length > before);
}

async function ask({ lung, events }: TestLung): Promise<void> {
  lung.perform({
    type: 'send-request',
    peer: PEER,
    exchange: 1,
    bytes: Uint8Array.of(1, 2),
    timeoutMs: 5_000,
  });
  const answered = await eventually(() => eventsOf(events, 'response-received')[0]);
  expect(Uint8Array.from(answered.bytes)).toEqual(Uint8Array.of(2, 1));
}

async function silence({ lung, events }: TestLung): Promise<string> {
  const before = eventsOf(events, 'silent').length;
  lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
  const silent = await eventually(() => eventsOf(events, 'silent')[before]);
  return silent.reason;
}

/**
 * Runs a lung in a child process, because Node reads these variables when it starts. @returns the first event of that
 * lung
 */
async function heardByChild(url: string, env: Readonly<Record<string, string>>): Promise<string> {
  const here = (file: string): string => JSON.stringify(new URL(file, import.meta.url).href);
  const script = `
    import { CLUSTER_KEY, clockOff, nodeId, signerOf } from ${here('../../../../test/support/http-lung-world.ts')};
    import { HttpLung } from ${here('../http-lung.ts')};
    const ignore = () => undefined;
    const say = (line) => { console.log(line); process.exit(0); };
    const logger = { error: ignore, warn: ignore, info: ignore, debug: (_, { reason }) => reason && say(reason) };
    const getKeys = () => ({ own: CLUSTER_KEY, accepted: null });
    const self = nodeId(1);
    const modules = { self, sign: signerOf(self), getKeys, clock: clockOff(), logger };
    const lung = new HttpLung(modules, { urls: ['${url}'], responseTimeoutMs: 10000 });
    await lung.start((event) => event.type === 'peer-seen' && say('heard ' + event.peer));
  `;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], {
    env: { PATH: process.env['PATH'], ...env },
    timeout: 30_000,
  });
  return stdout.trim();
}
