/**
 * Faults that use the node's own commands, as an operator does. `save-backup` runs `aethel backup`, and
 * `restore-backup` later replaces the store with that backup. The built-in `restore` copies files instead, which the
 * node cannot notice.
 */
import { killFault, createFaultPerNode, extendFault, FaultError, StepFault } from 'aethel-chaos/plugin';
import type { EvidenceCheck, FaultKind, NodesSpec } from 'aethel-chaos/plugin';
import { getErrorMessage } from '../util/errors.ts';
import { poll } from '../util/poll.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

type OwnNode = OwnCluster['nodes'][number];

/** The file lies in the state directory. A `wipe` spares files with this prefix. */
const BACKUP_FILE = '.lab-backup.aethel';
const STORE_CHECKSUM = 'cksum <store/data.mdb';
const OTHER_BACKUP = 'Another backup of this node is under way';
const OTHER_BACKUP_WAIT = { everyMs: 250, budgetMs: 10_000 };

export const saveBackup: FaultKind<NodesSpec, OwnCluster> = {
  name: 'save-backup',
  label: 'aethel backup',
  needs: 'runInStateDirectory',
  effect: 'none',
  docs: {
    does: 'Runs `aethel backup` at the node, which goes on serving.',
    proof: 'The command has verified the backup.',
  },
  findUnsupportedReason: whyNotOwn,
  create: (spec, cluster) => createFaultPerNode<OwnNode>(spec.nodes, cluster.nodes, createBackupStep),
};

export const restoreBackup: FaultKind<NodesSpec, OwnCluster> = {
  name: 'restore-backup',
  label: 'old backup restored',
  needs: 'runInStateDirectory',
  effect: 'stopped',
  destroysState: true,
  docs: {
    does: 'As `kill`, and `aethel restore --replace` goes back to the last `save-backup`.',
    proof: 'The command has succeeded, and the checksum of the store has changed.',
  },
  findUnsupportedReason: whyNotOwn,
  create: (spec, cluster) =>
    createFaultPerNode<OwnNode>(spec.nodes, cluster.nodes, (node) =>
      extendFault(killFault.create({ kind: killFault.name, nodes: [node.name] }, cluster), {
        name: 'restore-backup',
        means: 'aethel restore --replace goes back to the last backup',
        applyChange: () => restoreStore(node),
      }),
    ),
};

function createBackupStep(node: OwnNode): StepFault {
  const checks: EvidenceCheck[] = [];
  return new StepFault({
    name: 'save-backup',
    means: `aethel backup at ${node.name}`,
    inject: async () => {
      await saveBackupWhenFree(node);
      checks.push({ claim: `${node.name} has a verified backup`, holds: true });
    },
    checkActive: async () => checks,
    lift: async () => undefined,
    checkHealed: async () => checks,
  });
}

/** A node sends one backup at a time, and the gate's generated requests fetch backups too. */
async function saveBackupWhenFree(node: OwnNode): Promise<void> {
  const trySaving = async (): Promise<true | null> => {
    try {
      await node.runCommand(['backup', getBackupPath(node)]);
      return true;
    } catch (error) {
      if (getErrorMessage(error).includes(OTHER_BACKUP)) return null;
      throw error;
    }
  };
  if ((await poll(trySaving, OTHER_BACKUP_WAIT)) === null)
    throw new FaultError(`${node.name}: ${OTHER_BACKUP}`);
}

async function restoreStore(node: OwnNode): Promise<readonly EvidenceCheck[]> {
  const before = await node.runInStateDirectory(STORE_CHECKSUM);
  await node.runCommand(['restore', getBackupPath(node), '--replace']);
  const after = await node.runInStateDirectory(STORE_CHECKSUM);
  return [{ claim: `${node.name}: checksum of its store ${before} → ${after}`, holds: before !== after }];
}

function getBackupPath(node: OwnNode): string {
  return `${node.stateDirectory}/${BACKUP_FILE}`;
}
