/** A node that lacks records after its start claims nothing about them, and erases none of them. */
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import {
  freePort,
  NodeProcess,
  startedNode,
  until,
  type StartedNode,
} from '../../test/support/node-process.ts';
import { volume } from '../../chaos/test/support/volume.ts';
import { needs, SIGNALS } from '../../chaos/test/support/requirements.ts';

const nodes = useClosables<NodeProcess>();
const STATE = '/api/lattice/state';
const KEYS = volume(10_000, 60_000);
const REFUSED = { status: 503, type: 'urn:aethel:problem:catching-up' };
const CREATE_ONLY = { 'if-none-match': '*' };

needs(SIGNALS).it.each(['true', 'false'])(
  'two newcomers that know each other have all keys when they are first ready (P2P: %s)',
  async (AETHEL_P2P_ENABLED) => {
    const lungs = { AETHEL_P2P_ENABLED, AETHEL_P2P_LISTEN: '/ip4/127.0.0.1/tcp/0' };
    const a = await startedNode(nodes, lungs);
    await fill(a);
    a.node.kill('SIGSTOP');
    const b = await startedNode(nodes, { ...lungs, AETHEL_LATTICE_NODES: a.url });
    const c = await startedNode(nodes, { ...lungs, AETHEL_LATTICE_NODES: `${a.url},${b.url}` });
    a.node.kill('SIGCONT');
    const states = await Promise.all([b, c].map((one) => ready(one).then(() => call(one, 'GET', STATE))));
    expect(states).toMatchObject([{ state_size: KEYS }, { state_size: KEYS }]);
  },
  120_000,
);

it('a newcomer that reaches nobody takes plain writes only, and leaves a good backup alone', async () => {
  const b = await startedNode(nodes, { AETHEL_LATTICE_NODES: `http://127.0.0.1:${await freePort()}` });
  const file = join(b.node.directory, 'monday.aethel');
  writeFileSync(file, 'a good backup');
  const command = new NodeProcess();
  nodes.push(command);
  command.start(b.env, ['backup', file]);

  const answers = await Promise.all([
    call(b, 'GET', `${STATE}/k`),
    call(b, 'GET', `${STATE}/k?proof=1`),
    call(b, 'GET', `${STATE}?entries=1`),
    call(b, 'GET', '/api/lattice/watch'),
    call(b, 'POST', '/api/lattice/delete-prefix', { prefix: 'k' }),
    call(b, 'POST', '/api/lattice/delete-prefix', { prefix: 'k' }),
    call(b, 'DELETE', `${STATE}/k`),
    call(b, 'PUT', `${STATE}/k`, { value: 1 }, CREATE_ONLY),
  ]);
  expect(answers).toMatchObject(answers.map(() => REFUSED));
  expect(await command.ended(20_000)).not.toBe(0);
  expect(command.output).toContain('has not yet caught up');
  expect(readFileSync(file, 'utf8')).toBe('a good backup');
  expect(await call(b, 'PUT', `${STATE}/k`, { value: 2 })).toMatchObject({ status: 202 });
  expect(await call(b, 'GET', `${STATE}/k`)).toMatchObject({ value: 2 });
});

it('a newcomer that knows only a waiting newcomer waits too', async () => {
  const b = await startedNode(nodes, { AETHEL_LATTICE_NODES: `http://127.0.0.1:${await freePort()}` });
  const c = await startedNode(nodes, { AETHEL_LATTICE_NODES: b.url });
  await putOnAll(c, 1);
  expect(await call(c, 'GET', `${STATE}/k`)).toMatchObject(REFUSED);
});

it('a first node that lost its directory catches up once a member finds it', async () => {
  const [a, b] = await pair();
  await fill(b);
  await a.node.halt();
  rmSync(a.stateDir, { recursive: true });
  await restart(a);
  await until(
    async () => JSON.stringify(await call(a, 'GET', '/ready')).includes('catching up') || null,
    nodes,
  );
  await ready(a);
  expect(await call(a, 'GET', STATE)).toMatchObject({ state_size: KEYS + 1 });
}, 120_000);

it('the last member serves after a restart, and has caught up once the other is forgotten', async () => {
  const [a, b] = await pair();
  const { peer_id: gone } = await call(b, 'GET', '/api/lattice/p2p/identity');
  await b.node.halt();
  await restart(a);
  expect(await call(a, 'GET', `${STATE}/absent`)).toMatchObject({ status: 404 });
  expect(await call(a, 'PUT', `${STATE}/k`, { value: 1 }, CREATE_ONLY)).toMatchObject(REFUSED);
  expect(await call(a, 'GET', '/ready')).toMatchObject({ status: 503 });

  const command = new NodeProcess();
  nodes.push(command);
  command.start(a.env, ['doctor']);
  await command.says(`${String(gone)} is unreachable`, 20_000);
  command.start(a.env, ['member', 'forget', String(gone)]);
  await ready(a);
  expect(await call(a, 'PUT', `${STATE}/k`, { value: 1 }, CREATE_ONLY)).toMatchObject({ status: 201 });
}, 60_000);

it('a node whose old directory was put back shows its forgotten write as a sibling', async () => {
  const [a, b] = await pair();
  const copy = `${a.stateDir}.copy`;
  await a.node.halt();
  cpSync(a.stateDir, copy, { recursive: true });
  await restart(a);
  await putOnAll(a, 0);
  await Promise.all([a.node.halt(), b.node.halt()]);
  rmSync(a.stateDir, { recursive: true });
  cpSync(copy, a.stateDir, { recursive: true });
  await restart(a);
  for (const value of [90, 80]) await call(a, 'PUT', `${STATE}/balance`, { value });
  await restart(b);
  for (const one of [a, b]) {
    await ready(one);
    expect(await call(one, 'GET', `${STATE}/balance`)).toMatchObject({ value: 80, siblings: [{ value: 0 }] });
  }
}, 60_000);

async function fill(at: StartedNode): Promise<void> {
  for (let first = 0; first < KEYS; first += 500) {
    const entries = Array.from({ length: 500 }, (_, n) => ({ key: `k${first + n}`, value: n }));
    expect(await call(at, 'POST', STATE, { entries })).toMatchObject({ status: 200 });
  }
}

/** Two members that both have a balance of 100. */
async function pair(): Promise<readonly [StartedNode, StartedNode]> {
  const a = await startedNode(nodes);
  const b = await startedNode(nodes, { AETHEL_LATTICE_NODES: a.url });
  await putOnAll(a, 100);
  return [a, b];
}

/** Waits for the second member: until then the write is refused. */
async function putOnAll(at: StartedNode, value: number): Promise<void> {
  await until(
    async () => (await call(at, 'PUT', `${STATE}/balance?w=2`, { value })).status < 300 || null,
    nodes,
  );
}

async function restart(one: StartedNode): Promise<void> {
  await one.node.halt();
  one.node.start(one.env);
  await until(async () => (await call(one, 'GET', STATE)).status === 200 || null, nodes);
}

async function ready(one: StartedNode): Promise<void> {
  await until(async () => (await call(one, 'GET', '/ready')).status === 200 || null, nodes, 90_000);
}

async function call(
  { url }: StartedNode,
  method: string,
  path: string,
  body?: object,
  headers: Record<string, string> = {},
): Promise<Record<string, unknown> & { readonly status: number }> {
  const answer = await fetch(url + path, {
    method,
    headers: { 'content-type': 'application/json', ...headers },
    ...(body && { body: JSON.stringify(body) }),
  });
  return { ...((await answer.json()) as object), status: answer.status };
}
