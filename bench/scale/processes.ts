/**
 * Bundled nodes on loopback. All connect from 127.0.0.1, so a cut tells them apart by their group id: nftables drops
 * what a socket of one side sends to a port of the other side, and from then on the answers on that connection too.
 * That needs root.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BackendUnavailableError } from '../../chaos/kernel/cluster.ts';
import { poll } from '../../chaos/kernel/poll.ts';
import { LatticeClient } from '../../chaos/backends/client.ts';
import { bundleNode, endNodes, findPlaces, startBundledNode, warmUp, type Place } from '../bundled-nodes.ts';
import { cpuMsOf } from '../proc.ts';
import { CLIENT_OPTIONS, type Fleet, type FleetNode, type FleetOptions } from './fleet.ts';

/** Group ids that no account of Debian has. */
const GROUPS = { minority: 64_901, majority: 64_902 };
const TABLE = `inet aethel_scale_${process.pid}`;

export async function startProcesses({ nodes: count, minority, env, signal }: FleetOptions): Promise<Fleet> {
  if (spawnSync('nft', ['list', 'tables']).status !== 0)
    throw new BackendUnavailableError(
      'processes cannot be cut apart here',
      'install nftables and run this as root, or use --cluster containers',
    );
  bundleNode();
  const places = await findPlaces(count);
  const directory = mkdtempSync(join(tmpdir(), 'aethel-scale-'));
  const children = new Map<Place, ChildProcess>();
  const lifts: (() => Promise<number>)[] = [];
  const nodes = places.map((place, i): FleetNode => {
    const gid = i < minority ? GROUPS.minority : GROUPS.majority;
    return {
      client: new LatticeClient(() => `http://127.0.0.1:${place.http}`, null, CLIENT_OPTIONS),
      start: async () => {
        // As the containers' DNS name does, the list names only nodes that were started.
        const others = places.slice(0, Math.max(2, i, children.size)).filter((other) => other !== place);
        const child = startBundledNode(place, others, join(directory, `${i}`), env, { gid });
        await once(child, 'spawn');
        children.set(place, child);
      },
      kill: () => endNodes([children.get(place) ?? []].flat(), 'SIGKILL'),
      cpuMs: async () => cpuMsOf(children.get(place)?.pid),
      procStatus: async () => readFileSync(`/proc/${children.get(place)?.pid}/status`, 'utf8'),
    };
  });
  await warmUp(directory, signal).catch((error: unknown) => {
    rmSync(directory, { recursive: true, force: true });
    throw error;
  });
  return {
    nodes,
    cut: async () => {
      const lift = await dropBetween(places.slice(0, minority), places.slice(minority));
      lifts.push(lift);
      return lift;
    },
    close: async () => {
      await endNodes([...children.values()], 'SIGKILL');
      await Promise.all(lifts.map((lift) => lift()));
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

/** The table belongs to an `nft` that reads our pipe, so the kernel removes it even if this process is killed. */
async function dropBetween(
  minority: readonly Place[],
  majority: readonly Place[],
): Promise<() => Promise<number>> {
  const remember = (gid: number, places: readonly Place[]): string => {
    const ports = places.flatMap(({ http, p2p }) => [http, p2p]).join(', ');
    return `oif lo meta skgid ${gid} tcp dport { ${ports} } add @crossing { tcp sport . tcp dport } counter drop;`;
  };
  const rules = [
    remember(GROUPS.minority, majority),
    remember(GROUPS.majority, minority),
    'oif lo tcp dport . tcp sport @crossing counter drop;',
  ];
  const set = 'set crossing { type inet_service . inet_service; flags dynamic; size 65535; };';
  const chain = `chain out { type filter hook output priority 0; ${rules.join(' ')} };`;
  const nft = spawn('nft', ['--interactive'], { stdio: ['pipe', 'ignore', 'inherit'] });
  const ended = once(nft, 'exit');
  nft.stdin.write(`table ${TABLE} { flags owner; ${set} ${chain} }\n`);
  const listed = (): string => spawnSync('nft', [`list table ${TABLE}`], { encoding: 'utf8' }).stdout;
  const lift = async (): Promise<number> => {
    const counters = Array.from(listed().matchAll(/packets (\d+)/g), ([, packets]) => Number(packets));
    nft.stdin.end();
    await ended;
    return counters.reduce((sum, packets) => sum + packets, 0);
  };
  if (await poll(async () => listed().includes('drop') || null, { everyMs: 100, budgetMs: 10_000 }))
    return lift;
  await lift();
  throw new Error('nftables did not take the rules');
}
