/** Finds out which capabilities containers have on this machine: it tries to load rules and to mount a disk. */
import type { ContainerRuntimeClient } from 'testcontainers';
import type { Capability } from '../../core/cluster.ts';
import type { FaultKind } from '../../core/fault-kind.ts';
import { Disks } from './disks.ts';
import { runOnce } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';
import type { Block } from './nft.ts';
import { renderTable } from './nft.ts';

const PAIRS = [{ peer: '192.0.2.1', port: 9000 }];
const PROXY: Block = {
  kind: 'proxy',
  routes: [{ id: '', port: 9000, listen: 9001, sources: [], condition: {} }],
  gateways: ['192.0.2.1'],
};
/** One rule of each sort that the capabilities load. */
const RULES: readonly (readonly [Capability, Block])[] = [
  ['cut', { kind: 'pairs', how: 'drop', pairs: PAIRS }],
  ['cut', { kind: 'pairs', how: 'reset', pairs: PAIRS }],
  ['loss', { kind: 'loss', pairs: PAIRS, percent: 20 }],
  ...(['delay', 'link'] as const).map((capability) => [capability, PROXY] as const),
  ['dns', { kind: 'dns' }],
];

/**
 * @param runId labels the containers that the diagnosis creates
 * @returns why a kind of fault is unsupported here; null: this machine has what it needs
 */
export async function diagnoseContainers(
  engine: ContainerRuntimeClient,
  runId: string,
): Promise<(kind: Pick<FaultKind, 'needs'>) => string | null> {
  const disks = new Disks(engine, runId);
  await disks.create();
  const lacks = new Map<Capability | undefined, string | null>([
    ['clock', await whyFails(engine, runId, 'ls /usr/lib/*/faketime/libfaketimeMT.so.1', [])],
    ['disk', disks.lack],
  ]);
  for (const [capability, block] of RULES) {
    const script = `nft -f - <<'END'\n${renderTable('aethel_lab_doctor', block, 60)}END\n`;
    lacks.set(capability, lacks.get(capability) ?? (await whyFails(engine, runId, script, ['NET_ADMIN'])));
  }
  return ({ needs }) => lacks.get(needs) ?? null;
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
