/**
 * A kind of fault, written once against the capabilities of a cluster. A target lists its kinds. Scenario verbs,
 * validation, the preparation of the cluster, the doctor and docs/reference/faults.md all come from that list.
 */
import { z } from 'zod';
import type { Capability, Cluster } from './cluster.ts';
import { isNetworkCapability } from './cluster.ts';
import { FaultEffect, FaultSpec, getNamedNodes, nodes } from './fault-spec.ts';
import type { Fault } from './fault.ts';
import { FaultUnsupportedError } from './fault.ts';
import type { Layout } from './scenario/scenario.ts';
import type { Verb } from './scenario/verb.ts';
import type { ExploreVariant, SweepVariant } from './search/variants.ts';

/** Only `name` and `create` are required. */
export interface FaultKind<Spec extends FaultSpec = FaultSpec, C extends Cluster = Cluster> {
  /** the `kind` of its specs, and its verb in a scenario: 1 to 40 of a-z, 0-9 and - */
  readonly name: string;
  /** Changes nothing yet. It gets only specs that are valid and supported. */
  create(spec: Spec, cluster: C): Fault;
  /** the fields of a spec beside `kind`, nothing but JSON. Default: `nodes` alone */
  readonly fields?: z.ZodRawShape;
  /** it is unsupported on a cluster without this capability */
  readonly needs?: Capability;
  /** @returns any other reason why the cluster does not support this spec; null: it does */
  findUnsupportedReason?(spec: Spec, cluster: C): string | null;
  /** default: `blurred` */
  readonly effect?: FaultEffect;
  /** the nodes that it affects may lose data that they had flushed */
  readonly destroysState?: boolean;
  /** The nodes whose own process, disk or clock it affects. Default: `nodes` of the spec. */
  listAffectedNodes?(spec: Spec, names: readonly string[]): readonly string[];
  /** what proofs and timelines call it. Default: its name */
  readonly label?: string | ((spec: FaultSpec) => string);
  /** it is over at once, so a step's `for` does not apply */
  readonly isInstant?: boolean;
  /** Its verbs in a scenario. Default: one, with its name and its fields. */
  readonly verbs?: Readonly<Record<string, Verb>>;
  /** What `explore` and the scenario `random` draw, by names that no other kind uses. Default: they leave it out. */
  readonly exploreVariants?: Readonly<Record<string, ExploreVariant>>;
  /** What `sweep` tries, by names that no other kind uses. Default: it leaves the kind out. */
  readonly sweepVariants?: Readonly<Record<string, SweepVariant>>;
  /** for the reference, as sentences: what it does, and what proves that it took effect */
  readonly docs?: { readonly does: string; readonly proof: string };
  /** Every variant that must take effect and heal on at least three nodes, by name, without `kind`. */
  createExamples?(layout: Pick<Layout, 'nodes' | 'ports'>): Readonly<Record<string, object>>;
}

/** The kinds of a target on one of its clusters: all that the nemesis needs. */
export interface Injector {
  /** @returns null if the spec is valid and the cluster supports it on this machine, else why not */
  readonly findUnsupportedReason: (spec: FaultSpec) => string | null;
  /** Nothing happens before `inject`. @throws FaultUnsupportedError if the cluster does not support the spec */
  createFault(spec: FaultSpec): Fault;
  describe(spec: FaultSpec): FaultFacts;
}

/** What the history records of a fault, so that checkers and reports need no list of kinds. */
export interface FaultFacts {
  readonly spec: FaultSpec;
  readonly label: string;
  readonly effect: FaultEffect;
  readonly destroysState: boolean;
  /** the nodes whose process, disk or clock it affects; empty for a partition, which affects only links */
  readonly nodes: readonly string[];
}

export function createInjector(kinds: readonly FaultKind[], cluster: Cluster): Injector {
  const names = (): readonly string[] => cluster.nodes.map(({ name }) => name);
  const findUnsupportedReason = (given: FaultSpec): string | null => {
    const spec = validate(kinds, given);
    if (typeof spec === 'string') return spec;
    const missing = getNamedNodes(spec).filter((name) => !names().includes(name));
    if (missing.length > 0) return `there is no ${missing.join(', ')}; the nodes are ${names().join(', ')}`;
    const role = spec.ports?.find((one) => !cluster.portRoles.includes(one));
    if (role !== undefined) return `there is no port ${role}; the ports are ${cluster.portRoles.join(', ')}`;
    const kind = kindOf(kinds, spec);
    return (
      (kind.needs && explainMissingCapability(kind.needs, spec, cluster)) ??
      kind.findUnsupportedReason?.(spec, cluster) ??
      null
    );
  };
  return {
    findUnsupportedReason,
    createFault: (spec) => {
      const reason = findUnsupportedReason(spec);
      if (reason !== null) throw new FaultUnsupportedError(`${spec.kind} is not supported here: ${reason}`);
      return kindOf(kinds, spec).create(parseSpec(kinds, spec), cluster);
    },
    describe: (spec) => factsOf(kinds, parseSpec(kinds, spec), names()),
  };
}

/** @param names of all nodes. @throws RangeError if there is no such kind */
export function factsOf(kinds: readonly FaultKind[], spec: FaultSpec, names: readonly string[]): FaultFacts {
  const kind = kindOf(kinds, spec);
  const { label = kind.name, effect = 'blurred', destroysState = false } = kind;
  const affected = kind.listAffectedNodes?.(spec, names) ?? spec.nodes ?? [];
  return {
    spec,
    label: typeof label === 'string' ? label : label(spec),
    effect,
    destroysState,
    nodes: affected,
  };
}

/** @returns the spec with its defaults. @throws TypeError with what is wrong */
export function parseSpec(kinds: readonly FaultKind[], given: unknown): FaultSpec {
  const spec = validate(kinds, given);
  if (typeof spec === 'string') throw new TypeError(spec);
  return spec;
}

export function fieldsOf(kind: FaultKind): z.ZodRawShape {
  return kind.fields ?? { nodes };
}

/** Returns the faults whose kind needs this capability. */
export function findFaultsNeeding(
  capability: Capability,
  kinds: readonly FaultKind[],
  specs: readonly FaultSpec[],
): readonly FaultSpec[] {
  return specs.filter(({ kind }) => kinds.findLast(({ name }) => name === kind)?.needs === capability);
}

/** The examples of all kinds, by a name such as `restart: killed`. */
export function examplesOf(
  kinds: readonly FaultKind[],
  layout: Pick<Layout, 'nodes' | 'ports'>,
): readonly { readonly name: string; readonly spec: FaultSpec }[] {
  return kinds.flatMap((kind) =>
    Object.entries(kind.createExamples?.(layout) ?? {}).map(([variant, fields]) => ({
      name: `${kind.name}: ${variant}`,
      spec: parseSpec(kinds, { kind: kind.name, ...fields }),
    })),
  );
}

/** Of two kinds with the same name, the later one counts. */
function kindOf(kinds: readonly FaultKind[], spec: FaultSpec): FaultKind {
  const found = kinds.findLast(({ name }) => name === spec.kind);
  if (found === undefined) throw new RangeError(`there is no fault ${spec.kind}`);
  return found;
}

/** @returns the spec with its defaults, or what is wrong with it */
function validate(kinds: readonly FaultKind[], given: unknown): FaultSpec | string {
  const general = FaultSpec.safeParse(given);
  if (!general.success) return z.prettifyError(general.error);
  const { kind, ...fields } = general.data;
  if (!kinds.some(({ name }) => name === kind)) return `there is no fault ${kind}`;
  const own = z.strictObject(fieldsOf(kindOf(kinds, general.data))).safeParse(fields);
  return own.success ? { kind, ...own.data } : z.prettifyError(own.error);
}

function explainMissingCapability(capability: Capability, spec: FaultSpec, cluster: Cluster): string | null {
  const lack = cluster.explainMissingCapability?.(capability, getNamedNodes(spec)) ?? null;
  if (lack !== null) return lack;
  const isOfNetwork = isNetworkCapability(capability);
  const offering = isOfNetwork ? [cluster.network ?? {}] : cluster.nodes;
  if (!offering.every((one) => Reflect.get(one, capability) !== undefined))
    return `it needs the capability ${capability}, which this cluster (${cluster.backend}) does not offer`;
  return isOfNetwork ? (cluster.network?.findUnsupportedReason?.(spec) ?? null) : null;
}
