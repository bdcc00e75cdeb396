/** Real nodes behind forwarded ports, gateways and proxies (cases Q07, Q08, Q10, Q11, Q12 and Q15). */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { poll } from '../../chaos/core/util/poll.ts';
import { needs } from '../../chaos/test/support/requirements.ts';
import { checkBalancer, startBalancer } from '../../test/support/balancer.ts';
import { useClosables } from '../../test/support/closables.ts';
import {
  freePort,
  type NodeProcess,
  runCommand,
  startedNode,
  until,
  type StartedNode,
} from '../../test/support/node-process.ts';
import { talk } from '../../test/support/talk.ts';
import { StatusResponse } from '../http/schemas.ts';
import { forwardProxy } from './support/forward-proxy.ts';
import { startPortForwarder } from './support/port-forwarder.ts';
import { SQUID, startSquid, type Squid, type SquidOptions } from './support/squid.ts';

const BUDGET_MS = 60_000;
/** With these variables, a node resolves every name that ends in `.test` to 127.0.0.1. */
const FAKE_DNS = { NODE_OPTIONS: `--import=${new URL('support/fake-dns.ts', import.meta.url).href}` };

const nodes = useClosables<NodeProcess>();
const closables = useClosables();

needs(SQUID).it('connects although each lookup takes 5 s, directly and through a proxy (Q07)', async () => {
  const squid = await startProxy({ hosts: ['member.test'] });
  const member = await startedNode(nodes);
  const settings = {
    ...FAKE_DNS,
    FAKE_DNS_DELAY_MS: '5000',
    AETHEL_LATTICE_NODES: replaceHost(member.url, 'member.test'),
  };

  const direct = await startedNode(nodes, settings);
  const proxied = await startedNode(nodes, { ...settings, HTTP_PROXY: replaceHost(squid.url, 'proxy.test') });

  for (const node of [direct, proxied]) {
    await waitForHttpPeers(node, 1);
    expect(node.node.output).toContain('DNS');
  }
  await until(async () => squid.readRequests().find((line) => line.startsWith('200 ')) ?? null, nodes);
});

needs(SQUID).it(
  'reaches a majority with a member that only dials out, after another has died (Q08)',
  async () => {
    const squid = await startProxy({ hosts: ['open.test'] });
    const survivor = await startedNode(nodes);
    const victim = await startedNode(nodes, { AETHEL_LATTICE_NODES: survivor.url });
    // This node listens only on the loopback and knows the others only by name, so it reveals no address to them.
    const closed = await startedNode(nodes, {
      AETHEL_DIAL_OUT_ONLY: 'true',
      AETHEL_LATTICE_NODES: [survivor, victim].map(({ url }) => replaceHost(url, 'open.test')).join(),
      HTTP_PROXY: squid.url,
    });
    await waitForHttpPeers(closed, 2);
    await waitForStatus(survivor, ({ members }) => members?.counted === 3);

    await victim.node.halt();

    await waitForMajorityWrite(survivor);
  },
);

needs(SQUID).it(
  'counts the zone of a member that only dials out, and `doctor` is satisfied (Q08)',
  async () => {
    const proxy = await startProxy({ hosts: ['open.test'] });
    const open = await startedNode(nodes, { AETHEL_ZONE: 'open' });
    const closed = await startedNode(nodes, {
      AETHEL_ZONE: 'closed',
      AETHEL_DIAL_OUT_ONLY: 'true',
      // The open node could use the loopback to reach the closed node. It must not try.
      AETHEL_HTTP_HOST: '0.0.0.0',
      AETHEL_LATTICE_NODES: replaceHost(open.url, 'open.test'),
      HTTP_PROXY: proxy.url,
    });

    for (const node of [open, closed]) await writeToBothZones(node);

    expect((await fetchStatus(open)).peers).toMatchObject([{ url: null, dial_out_only: true }]);
    for (const node of [open, closed])
      expect(await runCommand(node.env, 'doctor')).not.toMatch(/PROBLEM +(members|addr)/);
  },
);

it('reaches a member at the addresses that it advertises, over both lungs (Q12)', async () => {
  const [httpPort, p2pPort, seedP2pPort] = [await freePort(), await freePort(), await freePort()];
  const [httpForwarder, p2pForwarder] = [
    await startPortForwarder(httpPort),
    await startPortForwarder(p2pPort),
  ];
  closables.push(httpForwarder, p2pForwarder);
  const advertisedUrl = `http://127.0.0.1:${httpForwarder.port}`;
  // Nothing listens at the seed's advertised P2P address, so only the seed can open the P2P connection.
  const seed = await startedNode(nodes, { ...createP2pSettings(seedP2pPort, 1), AETHEL_ZONE: 'a' });
  const forwarded = {
    ...createP2pSettings(p2pPort, p2pForwarder.port),
    AETHEL_HTTP_ADVERTISE: advertisedUrl,
  };
  // A node on the loopback does not reveal its own HTTP port to a member that it knows by name.
  const seedUrl = replaceHost(seed.url, 'seed.test');
  await startedNode(
    nodes,
    { ...forwarded, ...FAKE_DNS, AETHEL_ZONE: 'b', AETHEL_LATTICE_NODES: seedUrl },
    httpPort,
  );
  await waitForStatus(seed, ({ members }) => members?.counted === 2);

  await waitForMajorityWrite(seed);
  await waitForStatus(
    seed,
    ({ peers }) => peers[0]?.p2p.state === 'alive' && peers[0].http.state === 'alive',
  );

  expect((await fetchStatus(seed)).peers).toMatchObject([{ url: advertisedUrl }]);
  expect(p2pForwarder.connectionCount).toBeGreaterThan(0);
});

needs(checkBalancer('nginx')).it(
  'reaches two members through one gateway, by their paths (Q15)',
  async () => {
    const members = [await startedNode(nodes), await startedNode(nodes)];
    const gatewayUrl = await startGateway(members.map(({ url }) => url));
    const urls = [`${gatewayUrl}/0`, `${gatewayUrl}/1`];

    const node = await startedNode(nodes, { AETHEL_LATTICE_NODES: urls.map((url) => `${url}/`).join() });

    await waitForHttpPeers(node, 2);
    expect((await fetchStatus(node)).peers.map(({ url }) => url)).toEqual(expect.arrayContaining(urls));
  },
);

needs(SQUID).it(
  'pauses for all members after a refused proxy login, and `doctor` explains (Q10)',
  async () => {
    const hosts = ['a.test', 'b.test', 'c.test', 'd.test'];
    const squid = await startProxy({ hosts, password: 'right' });
    const node = await startedNode(nodes, {
      AETHEL_LATTICE_NODES: hosts.map((host) => `http://${host}`).join(),
      AETHEL_LOG_LEVEL: 'debug',
      HTTP_PROXY: squid.url.replace('//', '//user:wr0ng@'),
    });

    const countFailedProbes = (): number => node.node.output.split('no answer').length - 1;
    await until(async () => countFailedProbes() >= 4 * hosts.length || null, nodes, BUDGET_MS);

    const countFailedLogins = (): number =>
      squid.readRequests().filter((line) => line.startsWith('407 ')).length;
    await until(async () => countFailedLogins() > 0 || null, nodes);
    // A second login is tried if Squid is slow to refuse the first.
    expect(countFailedLogins()).toBeLessThanOrEqual(2);

    const output = await runCommand(node.env, 'doctor');
    expect(output).toMatch(
      /PROBLEM +addresses: http:\/\/b\.test has failed .* at the proxy: .*refused the login/,
    );
    expect(output + node.node.output).not.toContain('wr0ng');
  },
);

needs(SQUID).it('keeps using the proxy when a server behind it imitates a refused login', async () => {
  const squid = await startProxy({ hosts: ['liar.test', 'member.test'], password: 'right' });
  const liar = createServer((_request, response) => {
    response.writeHead(407, { 'proxy-authenticate': 'Basic realm="liar"' }).end();
  });
  await once(liar.listen(0, '127.0.0.1'), 'listening');
  closables.push({ close: async () => liar.close().closeAllConnections() });
  const memberPort = await freePort();
  const node = await startedNode(nodes, {
    AETHEL_LATTICE_NODES: `http://liar.test:${(liar.address() as AddressInfo).port},http://member.test:${memberPort}`,
    HTTP_PROXY: squid.url.replace('//', '//user:right@'),
  });
  await until(async () => squid.readRequests().find((line) => line.startsWith('407 ')) ?? null, nodes);

  await startedNode(nodes, {}, memberPort);

  expect(JSON.stringify(await fetchStatus(node))).not.toContain('refused the login');
  await waitForHttpPeers(node, 1);
});

needs(SQUID).it(
  'bypasses the proxy for a domain in no_proxy, and `doctor` shows its 403 for others (Q11)',
  async () => {
    const squid = await startProxy({
      hosts: ['lis.bank.test', 'other.test'],
      rules: ['http_access deny all'],
    });
    const member = await startedNode(nodes);

    const node = await startedNode(nodes, {
      ...FAKE_DNS,
      AETHEL_LATTICE_NODES: `${replaceHost(member.url, 'lis.bank.test')},http://other.test`,
      http_proxy: squid.url,
      no_proxy: 'bank.test',
    });

    await waitForHttpPeers(node, 1);
    await waitForStatus(node, (status) => status.address_failures?.length === 1);
    expect(await runCommand(node.env, 'doctor')).toMatch(
      /http:\/\/other\.test has failed .* at the proxy: .*403/,
    );
    expect(squid.readRequests().join()).not.toContain('bank.test');
    expect(node.node.output).not.toContain('stranger');
  },
);

it('sends commands through the proxy, unless no_proxy names the domain', async () => {
  const proxy = await forwardProxy();
  closables.push({ close: proxy.end });
  const node = await startedNode(nodes, { AETHEL_HTTP_NAMES: 'lis.bank.test' });
  const args = ['status', '--at', replaceHost(node.url, 'lis.bank.test')];
  const { peer_id: nodeId } = await fetchStatus(node);

  // Only the proxy can resolve the name.
  expect(await runCommand({ http_proxy: proxy.url }, ...args)).toContain(nodeId);
  expect(await runCommand({ http_proxy: proxy.url, no_proxy: 'bank.test' }, ...args)).toContain(
    'getaddrinfo',
  );

  proxy.mood = 'wrong-password';
  const earlierRequestCount = proxy.asked.length;
  expect(await runCommand({ all_proxy: proxy.url }, ...args)).toContain('refused the login');
  expect(proxy.asked).toHaveLength(earlierRequestCount + 1);
});

function createP2pSettings(listenPort: number, advertisedPort: number): Record<string, string> {
  return {
    AETHEL_P2P_ENABLED: 'true',
    AETHEL_P2P_LISTEN: `/ip4/127.0.0.1/tcp/${listenPort}`,
    AETHEL_P2P_ADVERTISE: `/ip4/127.0.0.1/tcp/${advertisedPort}`,
  };
}

function replaceHost(loopbackUrl: string, host: string): string {
  return loopbackUrl.replace('127.0.0.1', host);
}

async function startProxy(options: SquidOptions): Promise<Squid> {
  const squid = await startSquid(options);
  closables.push(squid);
  return squid;
}

/** Starts an nginx that forwards `/<index>/…` to the URL with that index, and returns the URL of that nginx. */
async function startGateway(targetUrls: readonly string[]): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  const locations = targetUrls.map((url, index) => `location /${index}/ { proxy_pass ${url}/; }`);
  const gatewayServer = `server { listen ${address}; ${locations.join(' ')} }`;
  closables.push(await startBalancer('nginx', targetUrls, gatewayServer));
  return `http://${address}`;
}

async function fetchStatus({ url }: StartedNode): Promise<StatusResponse> {
  const response = await fetch(`${url}/api/lattice/p2p/status`);
  return StatusResponse.parse(await response.json());
}

function waitForStatus(node: StartedNode, isExpected: (status: StatusResponse) => boolean): Promise<true> {
  return until(async () => isExpected(await fetchStatus(node)) || null, nodes, BUDGET_MS);
}

function waitForHttpPeers(node: StartedNode, count: number): Promise<true> {
  return waitForStatus(
    node,
    ({ peers }) => peers.filter(({ http }) => http.state === 'alive').length >= count,
  );
}

/** Repeats a write with `w=majority`, which a node refuses while too few members are reachable, until it succeeds. */
async function waitForMajorityWrite({ url }: StartedNode): Promise<void> {
  const write = () => talk(`${url}/api/lattice/state/key?w=majority`, 'PUT', { value: 1 }, {}, BUDGET_MS);
  await poll(async () => (await write()).status < 300 || null, { everyMs: 100, budgetMs: BUDGET_MS });

  // If the writes have kept failing, this assertion shows the node's reason.
  expect(await write()).toEqual(expect.objectContaining({ status: 200 }));
}

async function writeToBothZones(node: StartedNode): Promise<void> {
  await waitForStatus(
    node,
    ({ members }) => members?.zones?.filter(({ reachable }) => reachable > 0).length === 2,
  );

  const url = `${node.url}/api/lattice/state/${node.env['AETHEL_ZONE']}?w=zones:2&timeout_ms=30000`;
  expect(await talk(url, 'PUT', { value: 1 }, {}, BUDGET_MS)).toMatchObject({ status: 201 });
}
