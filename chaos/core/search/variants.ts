/**
 * A variant is a kind of fault with fixed options, such as "the link loses a response". Each kind declares the variants
 * that the searches try, so the searches need no list of faults.
 */

/** A step of a scenario file: a verb with its nodes, its options and its times. */
export type StepFields = Readonly<Record<string, unknown>>;

interface Variant {
  /** The verb of its step. Default: the name of the kind. */
  readonly verb?: string;
  /** The options of its step. */
  readonly fields?: object;
  /**
   * Variants with a lower rank are tried first, in case the time runs out. The built-in ranks go from 1 to 14, by how
   * often a variant has broken other systems. Default: after all variants that have a rank.
   */
  readonly rank?: number;
}

/** A variant for `explore` and the scenario `random`. It must not destroy flushed data. */
export interface ExploreVariant extends Variant {
  /**
   * The roles that it hits among three or more replicas, such as `leader`. It also hits every other node alone.
   * `dependencies` instead means the nodes that other nodes dial.
   */
  readonly victims: readonly string[] | 'dependencies';
  /** Whether it arranges three or more replicas, and so means nothing for other nodes. Default: false. */
  readonly needsReplicas?: boolean;
  /**
   * Default: both. `random` must prove every fault, and `explore` may overlap any two variants. So a variant that needs
   * traffic of a certain kind is only for `explore`, and one whose proof a second fault would spoil only for `random`.
   */
  readonly only?: 'explore' | 'random';
}

/** A variant that `sweep` tries once on each point of one type. */
export interface SweepVariant extends Variant {
  readonly point: 'message' | 'syscall' | 'service';
  /** Completes the sentence "The check fails if …". */
  readonly description: string;
  /** How long the fault lasts, in ms. Default: only until it is proven. */
  readonly holdMs?: number;
  /** Whether it also lasts as long as the claim `latency` allows for a call, which shows a missing timeout. */
  readonly outlastsCalls?: boolean;
  /** The name of the most similar variant. If the trial with that variant passes, their difference is the cause. */
  readonly contrast?: string;
}

/** A variant with its name, its verb and the kind of fault that declares it. */
export type ListedVariant<Declared, Kind> = Declared & {
  readonly name: string;
  readonly verb: string;
  readonly kind: Kind;
};

/** Returns all variants by their names, in the order of their ranks. Of two kinds with one name, the later counts. */
export function listVariants<Kind extends { readonly name: string }, Declared extends Variant>(
  kinds: readonly Kind[],
  getDeclared: (kind: Kind) => Readonly<Record<string, Declared>> | undefined,
): ReadonlyMap<string, ListedVariant<Declared, Kind>> {
  const kindsByName = new Map(kinds.map((kind) => [kind.name, kind]));
  const variants = [...kindsByName.values()].flatMap((kind) =>
    Object.entries(getDeclared(kind) ?? {}).map(([name, variant]) => ({
      ...variant,
      name,
      verb: variant.verb ?? kind.name,
      kind,
    })),
  );

  const getRank = ({ rank = Number.MAX_SAFE_INTEGER }: Variant): number => rank;
  variants.sort((one, other) => getRank(one) - getRank(other));
  return new Map(variants.map((variant) => [variant.name, variant]));
}
