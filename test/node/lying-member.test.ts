/**
 * A member that lies, among three that do not: real processes, on both lungs. Each test is an attack that once worked,
 * with the volume that it had then.
 */
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { startProcessCluster, type ProcessSite } from '../../chaos/worlds/processes/cluster.ts';
import type { LabNode } from '../../chaos/worlds/lab-node.ts';
import { TRIAL_KEYS } from '../../chaos/worlds/trial-keys.ts';
import { poll } from '../../chaos/kernel/poll.ts';
import { memberKeyOf } from '../../node/lungs/http/member.ts';
import type { Digest } from '../../node/protocol/ids.ts';
import { encodeRequest } from '../../node/protocol/sync/codec.ts';
import type { LieName } from '../../sim/lies/table.ts';
import { damageValue } from '../support/damage-value.ts';
import { testIdentity, testRecord } from '../support/records.ts';
import { SealedMember } from '../support/sealed-member.ts';
import { keyUrl, talk } from '../support/talk.ts';
import { volume } from '../support/volume.ts';

const KEYS = 100;
const entries = Array.from({ length: KEYS }, (_, n) => ({ key: `k/${n}`, value: `the value of ${n}.` }));
const LOG_BYTES_MAX = 1_000_000;
const MEMORY_BYTES_MAX = 400_000_000;
/** Time for a liar with a damaged node. */
const ALONE_MS = volume(2_000, 35_000);
/** Four nodes take 4,200 authors in 12 s of processor time, on two cores that they share with other tests. */
const FLOOD_MS = 60_000;

describe('a member that lies', () => {
  let cluster: ProcessSite;
  let honest: readonly LabNode[];
  let first: LabNode;

  beforeAll(async () => {
    const main = process.env['BUILT_NODE'];
    const runId = `liar-${process.pid}`;
    cluster = await startProcessCluster({ nodes: 3, runId, ...(main !== undefined && { main }) });
    honest = [...cluster.nodes];
    [first] = honest as [LabNode];
    const write = `${first.url}/api/lattice/state?w=3&timeout_ms=5000`;
    await soon(
      'all nodes have the keys',
      async () => (await talk(write, 'POST', { entries })).status === 200,
    );
  }, 90_000);

  afterEach(async () => {
    while (cluster.nodes.length > honest.length) await cluster.shrink();
    for (const node of honest) await node.start();
  });

  afterAll(async () => {
    expect((await cluster.close()).leftovers).toEqual([]);
  });

  // The first test, because former liars stay on the list of members.
  it('and invents members stops writes of a majority only until it is revoked', async () => {
    const write = async (node: LabNode): Promise<number> =>
      (await talk(`${keyUrl(node.url, 'most')}?w=majority&timeout_ms=2000`, 'PUT', { value: 1 })).status;
    await admit('invents-members');
    for (const node of honest)
      await soon('invented members count', async () => (await membersOf(node)).counted > 100);
    expect(await write(first)).toBe(503);
    const liars = await Promise.all(cluster.nodes.slice(honest.length).map(async (node) => peerIdOf(node)));
    for (const { url } of honest)
      expect(
        await talk(`${url}/api/lattice/members`, 'POST', { word: 'revoke', members: liars }),
      ).toMatchObject({
        status: 200,
        body: { admitted: honest.length },
      });
    for (const node of honest) {
      await soon('most of the real members are enough', async () => (await write(node)) < 300);
      expect(await membersOf(node)).toMatchObject({ counted: honest.length });
    }
    await expectUnharmed();
  }, 90_000);

  it('acknowledges no write for members that are silent', async () => {
    const [, ...silent] = honest;
    await admit('acknowledges');
    for (const node of silent) await node.freeze();
    const answer = await talk(`${keyUrl(first.url, 'alone')}?w=all&timeout_ms=2000`, 'PUT', { value: 1 });
    for (const node of silent) await node.thaw();
    expect([503, 504]).toContain(answer.status);
    // The liar may acknowledge for itself.
    expect(answer.body['acks'] ?? 1).toBeLessThanOrEqual(2);
    await expectUnharmed();
  }, 90_000);

  it('and says that it has replaced everything makes nobody drop a value, and is named', async () => {
    await admit('covers');
    for (const node of honest)
      await soon('the lie is reported', async () => (await metric(node, 'aethel_disputed_values_total')) > 0);
    await expectUnharmed();
    await restart(first);
    await expectUnharmed();
  }, 90_000);

  it('and has the root of a damaged node does not heal it', async () => {
    const [, ...others] = honest;
    await admit('echoes');
    for (const node of honest) await node.stop();
    damageValue(
      join(cluster.directory, first.name, 'state/store/data.mdb'),
      'the value of 30.',
      (bytes, at) => void (bytes[at] = 0x20),
    );
    await first.start();
    await soon('the liar says that it has the same root', async () => {
      const { body } = await talk(`${first.url}/api/lattice/p2p/status`);
      const peers = body['peers'] as readonly { readonly merkle_root: string }[];
      return peers.some((peer) => peer.merkle_root === body['merkle_root']);
    });
    // It was healed after 0.7 s, and later after 30.
    const until = Date.now() + ALONE_MS;
    while (Date.now() < until) {
      expect((await talk(keyUrl(first.url, 'k/30'))).status).toBe(503);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    for (const node of others) await node.start();
    await soon('it is healed', async () => (await talk(keyUrl(first.url, 'k/30'))).status === 200);
    await expectUnharmed();
  }, 90_000);

  it('locks no key: neither by 255 invented authors nor by 2,000 siblings', async () => {
    const before = await metric(first, 'process_cpu_seconds_total');
    for (const [lie, name] of [
      ['locks', 'locked'],
      ['crowds', 'crowded'],
    ] as const) {
      const key = `${TRIAL_KEYS}liar/${name}`;
      await admit(lie);
      await soon(`${name} is there`, async () => (await talk(keyUrl(first.url, key))).status === 200);
      for (const [method, body] of [
        ['PUT', { value: 'honest' }],
        ['DELETE', undefined],
      ] as const)
        expect(await talk(keyUrl(first.url, key), method, body)).toMatchObject({ status: 200 });
    }
    await expectUnharmed();
    // It was 54 s.
    expect((await metric(first, 'process_cpu_seconds_total')) - before).toBeLessThan(15);
  }, 90_000);

  it('and signs a thousand records under one number fills neither log nor memory, and stops no start', async () => {
    await admit('equivocates');
    await soon('it is accused', async () => (await first.logs()).includes('equivocation: '));
    await expectUnharmed();
    await restart(first);
    await expectUnharmed();
    const accusations = (await first.logs()).match(
      /equivocation: \S+ signed two records under its sequence \d+/g,
    );
    expect(new Set(accusations).size).toBe(accusations?.length);
  }, 90_000);

  it('and invents 4,200 authors brings back no deleted value, not even after a restart', async () => {
    const gone = keyUrl(first.url, 'gone');
    expect(await talk(`${gone}?w=2`, 'PUT', { value: 1 })).toMatchObject({ status: 201 });
    expect(await talk(`${gone}?w=2`, 'DELETE')).toMatchObject({ status: 200 });
    const all = (await sizeOf(first)) + 4_200;
    const before = await metric(first, 'process_cpu_seconds_total');
    await admit('invents-authors');
    for (const node of honest) await soon('all are there', async () => (await sizeOf(node)) >= all, FLOOD_MS);
    // It takes 3 s. Unlike the time that passes, this does not depend on what else the machine does.
    expect((await metric(first, 'process_cpu_seconds_total')) - before).toBeLessThan(15);
    await restart(first);
    await expectUnharmed();
    for (const node of honest) expect((await talk(keyUrl(node.url, 'gone'))).status).toBe(404);
  }, 180_000);

  it('and stamps its records ahead takes nobody further than a minute, and wins against no later write', async () => {
    const key = Buffer.from(readFileSync(join(cluster.directory, 'cluster.key'), 'latin1'), 'hex');
    const author = testIdentity(98);
    const liar = await SealedMember.meet(first.url, memberKeyOf(key).psk, author);
    const push = async (name: string, aheadMs: number, sequence: number): Promise<void> => {
      const stamp = { wallMs: Date.now() + aheadMs, counter: 0 };
      const records = [testRecord({ author, key: name, value: '"ahead"', sequence, stamp })];
      const root = 'f'.repeat(64) as Digest;
      const message = encodeRequest({ type: 'transfer', root, want: [], wantShort: [], records });
      expect(await liar.send(liar.exchange(message))).toBe(200);
    };
    await push('ahead/70', 70_000, 1);
    await push('ahead/50', 50_000, 2);
    expect((await talk(keyUrl(first.url, 'ahead/70'))).status).toBe(404);
    expect((await talk(keyUrl(first.url, 'ahead/50'))).body['value']).toBe('ahead');
    expect((await talk(keyUrl(first.url, 'ahead/50'), 'PUT', { value: 'later' })).status).toBe(200);
    for (const node of honest)
      await soon(
        'the later write is there',
        async () => (await talk(keyUrl(node.url, 'ahead/50'))).body['value'] === 'later',
      );
    await expectUnharmed();
  }, 90_000);

  /** Resolves when it has begun to lie. */
  async function admit(lie: LieName): Promise<void> {
    const liar = await cluster.grow({ program: 'chaos/liars/node.ts', env: { AETHEL_LIES: lie } });
    await soon(`it tells the lie ${lie}`, async () => (await liar.logs()).includes(`tells the lie ${lie}`));
  }

  /** Nothing is lost, all take writes and agree, and what they keep is bounded. */
  async function expectUnharmed(): Promise<void> {
    for (const node of honest) {
      const key = `after/${node.name}/${Date.now()}`;
      expect((await talk(keyUrl(node.url, key), 'PUT', { value: 1 })).status).toBe(201);
      for (const other of honest)
        await soon('a new write arrives', async () => (await talk(keyUrl(other.url, key))).status === 200);
      const found = await Promise.all(entries.map(async ({ key: name }) => talk(keyUrl(node.url, name))));
      expect(found.map(({ body }) => body['value'])).toEqual(entries.map(({ value }) => value));
      expect(statSync(join(cluster.directory, node.name, 'node.log')).size).toBeLessThan(LOG_BYTES_MAX);
      expect(await metric(node, 'process_resident_memory_bytes')).toBeLessThan(MEMORY_BYTES_MAX);
    }
    await soon('roots are equal', async () => new Set(await Promise.all(honest.map(rootOf))).size === 1);
  }
});

async function restart(node: LabNode): Promise<void> {
  await node.kill();
  await node.start();
}

async function rootOf({ url }: LabNode): Promise<unknown> {
  return (await talk(`${url}/api/lattice/state`)).body['merkle_root'];
}

async function sizeOf({ url }: LabNode): Promise<number> {
  return (await talk(`${url}/api/lattice/state`)).body['state_size'] as number;
}

async function peerIdOf({ url }: LabNode): Promise<unknown> {
  return (await talk(`${url}/api/lattice/p2p/status`)).body['peer_id'];
}

async function membersOf({ url }: LabNode): Promise<{ readonly counted: number }> {
  return (await talk(`${url}/api/lattice/p2p/status`)).body['members'] as { readonly counted: number };
}

async function metric({ url }: LabNode, name: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)`, 'm').exec(text)?.[1] ?? 0);
}

async function soon(what: string, claim: () => Promise<boolean>, budgetMs = 15_000): Promise<void> {
  const held = await poll(async () => ((await claim()) ? true : null), { everyMs: 100, budgetMs });
  if (held === null) throw new Error(`never: ${what}`);
}
