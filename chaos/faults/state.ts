/**
 * Faults of a node's whole state. `wipe` destroys it, `backup` copies it, and `restore` goes back to the last copy.
 * The evidence compares checksums of the state before and after.
 */
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import type { DiskImage } from '../../sim/disk.ts';
import type { Host } from '../../sim/host.ts';
import type { Check } from '../core/fault.ts';
import type { Breaking, MakeBase } from './kind.ts';
import type { StatefulNode } from './parts/disks.ts';
import { onTopOf } from './parts/on-top.ts';
import { allOrFirstError } from '../core/util/settle.ts';
import { nodes } from './schema.ts';

/** Checksums of a node's state and of its backup; '' if there is none. */
interface Sums {
  readonly before: string;
  readonly after: string;
  readonly backup: string;
}

interface Change {
  readonly base: 'kill' | 'freeze';
  readonly means: string;
  readonly proof: string;
  /** runs in the state directory */
  readonly script: string;
  readonly simulate: (host: Host) => void;
  readonly holds: (sums: Sums) => boolean;
}

/** Only POSIX tools, since processes may run on macOS. The lab's own files in the directory begin with `.lab-`. */
const FUNCTIONS = `set -o pipefail
files() { find . -mindepth 1 ! -name '.lab-*' "$@"; }
sum() { sums=$(files -type f -exec cksum {} + | sort); [ -z "$sums" ] || echo "$sums" | cksum | cut -d ' ' -f 1; }`;

/** A later power loss must not undo the change. */
const FLUSH = 'find . \\( -type f -o -type d \\) -exec sync {} +';

const BACKUPS = new WeakMap<Host, DiskImage>();

export const wipe = changing('wipe', {
  base: 'kill',
  means: 'all state is deleted',
  proof: 'The node had state, and has none.',
  script: 'files -delete',
  simulate: (host) => host.restore({ records: new Map(), meta: null }),
  holds: ({ before, after }) => before !== '' && after === '',
});

export const backup = changing('backup', {
  base: 'freeze',
  means: 'the state is copied',
  proof: 'The state did not change while it was copied.',
  script: `tar -cf - --numeric-owner --exclude '.lab-*' . >.lab-backup; sum >.lab-sum`,
  simulate: (host) => void BACKUPS.set(host, host.backup()),
  holds: (sums) => sums.before !== '' && sums.before === sums.backup,
});

export const restore = changing('restore', {
  base: 'kill',
  means: 'the last backup replaces the state',
  proof: 'The state equals the backup, and was different before.',
  script: 'if [ -f .lab-backup ]; then files -delete; tar -xpf .lab-backup; fi',
  simulate: (host) => host.restore(BACKUPS.get(host) ?? host.backup()),
  holds: (sums) => sums.before !== sums.after && sums.after === sums.backup,
});

function changing<Kind extends 'wipe' | 'backup' | 'restore'>(kind: Kind, change: Change) {
  type Spec = { readonly kind: Kind; readonly nodes: readonly string[] };
  const { base, means, proof, holds } = change;
  const way = <Node extends { readonly name: string }>(by: string, apply: (node: Node) => Promise<Sums>) => ({
    by,
    make: (spec: Spec, site: { readonly nodes: readonly Node[] }, makeBase: MakeBase) => {
      const check = async (node: Node): Promise<Check> => {
        const sums = await apply(node);
        const told = { before: sums.before || '–', after: sums.after || '–', backup: sums.backup || '–' };
        return {
          claim: `${node.name}: checksum of its state ${told.before} → ${told.after}; of its backup ${told.backup}`,
          holds: holds(sums),
        };
      };
      const struck = site.nodes.filter(({ name }) => spec.nodes.includes(name));
      const addition = { name: kind, means, change: () => allOrFirstError(struck.map(check)) };
      return onTopOf(makeBase({ kind: base, nodes: spec.nodes }), addition);
    },
  });
  const real = way(`As \`${base}\`, and ${means}.`, (node: StatefulNode) => byScript(node, change));
  const breaking: Breaking<Spec> = {
    effect: base === 'kill' ? 'stopped' : 'frozen',
    ...(base === 'kill' && { destroysState: true }),
    proof,
    trials: ([first = '']) => [{ name: `state: ${kind}`, spec: { kind, nodes: [first] } }],
    backends: {
      containers: { ...real, anyProject: true },
      processes: { ...real, by: 'The same.' },
      simulated: way('in virtual time', async ({ host }: SimulatedNode) => simulated(host, change)),
    },
  };
  return { ...breaking, schema: z.strictObject({ kind: z.literal(kind), nodes }) };
}

type SimulatedNode = { readonly name: string; readonly host: Host };

async function byScript(node: StatefulNode, { script }: Change): Promise<Sums> {
  const print = 'echo "$before,$(sum),$(cat .lab-sum 2>/dev/null)"';
  const output = await node.onState([FUNCTIONS, 'before=$(sum)', script, FLUSH, print].join('\n'));
  const [before = '', after = '', saved = ''] = (output.split('\n').at(-1) ?? '').split(',');
  return { before, after, backup: saved };
}

function simulated(host: Host, { simulate }: Change): Sums {
  const before = sumOf(host.backup());
  simulate(host);
  return { before, after: sumOf(host.backup()), backup: sumOf(BACKUPS.get(host)) };
}

function sumOf(platter: DiskImage | undefined): string {
  const ids = Array.from(platter?.records.values() ?? [], ({ id }) => id).toSorted();
  return ids.length === 0 ? '' : String(crc32(ids.join()));
}
