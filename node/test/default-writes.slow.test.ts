/** On real nodes, 200 and 201 mean that a majority has the write, and every interface shows 202 as what it is. */
import { rmSync } from 'node:fs';
import { LatticeClient } from '../../client/index.ts';
import {
  freePort,
  runCommand,
  startedNode,
  until,
  type NodeProcess,
  type StartedNode,
} from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const TEST_LIMIT_MS = 180_000;
const BUDGET_MS = 60_000;
const TOKEN = 'a3f09c1d7e5b4486';
const HEADERS = { authorization: `Bearer ${TOKEN}` };
const processes: NodeProcess[] = [];

afterEach(async () => {
  for (const node of processes.splice(0)) await node.close();
});

it(
  'loses no confirmed write with the disk of the node that took it',
  async () => {
    const [writer, survivor] = await startThreeNodes();
    const confirmedKeys: string[] = [];
    const writeUntilKilled = async (clientNumber: number): Promise<void> => {
      for (let count = 0; count < 100_000; count += 1) {
        const key = `${clientNumber}/${count}`;
        const response = await put(writer, key).catch(() => null);
        if (response === null) return;
        if (response.status === 201) confirmedKeys.push(key);
      }
    };

    const clients = Array.from({ length: 16 }, (_, clientNumber) => writeUntilKilled(clientNumber));
    await until(async () => confirmedKeys.length >= 500 || null, processes, BUDGET_MS);
    await writer.node.halt();
    rmSync(writer.stateDir, { recursive: true });
    await Promise.all(clients);

    const client = new LatticeClient({ endpoints: survivor.url, token: TOKEN });
    const hasAllKeys = async (): Promise<true | null> => {
      const keys = new Set(await Array.fromAsync(client.keys()));
      return confirmedKeys.every((key) => keys.has(key)) || null;
    };
    expect(await until(hasAllKeys, processes, BUDGET_MS)).toBe(true);
  },
  TEST_LIMIT_MS,
);

it(
  'accepts writes without confirming them after a majority has stopped, until one command forgets that majority',
  async () => {
    const [last, ...others] = await startThreeNodes();
    const aethel = (...args: readonly string[]): Promise<string> =>
      runCommand({ AETHEL_API_TOKEN: TOKEN }, ...args, '--at', last.url);
    for (const { node } of others) node.kill('SIGTERM');
    for (const { node } of others) await node.ended(BUDGET_MS);

    expect(await put(last, 'curl')).toMatchObject({
      status: 202,
      body: { success: true, confirmed: false, acks: 1, need: 2, created: true },
    });
    for (const query of ['?w=majority', '?w=all'])
      expect((await put(last, 'strict', query)).status).toBe(503);
    expect(await put(last, 'local', '?w=1')).toMatchObject({ status: 201, body: { acks: 1 } });

    const client = new LatticeClient({ endpoints: last.url, token: TOKEN });
    const unconfirmed = { confirmed: false, acks: 1, need: 2 };
    const batches: unknown[] = [];
    expect(await client.put('library', 1)).toMatchObject(unconfirmed);
    expect(await client.batch([{ key: 'batch/1', value: 1 }])).toMatchObject(unconfirmed);
    expect(await client.delete('library')).toMatchObject(unconfirmed);
    await client.deletePrefix('batch/', { onBatch: (batch) => batches.push(batch) });
    expect(batches).toMatchObject([unconfirmed]);

    expect(await aethel('put', 'command', '1')).toContain(
      'unconfirmed: known to be on disk at 1 member of the 2 needed',
    );
    expect(await aethel('status')).toContain('7 of this node’s writes are on too few disks');
    const metrics = await fetch(`${last.url}/metrics`, { headers: HEADERS });
    expect(await metrics.text()).toContain('\naethel_unconfirmed_writes 7\n');

    // Two of the seven writes have been replaced by deletes.
    last.node.kill('SIGTERM');
    await last.node.ended(BUDGET_MS);
    last.node.start(last.env);
    const findRemedy = async (): Promise<RegExpExecArray | null> =>
      /5 of this node’s writes[^]*remaining node: aethel (member forget .*)/.exec(await aethel('status'));
    const [, command = ''] = await until(findRemedy, processes, BUDGET_MS);

    await aethel(...command.split(' '));
    const isConfirmed = async (): Promise<true | null> => (await put(last, 'curl')).status === 200 || null;
    await until(isConfirmed, processes, BUDGET_MS);
    expect(await aethel('status')).toContain('0 of this node’s writes');
  },
  TEST_LIMIT_MS,
);

it(
  'is not cut off once it has forgotten all other members, although it still has their addresses',
  async () => {
    const [first, last, third] = await startThreeNodes();
    const aethel = (...args: readonly string[]): Promise<string> =>
      runCommand({ AETHEL_API_TOKEN: TOKEN }, ...args, '--at', last.url);
    const readWithContact = async (): Promise<number> => {
      const headers = { ...HEADERS, 'aethel-require': 'contact' };
      return (await talk(keyUrl(last.url, 'linked'), 'GET', undefined, headers)).status;
    };
    for (const { node } of [first, third]) node.kill('SIGTERM');
    await until(async () => (await readWithContact()) === 503 || null, processes, BUDGET_MS);

    const findRemedy = async (): Promise<RegExpExecArray | null> =>
      /remaining node: aethel (member forget .*)/.exec(await aethel('status'));
    const [, command = ''] = await until(findRemedy, processes, BUDGET_MS);
    await aethel(...command.split(' '));

    expect(await readWithContact()).toBe(200);
  },
  TEST_LIMIT_MS,
);

function put({ url }: StartedNode, key: string, query = ''): ReturnType<typeof talk> {
  return talk(keyUrl(url, key) + query, 'PUT', { value: 1 }, HEADERS);
}

async function startThreeNodes(): Promise<readonly [StartedNode, StartedNode, StartedNode]> {
  const first = await startedNode(processes, { AETHEL_API_TOKEN: TOKEN }, await freePort());
  const env = { AETHEL_API_TOKEN: TOKEN, AETHEL_LATTICE_NODES: first.url };
  const nodes = [first, await startedNode(processes, env), await startedNode(processes, env)] as const;

  for (const node of nodes)
    await until(async () => (await put(node, 'linked', '?w=3')).status < 300 || null, processes, BUDGET_MS);
  return nodes;
}
