/**
 * Tells which faults this machine supports, in each backend of real nodes, by trying: it loads a rule of each sort in a
 * container, mounts a file system, looks for a library.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { runOnce } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';
import { Disks } from './disks.ts';
import { renderTable } from './nft.ts';
import { FULLY_EQUIPPED } from '../../lattice/cluster/cluster.ts';
import type { Equipment } from '../../lattice/cluster/cluster.ts';
import { whyNot } from '../../lattice/cluster/open.ts';
import { NEXT_IMAGE } from '../../lattice/faults/upgrade.ts';
import { KINDS } from '../../faults/registry.ts';
import type { FaultName, FaultSpec } from '../../faults/registry.ts';

export interface FaultDiagnosis {
  readonly kind: FaultName;
  /** null: it is supported here; else why it is not */
  readonly reason: string | null;
}

export function diagnoseProcesses(): readonly FaultDiagnosis[] {
  return byKind((spec) => whyNot(spec, 'processes', FULLY_EQUIPPED));
}

/** @param runId labels the containers that the diagnosis creates */
export async function diagnoseContainers(
  engine: ContainerRuntimeClient,
  runId: string,
): Promise<readonly FaultDiagnosis[]> {
  const tries = (script: string, capabilities: readonly string[] = []): Promise<string | null> =>
    whyFails(engine, runId, script, capabilities);
  const clocks = await tries('ls /usr/lib/*/faketime/libfaketimeMT.so.1');
  const disks = new Disks(engine, runId);
  await disks.create();
  const equipment: Equipment = {
    ...FULLY_EQUIPPED,
    lacks: { clocks, disks: disks.lack },
    hasImage: (name) => name === NEXT_IMAGE,
  };
  const refused = new Map<FaultName, string | null>();
  for (const [kind, { backends }] of KINDS) {
    const blocks = typeof backends.containers === 'string' ? [] : (backends.containers.tries ?? []);
    for (const block of blocks) {
      const script = `nft -f - <<'END'\n${renderTable('aethel_lab_doctor', block, 60)}END\n`;
      refused.set(kind, refused.get(kind) ?? (await tries(script, ['NET_ADMIN'])));
    }
  }
  return byKind((spec) => refused.get(spec.kind) ?? whyNot(spec, 'containers', equipment));
}

/** A kind counts as supported if one of its variants is. `supports` of the cluster tells about each variant. */
function byKind(reasonOf: (spec: FaultSpec) => string | null): readonly FaultDiagnosis[] {
  return [...KINDS].map(([kind, { trials }]) => {
    const reasons = trials(['node1', 'node2', 'node3']).map(({ spec }) => reasonOf(spec));
    const [first = null] = reasons;
    return { kind, reason: first === null || reasons.includes(null) ? null : first };
  });
}

/** @returns null if the command works in a side container, else the last line of its output */
export async function whyFails(
  engine: ContainerRuntimeClient,
  runId: string,
  script: string,
  capabilities: readonly string[],
): Promise<string | null> {
  const { code, output } = await runOnce(engine, { runId, image: FAULTS_IMAGE, script, capabilities });
  return code === 0 ? null : (output.split('\n').at(-1)?.trim() ?? `it ended with ${code}`);
}
