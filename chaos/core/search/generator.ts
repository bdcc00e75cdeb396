/**
 * Draws faults for `explore` and the scenario `random`. Each draw uses only some variants, so that no variant hides the
 * effect of another. Among those, it takes what has been tried least. A second fault may begin at a moment that the
 * first one causes.
 *
 * @see Groce, Zhang, Eide, Chen, Regehr: Swarm Testing, ISSTA 2012
 */
import assert from 'node:assert';
import { isNetworkCapability } from '../cluster.ts';
import type { FaultKind } from '../fault-kind.ts';
import type { Layout } from '../scenario/scenario.ts';
import { oneOf } from '../util/seeded.ts';
import { listVariants } from './variants.ts';
import type { ExploreVariant, ListedVariant, StepFields } from './variants.ts';

/**
 *     calm       after a recovery, with no other fault
 *     overlap    in the middle of another fault
 *     election   0.5 to 2 s after the leader was hit
 *     start      within 0.5 s after a node was started again
 *     recovery   0.5 to 2 s after another fault was lifted
 */
export const MOMENTS = ['calm', 'overlap', 'election', 'start', 'recovery'] as const;
type Moment = (typeof MOMENTS)[number];

/** A variant of a fault with its victims. */
export interface FaultChoice {
  /** The name of the variant. */
  readonly kind: string;
  /** A role or the name of a node. */
  readonly who: string;
}

/** Times are in ms. `at` counts from the recovery before the round. */
export interface DrawnFault extends FaultChoice {
  readonly moment: Moment;
  readonly round: number;
  readonly at: number;
  readonly holdMs: number;
  /** The only port that the fault cuts. */
  readonly port?: string;
}

export interface GeneratorOptions {
  readonly purpose: NonNullable<ExploreVariant['only']>;
  /** The roles of ports that a partition may cut alone. The nodes must use them with each other. Default: none. */
  readonly peerPorts?: readonly string[] | undefined;
}

type Variant = ListedVariant<ExploreVariant, FaultKind>;

const ROUNDS = 3;
const CALM_MS = 2_000;
/** The first try of a choice is the longest, because a failover must have time to happen. */
const HOLDS_MS = [10_000, 6_000, 1_000] as const;
const SECOND_HOLDS_MS = [1_000, 3_000] as const;
/** A second fault takes none of these roles, because there may be no single leader then. */
const BY_LEADER = new Set(['leader', 'follower', 'minority', 'majority']);

export class FaultGenerator {
  readonly #variants: ReadonlyMap<string, Variant>;
  readonly #peerPorts: readonly string[];

  constructor(kinds: readonly FaultKind[], { purpose, peerPorts = [] }: GeneratorOptions) {
    const variants = [...listVariants(kinds, (kind) => kind.exploreVariants)];
    this.#variants = new Map(variants.filter(([, { only = purpose }]) => only === purpose));
    this.#peerPorts = peerPorts;
  }

  get variantNames(): readonly string[] {
    return [...this.#variants.keys()];
  }

  /** Returns all that can be tried on this cluster, the most promising first. */
  listChoices(layout: Layout, variantNames = this.variantNames): readonly FaultChoice[] {
    const ranked = variantNames.flatMap((kind) =>
      listVictims(this.#getVariant(kind), layout).map((who, rank) => ({ kind, who, rank })),
    );
    return ranked.toSorted((a, b) => a.rank - b.rank).map(({ kind, who }) => ({ kind, who }));
  }

  /**
   * Draws three rounds of one or two faults, in the order of their rounds and times.
   *
   * @param choices at least one. Of two that were tried equally often, the earlier one is taken
   * @param earlier the faults of all earlier draws
   */
  drawRounds(
    choices: readonly FaultChoice[],
    earlier: readonly DrawnFault[],
    random: () => number,
  ): readonly DrawnFault[] {
    const tries = new TryCounter(earlier);
    const due = tries.findLeastTried(choices).kind;
    const variantNames = [...new Set(choices.map(({ kind }) => kind))];
    const swarmNames = variantNames.filter((name) => name === due || random() < 0.5);
    const swarm = choices.filter(({ kind }) => swarmNames.includes(kind));

    const faults: DrawnFault[] = [];
    for (let round = 1; round <= ROUNDS; round += 1) {
      const choice = tries.findLeastTried(swarm);
      const holdMs = tries.get(choice) === 0 ? HOLDS_MS[0] : oneOf(HOLDS_MS, random);
      const cutsOnePort = this.isPartition(choice) && this.#peerPorts.length > 0 && random() < 0.5;
      const port = cutsOnePort && { port: oneOf(this.#peerPorts, random) };
      const first: DrawnFault = { ...choice, ...port, moment: 'calm', round, at: CALM_MS, holdMs };

      const ofRound = [first, ...this.#drawSecond(first, swarm, random)];
      tries.add(ofRound);
      faults.push(...ofRound);
    }
    return faults;
  }

  /** Converts faults to the steps of a scenario file. A round begins after the calm time, whichever fault is left. */
  toSteps(faults: readonly DrawnFault[]): readonly StepFields[] {
    return faults.map((fault) => {
      const first = faults.find(({ round }) => round === fault.round) ?? fault;
      const { verb, fields } = this.#getVariant(fault.kind);
      return {
        [verb]: fault.who,
        ...fields,
        ...(fault.port !== undefined && { ports: [fault.port] }),
        ...(fault !== first && { at: formatSeconds(CALM_MS + fault.at - first.at) }),
        for: formatSeconds(fault.holdMs),
      };
    });
  }

  isPartition({ kind }: FaultChoice): boolean {
    return this.#getVariant(kind).kind.needs === 'cut';
  }

  needsReplicas({ kind }: FaultChoice): boolean {
    return this.#getVariant(kind).needsReplicas === true;
  }

  /** Whether the fault only signals a process, which needs no capability. */
  isSignal({ kind }: FaultChoice): boolean {
    return this.#getVariant(kind).kind.needs === undefined;
  }

  /** Two faults of the network never overlap, and neither do two faults of nodes, so that each can be proven. */
  #drawSecond(first: DrawnFault, swarm: readonly FaultChoice[], random: () => number): readonly DrawnFault[] {
    const variant = this.#getVariant(first.kind);
    const { round, at: from, holdMs } = first;
    const drawMs = (least: number, most: number): number =>
      least + 100 * Math.floor((random() * (most - least)) / 100);
    const times: Partial<Record<Moment, number>> = {
      calm: 0,
      recovery: from + holdMs + drawMs(500, 2_000),
      ...(variant.kind.effect === 'stopped' && { start: from + holdMs + drawMs(0, 500) }),
      ...(holdMs > 5_000 && { overlap: from + holdMs / 2 - 500 }),
      ...(holdMs > 5_000 && first.who === 'leader' && { election: from + drawMs(500, 2_000) }),
    };
    const moment = oneOf(Object.keys(times) as Moment[], random);
    const at = times[moment] ?? 0;

    const isDuring = at < from + holdMs;
    const fitting = swarm.filter(
      ({ kind }) => !isDuring || isOfNetwork(this.#getVariant(kind)) !== isOfNetwork(variant),
    );
    // Stopped nodes send nothing that a cut could stop.
    const isSilent = isDuring && ['all', 'majority'].includes(first.who) && !isOfNetwork(variant);
    if (moment === 'calm' || fitting.length === 0 || isSilent) return [];

    const { kind, who } = oneOf(fitting, random);
    const victim = BY_LEADER.has(who) ? oneOf(['first', 'second'], random) : who;
    return [{ kind, who: victim, moment, round, at, holdMs: oneOf(SECOND_HOLDS_MS, random) }];
  }

  #getVariant(name: string): Variant {
    const variant = this.#variants.get(name);
    assert(variant !== undefined, `there is no variant ${name}`);
    return variant;
  }
}

/** Returns the services that none of these faults has hit alone. A role stands for the nodes that clients use. */
export function findSparedServices(
  faults: readonly FaultChoice[],
  { nodes, servers, services }: Layout,
): readonly string[] {
  const hit = faults.flatMap(({ who }) => {
    if (nodes.includes(who)) return who;
    return who !== 'all' || servers.length === nodes.length ? servers : [];
  });
  return [...services].flatMap(([name, own]) => (own.some((node) => hit.includes(node)) ? [] : name));
}

export function describeFaults(faults: readonly DrawnFault[]): string {
  const describe = ({ kind, who, port, holdMs }: DrawnFault): string =>
    [kind, who, ...(port === undefined ? [] : [`(${port})`]), formatSeconds(holdMs)].join(' ');
  const rounds = [...Map.groupBy(faults, ({ round }) => round).values()];
  return rounds
    .map((own) => own.map((fault, i) => describe(fault) + (i === 0 ? '' : ` (${fault.moment})`)).join(' + '))
    .join('; ');
}

/** Counts how often each choice was the first fault of a round. */
class TryCounter {
  readonly #counts = new Map<string, number>();
  readonly #victims = new Set<string>();

  constructor(faults: readonly DrawnFault[]) {
    this.add(faults);
  }

  add(faults: readonly DrawnFault[]): void {
    for (const fault of faults) {
      this.#victims.add(fault.who);
      if (fault.moment === 'calm') this.#counts.set(`${fault.kind} ${fault.who}`, this.get(fault) + 1);
    }
  }

  get({ kind, who }: FaultChoice): number {
    return this.#counts.get(`${kind} ${who}`) ?? 0;
  }

  findLeastTried(choices: readonly FaultChoice[]): FaultChoice {
    return choices.reduce((best, choice) => (this.#getRank(choice) < this.#getRank(best) ? choice : best));
  }

  /** A service that has never been the victim comes before a second fault of another service. */
  #getRank(choice: FaultChoice): number {
    const { who } = choice;
    const isRole = who === 'all' || who === 'one' || BY_LEADER.has(who);
    const isSpared = !isRole && !this.#victims.has(who);
    return this.get(choice) - Number(isSpared);
  }
}

/** Returns the roles and nodes that the variant can hit, the most promising first. */
function listVictims(variant: Variant, { nodes, servers, dependencies = [] }: Layout): readonly string[] {
  const { victims, needsReplicas = false } = variant;
  if (victims === 'dependencies') return dependencies;
  if (isOfNetwork(variant) && nodes.length < 2) return [];

  const hasReplicas = servers.length >= 3;
  const roles = victims.filter((role) => {
    if (role === 'minority') return servers.length >= 5;
    return hasReplicas || (role === 'all' && !needsReplicas && nodes.length > 1);
  });
  if (needsReplicas) return roles;

  const allNodes = [...new Set([...dependencies, ...nodes])];
  if (!hasReplicas) return [...allNodes, ...roles];
  return [...roles, ...allNodes.filter((node) => !servers.includes(node))];
}

function isOfNetwork({ kind }: Variant): boolean {
  return isNetworkCapability(kind.needs);
}

function formatSeconds(ms: number): string {
  return `${ms / 1000}s`;
}
