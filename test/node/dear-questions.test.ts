/**
 * A member asks for everything, again and again, and does not read the answers. A question has 40 bytes and asks for
 * 10,000 records. Real processes; `askInVain` costs the attacker next to nothing.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { poll } from '../../chaos/kernel/poll.ts';
import { startProcessCluster, type ProcessSite } from '../../chaos/worlds/processes/cluster.ts';
import { memberKeyOf } from '../../node/lungs/http/member.ts';
import type { Digest } from '../../node/protocol/ids.ts';
import { VersionVector } from '../../node/protocol/state/version-vector.ts';
import { encodeRequest } from '../../node/protocol/sync/codec.ts';
import { testIdentity } from '../support/records.ts';
import { SealedMember } from '../support/sealed-member.ts';
import { talk } from '../support/talk.ts';
import { volume } from '../support/volume.ts';

const RECORDS = 10_000;
const AT_ONCE = 16;
const ATTACK_MS = volume(4_000, 15_000);
/** Processor time. It is 61 ms on a quiet machine and was 202; on a busy one caches are cold. */
const STALL_MS_MAX = 150;

const QUESTION = encodeRequest({
  type: 'delta',
  root: 'f'.repeat(64) as Digest,
  vector: new VersionVector(),
  after: null,
  bytesMax: 3_670_016,
  records: [],
});

describe('a member that asks for everything without end', () => {
  let cluster: ProcessSite;

  beforeAll(async () => {
    const main = fileURLToPath(new URL('../support/metered-node.ts', import.meta.url));
    cluster = await startProcessCluster({ nodes: 3, runId: `dear-${process.pid}`, main });
  }, 90_000);

  afterAll(async () => {
    expect((await cluster.close()).leftovers).toEqual([]);
  });

  it('gets few answers, and the node stays a member on P2P that is ready', async () => {
    const [victim] = cluster.nodes;
    if (victim === undefined) throw new Error('no nodes');
    for (let from = 0; from < RECORDS; from += 500) {
      const entries = Array.from({ length: 500 }, (_, n) => ({
        key: `k/${from + n}`,
        value: 'v'.repeat(100),
      }));
      expect((await talk(`${victim.url}/api/lattice/state`, 'POST', { entries })).status).toBe(200);
    }
    // The attack must be the only disturbance, so no node may still be linking or catching up.
    await soon('all are linked, and have all records', async () =>
      (await Promise.all(cluster.nodes.map(({ url }) => isSettled(url)))).every(Boolean),
    );
    const key = Buffer.from(readFileSync(join(cluster.directory, 'cluster.key'), 'latin1'), 'hex');
    const liar = await SealedMember.meet(victim.url, memberKeyOf(key).psk, testIdentity(99));
    const calm = (await victim.logs()).length;

    const until = Date.now() + ATTACK_MS;
    let asked = 0;
    const attack = Array.from({ length: AT_ONCE }, async (_, n) => {
      const when = n % 2 === 0 ? 'begun' : 'before';
      for (; Date.now() < until; asked += 1) await liar.askInVain(liar.exchange(QUESTION), when);
    });
    const seen = new Set<string>();
    while (Date.now() < until) {
      seen.add(await stateOf(cluster.nodes).catch(String));
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    await Promise.all(attack);

    expect(asked).toBeGreaterThan(AT_ONCE);
    const logs = seen.size > 1 ? await Promise.all(cluster.nodes.map((node) => node.logs())) : [];
    const why = logs.map((log) => log.split('\n').filter((line) => /P2P|STALL/.test(line)));
    expect({ seen: [...seen], why }).toEqual({ seen: ['200 P2P P2P P2P'], why: [] });
    expect(await reached(victim.url)).toBe(2);
    const stalls = [...(await victim.logs()).slice(calm).matchAll(/\[STALL\] (\d+) ms/g)].map(([, ms]) =>
      Number(ms),
    );
    expect(Math.max(0, ...stalls)).toBeLessThan(STALL_MS_MAX);
  }, 90_000);
});

/** Whether the first one is ready, and the mode of each. */
async function stateOf(nodes: ProcessSite['nodes']): Promise<string> {
  const ready = await Promise.all(nodes.slice(0, 1).map(({ url }) => talk(`${url}/ready`)));
  const told = await Promise.all(nodes.map(({ url }) => talk(`${url}/api/lattice/p2p/status`)));
  return [...ready.map(({ status }) => status), ...told.map(({ body }) => body['sync_mode'])].join(' ');
}

async function isSettled(url: string): Promise<boolean> {
  const { body } = await talk(`${url}/api/lattice/p2p/status`);
  return body['sync_mode'] === 'P2P' && body['state_size'] === RECORDS && (await reached(url)) === 2;
}

/** Members that it reaches over P2P. */
async function reached(url: string): Promise<number> {
  const { body } = await talk(`${url}/api/lattice/p2p/status`);
  const peers = body['peers'] as readonly { readonly p2p: { readonly state: string } }[];
  return peers.filter(({ p2p }) => p2p.state === 'alive').length;
}

async function soon(what: string, claim: () => Promise<boolean>): Promise<void> {
  const held = await poll(async () => ((await claim()) ? true : null), { everyMs: 100, budgetMs: 30_000 });
  if (held === null) throw new Error(`never: ${what}`);
}
