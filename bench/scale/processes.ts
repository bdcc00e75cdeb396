/**
 * Bundled nodes on loopback. All connect from 127.0.0.1, so a cut tells them apart by their group id: nftables drops
 * what a socket of one side sends to a port of the other side, and from then on the answers on that connection too.
 * That needs root.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { BackendUnavailableError } from '../../chaos/core/cluster.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { LatticeClient } from '../../gate/cluster/client.ts';
import { buildNode } from '../build.ts';
import { reservePorts, spawnNode, urlOf, type Ports } from '../nodes.ts';
import { cpuMsOf } from '../proc.ts';
import { stopProcess } from '../sandbox.ts';
import { CLIENT_OPTIONS, type Fleet, type FleetNode, type FleetOptions } from './fleet.ts';

/** Group ids that no account of Debian has. */
const GROUPS = { minority: 64_901, majority: 64_902 };
const TABLE = `inet aethel_scale_${process.pid}`;

export async function startProcesses({ nodes: count, minority, env, sandbox }: FleetOptions): Promise<Fleet> {
  if (spawnSync('nft', ['list', 'tables']).status !== 0)
    throw new BackendUnavailableError(
      'processes cannot be cut apart here',
      'install nftables and run this as root, or use --cluster containers',
    );
  const build = await buildNode(sandbox);
  const allPorts = await reservePorts(count);
  const children = new Map<Ports, ChildProcess>();
  const lifts: (() => Promise<number>)[] = [];
  const nodes = allPorts.map((ports, i): FleetNode => {
    const gid = i < minority ? GROUPS.minority : GROUPS.majority;
    const directory = sandbox.newDirectory('node');
    return {
      client: new LatticeClient(() => urlOf(ports), null, CLIENT_OPTIONS),
      start: async () => {
        // As the containers' DNS name does, the list names only nodes that were started.
        const seeds = allPorts.slice(0, Math.max(2, i, children.size)).filter((other) => other !== ports);
        const child = spawnNode(build, { ports, seeds, directory, env, gid }, sandbox);
        await once(child, 'spawn');
        children.set(ports, child);
      },
      kill: async () => {
        const child = children.get(ports);
        if (child !== undefined) await stopProcess(child, 'SIGKILL');
      },
      cpuMs: async () => cpuMsOf(children.get(ports)?.pid),
      procStatus: async () => readFileSync(`/proc/${children.get(ports)?.pid}/status`, 'utf8'),
    };
  });
  return {
    nodes,
    cut: async () => {
      const lift = await dropBetween(allPorts.slice(0, minority), allPorts.slice(minority));
      lifts.push(lift);
      return lift;
    },
    close: async () => {
      await Promise.all(lifts.map((lift) => lift()));
    },
  };
}

/** The table belongs to an `nft` that reads our pipe, so the kernel removes it even if this process is killed. */
async function dropBetween(
  minority: readonly Ports[],
  majority: readonly Ports[],
): Promise<() => Promise<number>> {
  const remember = (gid: number, side: readonly Ports[]): string => {
    const list = side.flatMap(({ http, p2p }) => [http, p2p]).join(', ');
    return `oif lo meta skgid ${gid} tcp dport { ${list} } add @crossing { tcp sport . tcp dport } counter drop;`;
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
