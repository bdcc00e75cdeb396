/**
 * Orders the trials of a sweep by their expected yield for their cost. One trial of each fault on each link comes
 * before any second one, so that a sweep which is cut short has tried a bit of everything.
 */
import type { PointTrait } from '../../core/variants.ts';
import { getMainStep, getPoint } from '../trial.ts';
import type { Trial } from '../trial.ts';
import type { SweepVariants } from './catalogue.ts';
import { sum } from './estimates.ts';
import type { SweepMemory } from './memory.ts';

export interface OrderOptions {
  readonly variants: SweepVariants;
  readonly getCostMs: (trial: Trial) => number;
  /** If this is set, new and changed points come first, and then the trials that have waited longest. */
  readonly memory: SweepMemory | null;
  /** If this is set and there is no memory, the seed decides where the order begins. */
  readonly rotationSeed: number | null;
}

/** How likely a fault at a message is to reveal a bug of the application, by the first of these traits that it has. */
const WEIGHTS_BY_TRAIT: readonly (readonly [PointTrait, number])[] = [
  ['polling', 0.03],
  ['outside', 1.5],
  // If such a write fails, the other party has acted already.
  ['follows-call', 1.5],
  ['write', 1],
  ['error-path', 1],
];
const READ_WEIGHT = 0.4;
/** A driver handles its handshake, which may have a dozen messages. */
const HANDSHAKE_WEIGHT = 0.2;
/** A variant without a rank comes after the built-in ones. */
const DEFAULT_RANK = 50;
/** The multiples of this number, modulo 1, fill the gaps between their predecessors more evenly than any others. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

export function orderTrials(trials: readonly Trial[], options: OrderOptions): readonly Trial[] {
  const { variants, getCostMs, memory, rotationSeed } = options;
  const byScore = sortBy(trials, (trial) => -estimateYield(trial, variants) / getCostMs(trial));
  const ordered = moveFirstsForward(byScore, (trial) => `${getMainStep(trial).variant} ${getLinkKey(trial)}`);
  if (memory === null) return rotationSeed === null ? ordered : rotate(ordered, rotationSeed, getCostMs);

  const { changed = [], known = [] } = Object.groupBy(ordered, (trial) =>
    memory.isChanged(trial) ? 'changed' : 'known',
  );
  return [
    ...moveFirstsForward(changed, (trial) => getPoint(trial).name),
    ...sortBy(known, (trial) => memory.getLastRunAt(trial)),
  ];
}

/**
 * A rank reflects the yield for the time that a variant takes. The long variants have the last ranks only because of
 * that time: they reveal missing timeouts and retry budgets, which are as common as the bugs of the first rank.
 */
function estimateYield(trial: Trial, variants: SweepVariants): number {
  const { kind, traits, aim } = getPoint(trial);
  const { rank = DEFAULT_RANK, isLong = false } = variants.getVariant(trial);
  const [, messageWeight = aim['fresh'] === true ? HANDSHAKE_WEIGHT : READ_WEIGHT] =
    WEIGHTS_BY_TRAIT.find(([trait]) => traits.includes(trait)) ?? [];
  return (kind === 'message' ? messageWeight : 1) / (isLong ? 1 : Math.sqrt(rank));
}

/** A point within a service, such as a write to a file, counts as the service's link to itself. */
function getLinkKey(trial: Trial): string {
  const { aim, victim } = getPoint(trial);
  return JSON.stringify([aim['from'], victim]);
}

/** Moves the first trial of each group before all others, and otherwise keeps the order. */
function moveFirstsForward(trials: readonly Trial[], getGroup: (trial: Trial) => string): readonly Trial[] {
  const firsts = new Set(Array.from(Map.groupBy(trials, getGroup).values(), ([first]) => first));
  return sortBy(trials, (trial) => (firsts.has(trial) ? 0 : 1));
}

/** Successive seeds begin at well-spread places in the time that all trials would take. */
function rotate(
  trials: readonly Trial[],
  seed: number,
  getCostMs: (trial: Trial) => number,
): readonly Trial[] {
  let skippedMs = ((seed * GOLDEN_RATIO) % 1) * sum(trials.map(getCostMs));
  const firstIndex = trials.findIndex((trial) => {
    skippedMs -= getCostMs(trial);
    return skippedMs < 0;
  });
  return [...trials.slice(firstIndex), ...trials.slice(0, firstIndex)];
}

function sortBy(trials: readonly Trial[], getRank: (trial: Trial) => number): readonly Trial[] {
  const rankedTrials = trials.map((trial) => ({ trial, rank: getRank(trial) }));
  return rankedTrials.toSorted((a, b) => a.rank - b.rank).map(({ trial }) => trial);
}
