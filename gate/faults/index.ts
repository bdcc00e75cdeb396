/** The kinds of fault of the lattice: the built-in ones, and its own. */
import { BUILT_IN_FAULTS, findFaultsNeeding, getNamedNodes } from 'aethel-chaos/plugin';
import type { FaultKind, FaultSpec } from 'aethel-chaos/plugin';
import type { LatticePreparation } from '../cluster/cluster.ts';
import { getAffectedLungs } from '../cluster/lungs.ts';
import { restoreBackup, saveBackup } from './backup-commands.ts';
import { failpoint } from './failpoint.ts';
import { liar } from './liar.ts';
import { newKey } from './new-key.ts';
import { p2pPortTaken } from './p2p-port-taken.ts';
import { extraMember, revocation } from './revocation.ts';
import { scale } from './scale.ts';
import { upgrade } from './upgrade.ts';

/** Reports name a cut by its lungs. */
export const CUT_LABELS = { p2p: 'P2P cut', http: 'HTTP cut', both: 'both lungs cut' } as const;

export const LATTICE_FAULTS: readonly FaultKind[] = [
  ...BUILT_IN_FAULTS.map((kind) =>
    kind.name === 'partition'
      ? { ...kind, label: (spec: FaultSpec) => CUT_LABELS[getAffectedLungs(spec)] }
      : kind,
  ),
  scale,
  upgrade,
  newKey,
  liar,
  extraMember,
  revocation,
  p2pPortTaken,
  failpoint,
  saveBackup,
  restoreBackup,
];

/** What the lattice needs before its nodes start, to support these faults. */
export function latticePreparationFor(specs: readonly FaultSpec[]): LatticePreparation {
  const origins = specs.map((spec) => (spec.kind === upgrade.name ? spec['from'] : undefined));
  const diskFaults = findFaultsNeeding('disk', LATTICE_FAULTS, specs);
  const minAffectedNodes = Math.min(...diskFaults.map((spec) => getNamedNodes(spec).length));
  return {
    needsClocks: findFaultsNeeding('clock', LATTICE_FAULTS, specs).length > 0,
    ...(diskFaults.length > 0 && { disks: { minAffectedNodes } }),
    needsGuests: specs.some(({ kind }) => kind === liar.name),
    needsFailpoints: specs.some(({ kind }) => kind === failpoint.name),
    firstImage: origins.find((from) => typeof from === 'string'),
  };
}
