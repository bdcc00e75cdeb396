/**
 * A full disk: writes get 507, reads and anti-entropy go on, and the node recovers by itself. The disk is a small
 * tmpfs, which only root may mount; elsewhere this says that it was skipped.
 */
import { execFileSync } from 'node:child_process';
import { closeSync, fstatSync, ftruncateSync, mkdirSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { EXIT_CODE } from '../errors.ts';
import { environment, freePort, NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import { keyUrl, metricOf, talk } from '../../test/support/talk.ts';
import { MOUNTS, needs } from '../../chaos/test/support/requirements.ts';

const BUDGET_MS = 20_000;
const DISK = '12m';
const WRITERS = 8;
/** what the writers have until they meet the end of the disk */
const ROOM_BYTES = 1_000_000;
const BIG = 'x'.repeat(30_000);

describe('a node whose disk is full', () => {
  const nodes: NodeProcess[] = [];
  const mounts: string[] = [];
  afterEach(async () => {
    for (const node of nodes) await node.halt();
    for (const disk of mounts.splice(0)) execFileSync('umount', [disk]);
    await Promise.all(nodes.splice(0).map((node) => node.close()));
  });

  /** A small disk in the directory of this process. */
  function diskOf(owner: NodeProcess, size = DISK): string {
    const disk = join(owner.directory, 'disk');
    mkdirSync(disk);
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs', disk]);
    mounts.push(disk);
    return disk;
  }

  needs(MOUNTS).it(
    'refuses writes with 507, still serves durable data, and accepts writes again when there is room',
    async () => {
      const node = new NodeProcess();
      nodes.push(node);
      const disk = diskOf(node);
      const port = await freePort();
      const peerPort = await freePort();
      const url = `http://127.0.0.1:${port}`;
      const env = environment(port, { AETHEL_STATE_DIR: join(disk, 'state') });
      node.start(env);
      await until(
        async () => ((await talk(`${url}/api/lattice/p2p/status`)).status === 200 ? true : null),
        nodes,
      );
      const acknowledged = new Map<string, unknown>();
      const put = async (key: string, value: unknown): Promise<number> => {
        const { status } = await talk(keyUrl(url, key), 'PUT', { value });
        if (status === 200 || status === 201) acknowledged.set(key, value);
        return status;
      };
      for (let n = 0; n < 20; n += 1) expect(await put(`key-${n}`, n)).toBe(201);

      fill(join(disk, 'ballast'), ROOM_BYTES);
      const refused = new Set<string>();
      await Promise.all(
        Array.from({ length: WRITERS }, async (_, writer) => {
          for (let n = 0; n < 1_000; n += 1) {
            const key = n % 2 === 0 ? `big-${writer}-${n}` : `key-${writer}`;
            if ((await put(key, `${n}${BIG}`)) === 507) {
              refused.add(key);
              return;
            }
          }
        }),
      );
      expect(refused.size).toBeGreaterThan(0);

      const answer = await talk(keyUrl(url, 'key-0'), 'PUT', { value: 'not now' });
      expect(answer.status).toBe(507);
      expect(answer.headers.get('content-type')).toMatch('application/problem+json');
      expect(answer.body['type']).toBe('urn:aethel:problem:storage-full');
      expect((await talk(`${url}/health`)).status).toBe(200);
      expect(JSON.stringify((await talk(`${url}/ready`)).body)).toContain('ENOSPC');
      expect((await talk(`${url}/api/lattice/state`)).status).toBe(200);
      await expectShown(url, acknowledged, refused);

      // a member that comes now gets what is durable; where a write failed on its way to the disk, what it would have
      // replaced stays here
      const peer = new NodeProcess();
      nodes.push(peer);
      const peerUrl = `http://127.0.0.1:${peerPort}`;
      peer.start(environment(peerPort, { AETHEL_LATTICE_NODES: url }));
      const settled = [...acknowledged].filter(([key]) => !refused.has(key));
      // It cannot catch up, so it lists nothing. It serves the keys that it has.
      await until(
        async () => (await metricOf(peerUrl, 'aethel_state_keys')) >= settled.length || null,
        nodes,
      );
      const given = new Map<string, unknown>();
      await Promise.all(
        [...new Set([...acknowledged.keys(), ...refused.keys()])].map(async (key) => {
          const { status, body } = await talk(keyUrl(peerUrl, key), 'GET', undefined, {}, 20_000);
          if (status === 200) given.set(key, body['value']);
        }),
      );
      for (const [key, value] of settled) expect([key, given.get(key)]).toEqual([key, value]);
      // A write that came when the disk was known to be full was refused before it touched anything: there the old
      // value is given.
      for (const [key, value] of given) expect([key, value]).toEqual([key, acknowledged.get(key)]);
      expect((await talk(keyUrl(url, 'key-0'), 'PUT', { value: 'still not' })).status).toBe(507);

      rmSync(join(disk, 'ballast'));
      await until(async () => ((await put('room', 'again')) === 201 ? true : null), nodes);
      await until(
        async () => ((await talk(`${url}/ready`)).body['reasons']?.toString() === '' ? true : null),
        nodes,
      );
      node.kill('SIGKILL');
      expect(await node.ended(BUDGET_MS)).toBe('SIGKILL');
      node.start(env);
      const kept = await until(async () => entries(url), nodes);
      // what was refused may have come through after all: nobody was told
      for (const [key, value] of acknowledged) if (!refused.has(key)) expect(kept.get(key)).toEqual(value);
      for (const key of kept.keys()) expect(acknowledged.has(key) || refused.has(key)).toBe(true);
      await until(async () => ((await entries(peerUrl)).get('room') === 'again' ? true : null), nodes);
    },
    120_000,
  );

  needs(MOUNTS).it(
    'does not let a member leave while that member has the only copy on disk',
    async () => {
      const command = new NodeProcess();
      nodes.push(command);
      const disk = diskOf(command);
      const full = await startedNode(nodes, { AETHEL_STATE_DIR: join(disk, 'state') });
      const leaver = await startedNode(nodes, { AETHEL_LATTICE_NODES: full.url });
      const put = async (key: string, query = '') =>
        (await talk(keyUrl(leaver.url, key) + query, 'PUT', { value: 1 })).status;
      const leave = () => {
        command.start({}, ['member', 'leave', '--at', leaver.url]);
        return command.ended(3 * BUDGET_MS);
      };
      await until(async () => ((await put('met', '?w=2')) < 300 ? true : null), nodes);
      fill(join(disk, 'ballast'), 0);
      // One at a time: the full node then has the last one in memory only, and the same root.
      let last = 0;
      while (
        (await talk(`${keyUrl(leaver.url, `big-${last}`)}?w=2&timeout_ms=2000`, 'PUT', { value: BIG }))
          .status === 201
      )
        last += 1;

      expect(await leave()).toBe(EXIT_CODE.refused);
      expect(await put('stays', '?w=1')).toBe(201);

      rmSync(join(disk, 'ballast'));
      expect(await leave()).toBe(EXIT_CODE.ok);
      full.node.kill('SIGKILL');
      await full.node.ended(BUDGET_MS);
      full.node.start(full.env);
      expect((await until(async () => entries(full.url), nodes)).get(`big-${last}`)).toBe(BIG);
    },
    120_000,
  );

  needs(MOUNTS).it(
    'accepts deletes when its own records have filled the disk, and writes afterwards',
    async () => {
      const node = new NodeProcess();
      nodes.push(node);
      const disk = diskOf(node, '24m');
      const port = await freePort();
      const url = `http://127.0.0.1:${port}`;
      node.start(environment(port, { AETHEL_STATE_DIR: join(disk, 'state') }));
      await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);

      for (const round of ['first', 'second']) {
        const keys: string[] = [];
        await Promise.all(
          Array.from({ length: WRITERS }, async (_, writer) => {
            for (let n = 0; ; n += 1) {
              const key = `${round}-${writer}-${n}`;
              const { status } = await talk(keyUrl(url, key), 'PUT', { value: BIG });
              if (status !== 201) return expect(status).toBe(507);
              keys.push(key);
            }
          }),
        );
        expect(keys.length).toBeGreaterThan(300);
        const ready = await talk(`${url}/ready`);
        for (const key of keys) expect((await talk(keyUrl(url, key), 'DELETE')).status).toBe(200);
        expect([ready.status, ready.body['warnings']]).toEqual([
          200,
          [expect.stringContaining('nearly full')],
        ]);
        expect((await entries(url)).size).toBe(0);
        await until(
          async () => ((await talk(`${url}/ready`)).body['warnings']?.toString() === '' ? true : null),
          nodes,
        );
      }
    },
    120_000,
  );

  needs(MOUNTS).it(
    'refuses members’ records at the reserve, takes their deletes, and then fetches the rest',
    async () => {
      const small = new NodeProcess();
      const large = new NodeProcess();
      nodes.push(small, large);
      const disk = diskOf(small, '24m');
      const smallPort = await freePort();
      const largePort = await freePort();
      const [smallUrl, largeUrl] = [`http://127.0.0.1:${smallPort}`, `http://127.0.0.1:${largePort}`];
      const reasons = async (url: string): Promise<string> => {
        const { body } = await talk(`${url}/ready`);
        return [body['reasons'], body['warnings']].flat().join();
      };
      large.start(environment(largePort, {}));
      await until(async () => ((await reasons(largeUrl)) === '' ? true : null), nodes);
      const keys = Array.from({ length: 1_000 }, (_, n) => `key-${n}`);
      for (const key of keys)
        expect((await talk(keyUrl(largeUrl, key), 'PUT', { value: BIG })).status).toBe(201);

      small.start(
        environment(smallPort, { AETHEL_STATE_DIR: join(disk, 'state'), AETHEL_LATTICE_NODES: largeUrl }),
      );
      const complaint = await until(
        async () => /.*(missing here|store: ).*/.exec(await reasons(smallUrl))?.[0] ?? null,
        nodes,
      );
      expect(complaint).toMatch(/the disk is nearly full.*other members have records that are missing here/);
      await until(async () => (await talk(`${smallUrl}/ready`)).status === 200 || null, nodes);
      const [taken = ''] = (await entries(smallUrl)).keys();
      expect((await talk(keyUrl(smallUrl, taken), 'DELETE')).status).toBe(200);

      const missing = keys.slice(-50);
      expect((await talk(keyUrl(smallUrl, 'key-999'))).status).toBe(404);
      for (const key of keys.slice(0, -50))
        if (key !== taken) expect((await talk(keyUrl(largeUrl, key), 'DELETE')).status).toBe(200);
      const isLevel = async (): Promise<boolean> =>
        (await reasons(smallUrl)) === '' && String([...(await entries(smallUrl)).keys()]) === String(missing);
      await until(async () => ((await isLevel()) ? true : null), nodes, 60_000);
      expect(small.output).not.toContain('ENOSPC');
    },
    180_000,
  );
});

/** Each key as it was last acknowledged, alone and in the listing; of what was refused nothing. */
async function expectShown(
  url: string,
  acknowledged: ReadonlyMap<string, unknown>,
  refused: ReadonlySet<string>,
): Promise<void> {
  for (const key of new Set([...acknowledged.keys(), ...refused])) {
    const { status, body } = await talk(keyUrl(url, key));
    expect([key, status]).toEqual([key, acknowledged.has(key) ? 200 : 404]);
    if (acknowledged.has(key)) expect(body['value']).toEqual(acknowledged.get(key));
  }
  expect(await entries(url)).toEqual(acknowledged);
}

async function entries(url: string): Promise<ReadonlyMap<string, unknown>> {
  const found = new Map<string, unknown>();
  for (let cursor: unknown = ''; typeof cursor === 'string';) {
    const after = cursor === '' ? '' : `&cursor=${cursor}`;
    const { body } = await talk(`${url}/api/lattice/state?entries=1&limit=7${after}`);
    for (const { key, value } of body['entries'] as readonly { key: string; value: unknown }[])
      found.set(key, value);
    cursor = body['next_cursor'];
  }
  return found;
}

/** Takes all the room there is, and gives a little back. */
function fill(file: string, roomBytes: number): void {
  const descriptor = openSync(file, 'w');
  try {
    for (const size of [65_536, 512]) {
      try {
        for (;;) writeSync(descriptor, Buffer.alloc(size));
      } catch (error) {
        // an error of Node's own comes from another realm than the test
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
      }
    }
    ftruncateSync(descriptor, fstatSync(descriptor).size - roomBytes);
  } finally {
    closeSync(descriptor);
  }
}
