/**
 * Faults of a node's whole state. `wipe` destroys it, `backup` copies it, and `restore` goes back to the last copy.
 * The evidence compares checksums of the state before and after.
 */
import type { ClusterNode, StateChange, StateChecksums } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { allOrFirstError } from '../core/util/settle.ts';
import { freeze } from './freeze.ts';
import { kill } from './kill.ts';
import { offered } from './parts/offered.ts';
import { extendFault } from './parts/on-top.ts';

interface Change {
  readonly label: string;
  readonly base: FaultKind<NodesSpec>;
  readonly means: string;
  readonly proof: string;
  readonly holds: (sums: StateChecksums) => boolean;
}

export const wipe = changing('wipe', {
  label: 'state destroyed',
  base: kill,
  means: 'all state is deleted',
  proof: 'The node had state, and has none.',
  holds: ({ before, after }) => before !== '' && after === '',
});

export const backup = changing('backup', {
  label: 'backup',
  base: freeze,
  means: 'the state is copied',
  proof: 'The state did not change while it was copied.',
  holds: (sums) => sums.before !== '' && sums.before === sums.backup,
});

export const restore = changing('restore', {
  label: 'old state restored',
  base: kill,
  means: 'the last backup replaces the state',
  proof: 'The state equals the backup, and was different before.',
  holds: (sums) => sums.before !== sums.after && sums.after === sums.backup,
});

function changing(name: StateChange, { label, base, means, proof, holds }: Change): FaultKind<NodesSpec> {
  const check = async (node: ClusterNode): Promise<EvidenceCheck> => {
    const sums = await offered(node.changeState?.(name));
    const [before, after, saved] = [sums.before, sums.after, sums.backup].map((sum) => sum || '–');
    return {
      claim: `${node.name}: checksum of its state ${before} → ${after}; of its backup ${saved}`,
      holds: holds(sums),
    };
  };
  return {
    name,
    label,
    needs: 'changeState',
    effect: base === kill ? 'stopped' : 'frozen',
    destroysState: base === kill,
    docs: { does: `As \`${base.name}\`, and ${means}.`, proof },
    createExamples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
    // A backup freezes the node, and there is no restore without a backup.
    findUnsupportedReason: (spec, cluster) =>
      name === 'wipe' ? null : (freeze.findUnsupportedReason?.(spec, cluster) ?? null),
    create: (spec, cluster) => {
      const affected = cluster.nodes.filter((node) => spec.nodes.includes(node.name));
      return extendFault(base.create(spec, cluster), {
        name,
        means,
        change: () => allOrFirstError(affected.map(check)),
      });
    },
  };
}
