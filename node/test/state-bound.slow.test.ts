/**
 * A state that may take no more memory: writes get 507, what is there is served, deletes make room, and a member with
 * less room says that it lacks something instead of dying of it.
 */
import { join } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import { environment, freePort, NodeProcess, until } from '../../test/support/node-process.ts';
import { keyUrl, talk, type Answer } from '../../test/support/talk.ts';

const BUDGET_MS = 20_000;
const BOUND = 100_000;
/** Larger values lie in the store, not in memory. */
const VALUE = 'x'.repeat(500);
/** far beyond the bound */
const KEYS = 210;

const nodes = useClosables<NodeProcess>();

it('refuses with 507 what does not fit, keeps its data over a restart, and accepts more after a deletion', async () => {
  const { node, env, url } = await started({ AETHEL_STATE_BYTES_MAX: String(BOUND) });
  const taken = await fill(url);
  expect(taken.length).toBeGreaterThan(10);
  expect(taken.length).toBeLessThan(KEYS);
  const refused = await put(url, 'one-more');
  expect([refused.status, refused.body['type']]).toEqual([507, 'urn:aethel:problem:storage-full']);
  expect(refused.body).toMatchObject({ accepted: false, state_bytes_max: BOUND });
  expect((await talk(keyUrl(url, 'one-more'))).status).toBe(404);
  const batch = {
    entries: [
      { key: 'b1', value: VALUE },
      { key: 'b2', value: VALUE },
    ],
  };
  expect((await talk(`${url}/api/lattice/state`, 'POST', batch)).status).toBe(507);
  expect((await talk(keyUrl(url, 'b1'))).status).toBe(404);
  // it is as ready as before: nothing is missing here
  expect((await talk(`${url}/ready`)).status).toBe(200);
  const { body } = await talk(`${url}/api/lattice/p2p/status`);
  expect(body['state_bytes']).toBeLessThanOrEqual(BOUND);
  expect(body['state_bytes']).toBeGreaterThan(BOUND - 2_000);

  node.kill('SIGKILL');
  await node.ended(BUDGET_MS);
  // a bound below what is there turns nothing away that was taken once
  node.start({ ...env, AETHEL_STATE_BYTES_MAX: '65536' });
  await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
  for (const key of taken) expect((await talk(keyUrl(url, key))).status).toBe(200);
  expect((await put(url, 'one-more')).status).toBe(507);
  expect((await talk(keyUrl(url, taken[0] ?? ''), 'PUT', { value: 1 })).status).toBe(200);
  node.kill('SIGKILL');
  await node.ended(BUDGET_MS);
  node.start(env);
  await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
  for (const key of taken.slice(1, 4)) expect((await talk(keyUrl(url, key), 'DELETE')).status).toBe(200);
  expect((await put(url, 'one-more')).status).toBe(201);
}, 90_000);

it('refuses with 507 what the store may not take, and serves the rest', async () => {
  const storeBytesMax = 200_000;
  const { url } = await started({ AETHEL_STORE_BYTES_MAX: String(storeBytesMax) });
  const value = 'x'.repeat(60_000);
  const write = (key: string): Promise<Answer> => talk(keyUrl(url, key), 'PUT', { value });
  for (const key of ['a', 'b', 'c']) expect((await write(key)).status).toBe(201);
  const refused = await write('d');
  expect([refused.status, refused.body['type']]).toEqual([507, 'urn:aethel:problem:storage-full']);
  expect(refused.body['detail']).toContain('AETHEL_STORE_BYTES_MAX');
  expect(refused.body).toMatchObject({ accepted: false, store_bytes_max: storeBytesMax });
  expect((await talk(keyUrl(url, 'a'))).body['value']).toBe(value);
  const { body } = await talk(`${url}/api/lattice/p2p/status`);
  expect(body['store_bytes']).toBeGreaterThan(180_000);
  expect((await talk(keyUrl(url, 'a'), 'DELETE')).status).toBe(200);
  expect((await write('d')).status).toBe(201);
}, 60_000);

it('a member with less room stops taking, says so, and takes the rest once there is room', async () => {
  const port = await freePort();
  const otherPort = await freePort();
  const others = (of: number) => ({ AETHEL_LATTICE_NODES: `http://127.0.0.1:${of}` });
  const large = await started(others(otherPort), port);
  const small = await started({ AETHEL_STATE_BYTES_MAX: String(BOUND), ...others(port) }, otherPort);
  const written = await fill(large.url);
  expect(written).toHaveLength(KEYS);
  const ready = await until(async () => {
    const answer = await talk(`${small.url}/ready`);
    return answer.status === 200 && /missing here/.test(String(answer.body['warnings'])) ? answer : null;
  }, nodes);
  expect(String(ready.body['warnings'])).toMatch(/records use \d+ % of the limit AETHEL_STATE_BYTES_MAX/);
  const { body } = await talk(`${small.url}/api/lattice/p2p/status`);
  expect(body['state_bytes']).toBeLessThanOrEqual(BOUND);
  const command = new NodeProcess();
  nodes.push(command);
  command.start(small.env, ['backup', 'file']);
  await command.says('its backup lacks records', BUDGET_MS);
  expect(await command.ended(BUDGET_MS)).toBe(6);
  command.start(small.env, ['backup', 'file', '--incomplete']);
  expect(await command.ended(BUDGET_MS)).toBe(0);
  command.start(small.env, ['restore', 'file', '--cluster']);
  await command.says('cannot tell which keys differ', BUDGET_MS);
  // a member that refused does not count as one that has it
  const demand = await talk(`${keyUrl(large.url, 'both')}?w=2&timeout_ms=500`, 'PUT', { value: VALUE });
  expect(demand.status).toBe(504);

  for (const key of written.slice(0, KEYS - 5))
    expect((await talk(`${keyUrl(large.url, key)}?w=1`, 'DELETE')).status).toBe(200);
  await until(
    async () => !/missing here/.test(String((await talk(`${small.url}/ready`)).body['warnings'])) || null,
    nodes,
  );
  // Room appears bit by bit, so a later write may arrive before an earlier one.
  for (const key of ['both', ...written.slice(KEYS - 5)])
    expect(await until(async () => (await talk(keyUrl(small.url, key))).body['value'] ?? null, nodes)).toBe(
      VALUE,
    );
}, 90_000);

function put(url: string, key: string): Promise<Answer> {
  return talk(`${keyUrl(url, key)}?w=1`, 'PUT', { value: VALUE });
}

/** @returns the keys that were taken */
async function fill(url: string): Promise<readonly string[]> {
  const taken: string[] = [];
  for (let n = 0; n < KEYS; n += 1) {
    const { status } = await put(url, `key-${n}`);
    expect([201, 507]).toContain(status);
    if (status === 201) taken.push(`key-${n}`);
  }
  return taken;
}

async function started(more: Readonly<Record<string, string>>, at?: number) {
  const port = at ?? (await freePort());
  const node = new NodeProcess();
  nodes.push(node);
  const env = environment(port, { AETHEL_STATE_DIR: join(node.directory, 'state'), ...more });
  const url = `http://127.0.0.1:${port}`;
  node.start(env);
  await until(
    async () => ((await talk(`${url}/api/lattice/p2p/status`)).status === 200 ? true : null),
    nodes,
  );
  return { node, env, url };
}
