/** No start and no restore holds all values of a store in memory, whatever state the store is in. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { toStoredForm } from '../protocol/state/stored-form.ts';
import { loadOrCreateIdentity } from '../storage/identity.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { useClosables } from '../../test/support/closables.ts';
import { AS_IN_THE_CONTAINER, mibDuring, peakMibDuring } from './support/memory.ts';
import { environment, freePort, NodeProcess, startedNode } from '../../test/support/node-process.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { itInFull } from '../../chaos/test/support/volume.ts';

/** 257 MiB together. */
const RECORDS = 4_500;
const PEAK_MIB_MAX = 220;
const BATCH = 100;
const BUDGET_MS = 90_000;

const nodes = useClosables<NodeProcess>();

itInFull(
  'starts with three values under each key, and restores their winners',
  async () => {
    const { node, start } = await stored(3);
    const { url, peakMib } = await start({ isAlone: true });
    expect(peakMib).toBeLessThan(PEAK_MIB_MAX);
    expect((await talk(keyUrl(url, 'k7'))).body['siblings']).toHaveLength(2);

    const file = join(node.directory, 'backup');
    const empty = await startedNode(nodes);
    await run('backup', file, '--at', url);
    expect(await run('restore', file, '--cluster', '--at', empty.url)).toBeLessThan(PEAK_MIB_MAX);

    expect((await talk(`${empty.url}/api/lattice/state`)).body['state_size']).toBe(RECORDS / 3);
    for (const key of ['k0', 'k1', 'k2'])
      expect((await talk(keyUrl(empty.url, key))).body['value']).toBe(
        (await talk(keyUrl(url, key))).body['value'],
      );
  },
  3 * BUDGET_MS,
);

itInFull(
  'starts with damage in every value',
  async () => {
    const { node, file, start } = await stored(1);
    const bytes = readFileSync(file);
    for (let [at, done] = [0, 0]; done < RECORDS; done += 1) {
      at = bytes.indexOf('"value ', at + 1);
      bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    }
    writeFileSync(file, bytes);

    expect((await start()).peakMib).toBeLessThan(PEAK_MIB_MAX);
    expect(node.output).toContain('the store lost a record');
  },
  2 * BUDGET_MS,
);

/** A node that does not run yet. Each of the authors has written each key, and they take turns at winning. */
async function stored(authors: number) {
  const node = new NodeProcess();
  nodes.push(node);
  const stateDir = join(node.directory, 'state');
  await loadOrCreateIdentity(stateDir);
  const storage = await LmdbStorage.open(join(stateDir, 'store'));
  const keptOf = (n: number) => {
    const key = Math.floor(n / authors);
    const value = JSON.stringify(`value ${n} `.padEnd(60_000, 'v'));
    const stamp = { wallMs: 1_000, counter: (n + key) % authors };
    const record = testRecord({
      author: testIdentity(1 + (n % authors)),
      sequence: key + 1,
      key: `k${key}`,
      value,
      stamp,
    });
    return { serial: n + 1, bytes: toStoredForm(record) };
  };
  const meta = { sequence: 0, wallMs: 0, counter: 0, metadata: null };
  for (let from = 0; from < RECORDS; from += BATCH)
    await storage.write({
      put: Array.from({ length: BATCH }, (_, i) => keptOf(from + i)),
      remove: [],
      meta,
    });
  await storage.close();
  const start = async ({ isAlone = false } = {}) => {
    const port = await freePort();
    // Only a node that could heal from a member starts with damage.
    const member = isAlone ? '' : `http://127.0.0.1:${await freePort()}`;
    node.start(
      environment(port, { ...AS_IN_THE_CONTAINER, AETHEL_STATE_DIR: stateDir, AETHEL_LATTICE_NODES: member }),
    );
    const peakMib = await peakMibDuring(node, () => node.says('LATTICE READY', BUDGET_MS));
    return { url: `http://127.0.0.1:${port}`, peakMib };
  };
  return { node, file: join(stateDir, 'store', 'data.mdb'), start };
}

/** Runs a command that must succeed. @returns its peak memory, MiB */
async function run(...words: readonly string[]): Promise<number> {
  const command = new NodeProcess();
  nodes.push(command);
  command.start(AS_IN_THE_CONTAINER, words);
  const [first = NaN, ...later] = await mibDuring(command, async () =>
    expect(await command.ended(BUDGET_MS)).toBe(0),
  );
  return Math.max(first, ...later.filter(Number.isFinite));
}
