/** The set-up of a project, against an HTTP server that stands for the project's only service. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { History } from '../core/history/history.ts';
import { NotSteadyError } from '../core/run-context.ts';
import { createStandaloneContext } from '../core/standalone-context.ts';
import { runClients } from '../core/workload.ts';
import { newDirectory } from '../test/support/directory.ts';
import { fakeCluster } from '../test/support/fake-target.ts';
import { createLocalInvoker, createOutline } from '../workloads/custom/host.ts';
import { createNodeHandle } from '../workloads/custom/module.ts';
import type { UserFunctions } from '../workloads/custom/module.ts';
import type { Context, Extensions } from '../workloads/custom/types.ts';
import type { TargetCluster } from './cluster.ts';
import { createComposeTargetSchema } from './schema.ts';
import { readTargetDescription } from './target.ts';

const TOKEN = 'q81ZrT0pLm4Xw9Kd';
const SIGN_UP = { setup: [{ http: 'POST /users' }] };
const IDLE: Extensions = { workloads: { idle: { calls: { run: () => true } } } };

let handleRequest: RequestListener;
const server = createServer((request, response) => handleRequest(request, response));
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => server.close().closeAllConnections());

it('signs up once for two runs, and gives both the response and redacts its token', async () => {
  let signUpCount = 0;
  handleRequest = (_request, response) => {
    signUpCount += 1;
    response.end(JSON.stringify({ name: 'dev', ticket: TOKEN }));
  };
  const cluster = await createCluster(SIGN_UP, {
    workloads: { account: { calls: { echo: ({ setup }) => setup } } },
  });

  const expectedOutput = { name: 'dev', ticket: '[redacted]' };
  expect((await runWithoutFaults(cluster))[0]).toEqual(expectedOutput);
  expect((await runWithoutFaults(cluster))[0]).toEqual(expectedOutput);
  expect(signUpCount).toBe(1);
});

it('repeats a failed function after the probes, and gives its result to calls, lists and checks', async () => {
  const events: string[] = [];
  handleRequest = (request, response) => {
    events.push(request.url ?? '');
    response.end('ok');
  };
  const seen = new Set<string>();
  const ids: string[] = [];
  const see = (kind: string, { setup }: Context) => seen.add(`${kind} ${String(setup)}`);
  const cluster = await createCluster(SIGN_UP, {
    setup: async ({ url }) => {
      await fetch(`${url}/login`);
      if (events.length < 3) throw new Error('not yet');
      return 'session';
    },
    workloads: {
      orders: {
        submit: (context) => see('submit', context) && ids.push(context.id),
        list: (context) => see('list', context) && ids,
      },
    },
    checks: { stock: (context) => see('check', context) },
  });

  await runWithoutFaults(cluster, { stock: 1 });
  expect(events).toEqual(['/users', '/login', '/login']);
  expect([...seen]).toEqual(['submit session', 'list session', 'check session']);
});

it('waits for an attempt as long as the start limit, and never sends it again', async () => {
  let requestCount = 0;
  handleRequest = () => {
    requestCount += 1;
  };
  const cluster = await createCluster({ ...SIGN_UP, 'start-limit': '1s' }, IDLE);
  Object.assign(cluster, { servers: [...cluster.servers, ...cluster.servers] });

  const run = runWithoutFaults(cluster);
  await expect(run).rejects.toThrow(NotSteadyError);
  await expect(run).rejects.toThrow('did not finish in 1 s');
  expect([requestCount, cluster.setupResult]).toEqual([1, undefined]);
});

it('skips the set-up of a project that has a result, and passes that result to a command', async () => {
  handleRequest = (_request, response) => response.writeHead(409).end();
  const directory = newDirectory();
  writeFileSync(path.join(directory, 'suite.cjs'), `process.exit(JSON.parse(process.env.LAB_SETUP).status)`);
  const compose = [path.join(directory, 'compose.yml')];
  const cluster = await createCluster({ ...SIGN_UP, compose, command: 'node suite.cjs' }, {});
  cluster.setupResult = { value: { status: 0 } };

  expect(await runWithoutFaults(cluster)).not.toEqual([]);
});

it('marks a project without a set-up as set up', async () => {
  const cluster = await createCluster({}, IDLE);
  await runWithoutFaults(cluster);
  expect(cluster.setupResult).toStrictEqual({ value: undefined });
});

async function createCluster(fields: object, extensions: Extensions): Promise<TargetCluster> {
  const testFunctions: UserFunctions = {
    source: 'test',
    outline: createOutline(extensions),
    createInvoker: (cluster) => createLocalInvoker(extensions, (name) => createNodeHandle(cluster, name)),
  };
  const source = JSON.stringify({
    name: 'shop',
    compose: ['compose.yml'],
    services: { db: { ports: { http: 80 } } },
    clients: { port: 'http' },
    ...fields,
  });
  const target = await readTargetDescription('target.yml', source, [testFunctions]);

  const cluster = fakeCluster(target);
  const { port } = server.address() as AddressInfo;
  Object.assign(cluster.nodes[0] ?? {}, { endpoint: () => ({ host: '127.0.0.1', port }) });
  return Object.assign(cluster, {
    runId: 'run',
    readStartLimitMs: async () => target['start-limit'] ?? 20_000,
  });
}

/** Starts and stops the clients of all workloads, and returns the recorded outputs of the successful calls. */
async function runWithoutFaults(cluster: TargetCluster, claims = {}): Promise<readonly unknown[]> {
  const history = new History(null);
  const outputs: unknown[] = [];
  history.addListener((op) => {
    if (op.type === 'ok') outputs.push(op.value);
  });

  const context = createStandaloneContext(cluster as never, history);
  const { workloads } = createComposeTargetSchema(cluster.target, { roundMs: 1 });
  const clients = workloads.flatMap((workload) => workload.open(context, { claims } as never) ?? []);
  await runClients(context, clients, async () => undefined);
  return outputs;
}
