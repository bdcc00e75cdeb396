/**
 * Defines three faults that act on a node's whole stored state. `wipe` deletes the state, `backup` copies it, and
 * `restore` replaces it with the last copy. Each fault proves its effect by comparing checksums of the state before the
 * change, after the change and in the backup.
 */
import type { ClusterNode, StateChange, StateChecksums } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { waitForAll } from '../core/util/promises.ts';
import { freeze } from './freeze.ts';
import { kill } from './kill.ts';
import { requireCapability } from './parts/required-capability.ts';
import { extendFault } from './parts/fault-extension.ts';

/** The properties in which the three faults differ. */
interface StateFaultDefinition {
  /** The name of the fault in reports. */
  readonly label: string;
  /** The fault that keeps the node from running while its state is changed: `kill` or `freeze`. */
  readonly baseKind: FaultKind<NodesSpec>;
  /** Describes what happens to the state, for reports and for the reference documentation. */
  readonly description: string;
  /** Describes the condition that `isProven` checks, for the reference documentation. */
  readonly proof: string;
  /** Returns whether the checksums show that the fault took effect. An empty checksum means that there is no data. */
  readonly isProven: (checksums: StateChecksums) => boolean;
}

export const wipe = createStateFaultKind('wipe', {
  label: 'state destroyed',
  baseKind: kill,
  description: 'all state is deleted',
  proof: 'The node had state before the fault, and has none afterwards.',
  isProven: (checksums) => checksums.before !== '' && checksums.after === '',
});

export const backup = createStateFaultKind('backup', {
  label: 'backup',
  baseKind: freeze,
  description: 'the state is copied',
  proof: 'The state did not change while it was copied.',
  isProven: (checksums) => checksums.before !== '' && checksums.before === checksums.backup,
});

export const restore = createStateFaultKind('restore', {
  label: 'old state restored',
  baseKind: kill,
  description: 'the last backup replaces the state',
  proof: 'The state equals the backup, and was different before.',
  isProven: (checksums) => checksums.before !== checksums.after && checksums.after === checksums.backup,
});

function createStateFaultKind(name: StateChange, definition: StateFaultDefinition): FaultKind<NodesSpec> {
  const { label, baseKind, description, proof, isProven } = definition;

  const changeStateAndCheck = async (node: ClusterNode): Promise<EvidenceCheck> => {
    // `changeState` is an optional method. `requireCapability` throws if the node lacks it.
    const checksums = await requireCapability(node.changeState?.(name));
    const beforeText = formatChecksum(checksums.before);
    const afterText = formatChecksum(checksums.after);
    const backupText = formatChecksum(checksums.backup);
    return {
      // The lab shows `claim` in its report, and `holds` states whether the claim is true.
      claim: `${node.name}: checksum of its state ${beforeText} → ${afterText}; checksum of its backup ${backupText}`,
      holds: isProven(checksums),
    };
  };

  return {
    name,
    label,
    // The capability that the nodes must have for this fault.
    needs: 'changeState',
    effect: baseKind === kill ? 'stopped' : 'frozen',
    // `wipe` and `restore` build on `kill` and discard the node's current state, whereas `backup` only reads it.
    destroysState: baseKind === kill,
    docs: { does: `Works like \`${baseKind.name}\`, and in addition ${description}.`, proof },
    createExamples: (layout) => ({ 'one node': { nodes: [layout.nodes[0]] } }),
    findUnsupportedReason: (spec, cluster) => {
      if (name === 'wipe') return null;
      // `backup` freezes the node, and `restore` needs an earlier backup, so both depend on support for `freeze`.
      return freeze.findUnsupportedReason?.(spec, cluster) ?? null;
    },
    create: (spec, cluster) => {
      const affectedNodes = cluster.nodes.filter((node) => spec.nodes.includes(node.name));
      return extendFault(baseKind.create(spec, cluster), {
        name,
        // Reports show this text to explain how the fault is produced.
        means: description,
        applyChange: () => waitForAll(affectedNodes.map(changeStateAndCheck)),
      });
    },
  };
}

function formatChecksum(checksum: string): string {
  return checksum === '' ? '–' : checksum;
}
