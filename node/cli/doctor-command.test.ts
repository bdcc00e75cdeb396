/** `aethel doctor` over real sockets, against a node whose status the test decides. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { apiServer } from '../../test/support/api-server.ts';
import { FakeLattice } from '../../test/support/fake-lattice.ts';
import { EXIT_CODE } from '../errors.ts';
import type { AddressFailure, NodeStatus } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { VERSION } from '../version.ts';
import type { CommandContext } from './command.ts';
import { DOCTOR_COMMAND } from './doctor.ts';
import { NodeClient } from './node-client.ts';

type Peer = NodeStatus['peers'][number];

const TOKEN = 'full-access-b7c2e9d4';
const ALIVE = { state: 'alive', timeSinceLastSeenMs: 1, rttMs: 1 } as const;
const DEAD = { state: 'dead', timeSinceLastSeenMs: 60_000, rttMs: null } as const;

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0)) await close();
});

describe('the API token', () => {
  it('is not sent to a URL that a member advertises', async () => {
    const receivedHeaders: IncomingHttpHeaders[] = [];
    const url = await startServer((request, response) => {
      receivedHeaders.push(request.headers);
      response.end();
    });

    await runDoctor({ peers: [createPeer('liar', { url })] });

    expect(receivedHeaders).toHaveLength(1);
    expect(JSON.stringify(receivedHeaders)).not.toContain(TOKEN);
  });

  it('does not follow a redirect', async () => {
    const paths: unknown[] = [];
    const url = await startServer((request, response) => {
      paths.push(request.url);
      response.writeHead(307, { location: '/elsewhere' }).end();
    });

    await expect(new NodeClient(url, TOKEN).request('/ready')).rejects.toThrow('refused (307)');
    expect(paths).toEqual(['/ready']);
  });

  it('is not needed to check a member whose reads require it', async () => {
    const url = await startNode(new FakeLattice());

    const { output } = await runDoctor({ peers: [createPeer('B', { url })] });

    expect(output).toContain('ok       clocks: the clocks of 2 nodes agree');
    expect(output).toContain(`ok       versions: 2 nodes run ${VERSION}`);
    expect(output).not.toContain('SKIPPED');
  });
});

describe('clocks and versions', () => {
  it('names the members that were not checked, and still succeeds', async () => {
    const url = await startServer((_request, response) => response.writeHead(404).end());
    const peers = [createPeer('gated', { url }), createPeer('closed', { isDialOutOnly: true })];

    const { output, exitCode } = await runDoctor({ peers });

    expect(output).toMatch(/SKIPPED +clocks: .*gated.*status 404/);
    expect(output).toMatch(/SKIPPED +clocks: .*closed.*only dials out/);
    expect(output).not.toMatch(/ok +clocks|all nodes/);
    expect(exitCode).toBe(EXIT_CODE.ok);
  });

  it('names an unreachable member, and sends nothing to its remembered URL', async () => {
    let requestCount = 0;
    const url = await startServer((_request, response) => {
      requestCount += 1;
      response.end(String(requestCount));
    });

    const { output } = await runDoctor({ peers: [createPeer('gone', { url, p2p: DEAD, http: DEAD })] });

    expect(output).toMatch(/SKIPPED +clocks: .*gone/);
    expect(requestCount).toBe(0);
  });

  it('does not take an endless response of another server for a node', async () => {
    const url = await startServer((_request, response) => response.write('x'.repeat(100_000)));

    const { output } = await runDoctor({ peers: [createPeer('B', { url })] });

    expect(output).toMatch(/SKIPPED +clocks: .*B.*does not come from a node/);
  });
});

describe('advice', () => {
  const absentPeer = createPeer('B', { p2p: DEAD, http: DEAD });
  const createFailure = (step: AddressFailure['step'], reason: string): AddressFailure => ({
    address: 'http://a.bnak.example',
    step,
    reason,
    durationMs: 1,
  });

  it('begins with the failing addresses, which may cause the other problems', async () => {
    const addressFailures = [createFailure('proxy', 'the proxy refused the login (407)')];

    const { output } = await runDoctor({ peers: [absentPeer], addressFailures });

    expect(output.match(/(?<=PROBLEM +)\w+/g)).toEqual(['addresses', 'members']);
    expect(output).toMatch(/-> Fix the failing addresses first.*only if it will never return/);
  });

  it('explains at a closed site that it cannot reach another closed site', async () => {
    const { output } = await runDoctor({ peers: [absentPeer], isDialOutOnly: true });

    expect(output).toMatch(/two such sites cannot reach each other/);
    expect(output).not.toContain('member forget');
  });

  it.each([
    createFailure('response', 'a proxy, or a member that is starting, responded with status 502'),
    createFailure('proxy', 'no tunnel through http://proxy:3128: the proxy responded with status 500'),
    createFailure('authentication', 'the response is not encrypted (status 500)'),
  ])('suspects the spelling of the host if $reason', async (failure) => {
    const { output } = await runDoctor({ peers: [], addressFailures: [failure] });

    expect(output).toMatch(/unable to resolve or reach the host.*spelling/);
    expect(output).not.toContain('NO_PROXY');
  });
});

function createPeer(id: string, overrides: Partial<Peer>): Peer {
  return {
    peerId: id as NodeId,
    zone: null,
    url: null,
    p2p: ALIVE,
    http: ALIVE,
    isDialOutOnly: false,
    stableSerial: 0,
    root: null,
    ...overrides,
  };
}

/** Runs the command against a node of which all peers count, and of which the peers without HTTP are absent. */
async function runDoctor(
  overrides: Partial<NodeStatus> & Pick<NodeStatus, 'peers'>,
): Promise<{ output: string; exitCode: number }> {
  const api = new FakeLattice();
  const status = api.getStatus();
  const absent = overrides.peers
    .filter((peer) => peer.http.state === 'dead')
    .map((peer) => ({ id: peer.peerId, silentMs: 1, lastSeenAtMs: 1 }));
  const members = { ...status.members, counted: overrides.peers.length + 1, absent };
  api.getStatus = () => ({ ...status, members, ...overrides });
  const url = await startNode(api);

  let output = '';
  const context: Partial<CommandContext> = {
    getOption: () => url,
    createClient: () => new NodeClient(url, TOKEN),
    printResult: (text) => {
      output = text;
    },
  };
  const exitCode = await DOCTOR_COMMAND.run(context as CommandContext);
  return { output, exitCode: exitCode ?? 0 };
}

/** Starts the API of a node that requires the token for reads, and returns its URL. */
async function startNode(api: FakeLattice): Promise<string> {
  const server = apiServer({ api }, { drainMs: 50, apiToken: TOKEN, readsNeedToken: true });
  closers.push(() => server.close());
  return `http://127.0.0.1:${await server.listen()}`;
}

async function startServer(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  closers.push(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
