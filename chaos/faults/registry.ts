/**
 * All kinds of fault, and a fault as data: a `FaultSpec` is plain JSON that says what happens to whom, so that a
 * schedule can be written down, replayed and shrunk. A new kind is a file in . and a line here.
 */
import { z } from 'zod';
import type { Preparation } from '../core/cluster.ts';
import type { Breaking, Trial } from './kind.ts';
import { clock } from './clock.ts';
import { corrupt } from './corrupt.ts';
import { cpuHog } from './cpu-hog.ts';
import { crash } from './crash.ts';
import { diskFull } from './disk-full.ts';
import { dns } from './dns.ts';
import { freeze } from './freeze.ts';
import { kill, stop } from './kill.ts';
import { latency } from './latency.ts';
import { liar } from '../lattice/faults/liar.ts';
import { loss } from './loss.ts';
import { newKey } from '../lattice/faults/new-key.ts';
import { p2pPortTaken } from '../lattice/faults/p2p-port-taken.ts';
import { partition } from './partition.ts';
import { powerLoss } from './power-loss.ts';
import { restartElsewhere } from './restart-elsewhere.ts';
import { restart } from './restart.ts';
import { scale } from '../lattice/faults/scale.ts';
import { backup, restore, wipe } from './state.ts';
import { upgrade } from '../lattice/faults/upgrade.ts';

const REGISTRY = [
  partition,
  loss,
  latency,
  kill,
  stop,
  crash,
  freeze,
  restart,
  restartElsewhere,
  clock,
  diskFull,
  corrupt,
  powerLoss,
  backup,
  restore,
  wipe,
  dns,
  cpuHog,
  scale,
  upgrade,
  newKey,
  liar,
  p2pPortTaken,
] as const;

type SchemasOf<Kinds extends readonly { readonly schema: unknown }[]> = {
  readonly [I in keyof Kinds]: Kinds[I]['schema'];
};

export const FaultSpec = z.discriminatedUnion(
  'kind',
  REGISTRY.map(({ schema }) => schema) as unknown as SchemasOf<typeof REGISTRY>,
);
export type FaultSpec = z.infer<typeof FaultSpec>;
export type FaultName = FaultSpec['kind'];

/** By name, in the order of the registry. */
export const KINDS: ReadonlyMap<FaultName, Breaking<FaultSpec>> = new Map(
  REGISTRY.map((kind) => [kind.schema.shape.kind.value, kind]),
);

export function kindOf({ kind }: Pick<FaultSpec, 'kind'>): Breaking<FaultSpec> {
  const found = KINDS.get(kind);
  if (found === undefined) throw new RangeError(`there is no fault ${String(kind)}`);
  return found;
}

/** All nodes that the fault names, in its order. */
export function namedBy(spec: FaultSpec): readonly string[] {
  if ('grudges' in spec)
    return [...new Set([...Object.entries(spec.grudges).flat(2), ...(spec.isolated ?? [])])];
  return 'nodes' in spec ? spec.nodes : [];
}

/** Nodes whose own process, disk or clock it affects. A partition affects links only, so no node. */
export function struckBy(spec: FaultSpec, names: readonly string[]): readonly string[] {
  return kindOf(spec).strikes?.(spec, names) ?? namedBy(spec);
}

/** Every variant of every fault that must take effect and heal, for a cluster of at least three nodes. */
export function trialsFor(names: readonly string[]): readonly Trial<FaultSpec>[] {
  return [...KINDS.values()].flatMap((kind) => kind.trials(names));
}

/** The preparation that a cluster needs to support these faults. */
export function preparationFor(specs: readonly FaultSpec[]): Preparation {
  const needs = new Set(specs.map((spec) => kindOf(spec).needs));
  const onDisks = specs.flatMap((spec) => (kindOf(spec).needs === 'disks' ? namedBy(spec).length : []));
  return {
    clocks: needs.has('clocks'),
    ...(onDisks.length > 0 && { disks: { nodesMin: Math.min(...onDisks) } }),
    guests: specs.some((spec) => kindOf(spec).hasGuest === true),
    firstImage: specs.flatMap((spec) => kindOf(spec).firstImage?.(spec) ?? [])[0],
  };
}
