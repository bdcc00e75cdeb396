/** Faults of a target's disks. The evidence is what the engine and the kernel report. */
import { onEach } from '../faults/means/together.ts';
import { evidenceOf, FaultError, FaultUnsupportedError } from '../kernel/fault.ts';
import type { Check, Fault } from '../kernel/fault.ts';
import { say } from '../kernel/messages/message.ts';
import { cutPower, writeUnflushed } from '../backends/power-disk.ts';
import * as disks from '../backends/small-disk.ts';
import type { TargetCluster } from './cluster.ts';
import type { TargetNode } from './node.ts';

type Struck = readonly TargetNode[];

/** Kills all nodes that use a disk, then cuts the disk's power. */
export function powerCut(struck: Struck, cluster: TargetCluster): Fault {
  return onEachDisk(struck, cluster, (disk, users, node) => {
    let isLost = false;
    const killing = cluster.fault({ kind: 'kill', nodes: users.map(({ name }) => name) });
    return {
      name: 'power-loss',
      means: `SIGKILL to ${node}, and the file system shuts down without a flush`,
      strike: async () => {
        const others = (await cluster.usersOf(disk)) - users.length;
        if (others > 0) throw new FaultUnsupportedError(`${others} other containers use the disk of ${node}`);
        // Written before the kill, to detect a flush between the kill and the cut.
        writeUnflushed(disk);
        const { beganAt } = await killing.inject();
        isLost = cutPower(disk);
        return beganAt;
      },
      checks: async () => [
        ...(await killing.evidence()).checks,
        { claim: say('evidence.unflushed', { node }), holds: isLost },
      ],
      mend: () => killing.lift(),
    };
  });
}

export function fillDisk(struck: Struck, cluster: TargetCluster): Fault {
  return onEachDisk(struck, cluster, (disk, _users, node) => {
    let free = Number.NaN;
    const told = (holds: boolean): Check => ({ claim: say('evidence.free-bytes', { node, free }), holds });
    return {
      name: 'disk-full',
      means: `a file fills the disk of ${node}`,
      strike: async () => {
        disks.fillDisk(disk);
        // Read at once: a system that runs out of space may delete files.
        free = disks.freeBytes(disk);
        return Date.now();
      },
      checks: async () => [told(free === 0)],
      mend: async () => {
        disks.emptyDisk(disk);
        return Date.now();
      },
      mended: async () => [told((free = disks.freeBytes(disk)) > 0)],
    };
  });
}

/** Times are ms since the epoch. */
interface Blow {
  readonly name: string;
  readonly means: string;
  readonly strike: () => Promise<number>;
  readonly checks: () => Promise<readonly Check[]>;
  readonly mend: () => Promise<number>;
  /** default: the nodes run */
  readonly mended?: () => Promise<readonly Check[]>;
}

/** Replicas may share a volume. Then a fault of that disk hits all of them. */
function onEachDisk(
  struck: Struck,
  { nodes }: TargetCluster,
  blowOf: (disk: string, users: Struck, names: string) => Blow,
): Fault {
  const shared = Array.from(
    Map.groupBy(struck, ({ disk }) => disk),
    ([disk, users]) => {
      const name = users.map((user) => user.name).join(', ');
      if (disk === null) throw new FaultUnsupportedError(`the target names no disk for ${name}`);
      const spared = nodes.find((node) => node.disk === disk && !users.includes(node));
      if (spared !== undefined) throw new FaultUnsupportedError(`${name} and ${spared.name} share one disk`);
      return { name, fault: faultOf(users, blowOf(disk, users, name)) };
    },
  );
  const names = shared.map(({ name }) => name);
  return onEach(names, shared, ({ fault }) => fault);
}

const NOTHING_COUNTED = { count: 0, bytes: 0 };

function faultOf(nodes: Struck, { name, means, strike, checks, mend, mended }: Blow): Fault {
  let lifted: Promise<number> | null = Promise.resolve(Date.now());
  const lift = (): Promise<number> => (lifted ??= mend());
  return {
    name,
    means,
    plan: () => [`inject: ${means}`],
    inject: async () => {
      const down = nodes.find(({ state }) => state !== 'running');
      if (down !== undefined) throw new FaultError(`${down.name} is ${down.state} already`);
      const beganAt = await strike();
      lifted = null;
      return { beganAt, completeAt: Date.now() };
    },
    evidence: async () => evidenceOf(await checks(), NOTHING_COUNTED),
    lift,
    heal: async () => {
      await lift();
      return evidenceOf(await (mended?.() ?? Promise.all(nodes.map(runsAgain))), NOTHING_COUNTED);
    },
  };
}

async function runsAgain(node: TargetNode): Promise<Check> {
  const { Running, Paused } = (await node.inspect()).State;
  return { claim: say('evidence.runs-again', { node: node.name }), holds: Running && !Paused };
}
