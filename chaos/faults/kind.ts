/**
 * What a kind of fault is. Each file in . holds one; ./registry.ts lists them. Everything that lists faults (the
 * schema of a schedule, the trials, the doctor, docs/reference/faults.md, the checkers' excuses) reads it from here.
 */
import type { z } from 'zod';
import type { Fault } from '../core/fault.ts';
import type { ContainerSite } from '../lattice/cluster/containers/cluster.ts';
import type { Block } from '../backends/docker/nft.ts';
import type { ProcessSite } from '../lattice/cluster/processes/cluster.ts';
import type { SimulatedSite } from '../lattice/cluster/simulated/cluster.ts';
import type { Equipment, Need, Site } from '../lattice/cluster/cluster.ts';
import type { Ruling } from '../backends/docker/network/rule-plan.ts';

export interface FaultKind<Schema extends z.ZodType<{ readonly kind: string }>> extends Breaking<
  z.infer<Schema>
> {
  /** a strict object whose `kind` is a literal; nothing but JSON */
  readonly schema: Schema;
}

export interface Breaking<Spec> {
  readonly effect: Effect;
  /** special equipment that the fault needs; absent: none */
  readonly needs?: Need;
  /** the nodes that it names may lose data that they had flushed */
  readonly destroysState?: true;
  /** it adds a guest to the cluster */
  readonly hasGuest?: true;
  /** The image that the cluster must start with. Default: the image under test. */
  firstImage?(spec: Spec): string | undefined;
  /** what proves that it took effect, as sentences for the docs */
  readonly proof: string;
  /** Every variant that must take effect and heal, for a cluster of at least three nodes. */
  readonly trials: (names: readonly string[]) => readonly Trial<Spec>[];
  /** Nodes whose own process, disk or clock it affects. Default: the nodes that the spec names. */
  strikes?(spec: Spec, names: readonly string[]): readonly string[];
  /** A string says why this backend cannot do it; null: the simulator does not model it. */
  readonly backends: {
    readonly containers: ContainerWay<Spec> | string;
    readonly processes: Way<Spec, ProcessSite> | string;
    readonly simulated: Way<Spec, SimulatedSite> | null;
  };
}

/**
 * What it does to the nodes that it strikes, so that checkers know what to excuse.
 * `none`: nothing, every node must go on as before.
 * `links`: it cuts links, and the grudges of the spec tell which.
 * `blurred`: they answer, but it is unknown how fast or over which lung.
 * `no-writes`: they answer and may refuse writes.
 * `stopped`: they are down until it is lifted, and start then.
 * `frozen`: they are down until it is lifted, and then resume.
 * `restarted`: they are down for a while, and start by themselves.
 */
export type Effect = 'none' | 'links' | 'blurred' | 'no-writes' | 'stopped' | 'frozen' | 'restarted';

export interface Trial<Spec> {
  readonly name: string;
  readonly spec: Spec;
}

/** How one backend implements a kind of fault. */
export interface Way<Spec, S extends Site> {
  /** by what means, as sentences for the docs */
  readonly by: string;
  /** @returns why this backend supports the kind but not this spec; null: it supports the spec */
  whyNot?(spec: Spec, equipment: Equipment): string | null;
  /** Changes nothing yet. */
  make(spec: Spec, site: S, makeBase: MakeBase): Fault;
}

/** Makes a fault of the same cluster, for a kind that builds on it. */
export type MakeBase = (spec: {
  readonly kind: 'kill' | 'freeze';
  readonly nodes: readonly string[];
}) => Fault;

export interface ContainerWay<Spec> extends Way<Spec, ContainerSite> {
  /** It works on any compose project: `make` uses only what every `ComposeCluster` and its nodes have. */
  readonly anyProject?: true;
  /** the nftables rules, if the fault is made of rules */
  rules?(spec: Spec, equipment: Equipment): Ruling;
  /** one rule of each sort that it loads, so that the doctor can test whether the kernel accepts them */
  readonly tries?: readonly Block[];
}
