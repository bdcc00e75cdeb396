/**
 * Draws the schedules of a search. Each run uses only some kinds of fault, so that no kind hides the effect of another.
 * Within those, it takes what has been tried least. A second fault may begin at a moment that the first one causes.
 *
 * @see Groce, Zhang, Eide, Chen, Regehr: Swarm Testing, ISSTA 2012
 */
import { oneOf } from '../core/util/seeded.ts';
import type { Layout } from '../core/scenario/scenario.ts';
import type { FileStep, Script } from './written.ts';

/**
 *     calm       after a recovery, with no other fault
 *     overlap    in the middle of another fault
 *     election   0.5 to 2 s after the leader was hit
 *     start      within 0.5 s after a node was started again
 *     recovery   0.5 to 2 s after another fault was lifted
 */
export const MOMENTS = ['calm', 'overlap', 'election', 'start', 'recovery'] as const;
type Moment = (typeof MOMENTS)[number];

interface Kind {
  readonly verb: string;
  readonly fields?: object;
  /** Two faults of one layer never overlap, so that each can be proven. `stopped` is of the layer of processes. */
  readonly effect: 'links' | 'stopped' | 'frozen';
  /** whom it hits among replicas */
  readonly roles: readonly string[];
}

/** Those that have most often broken other systems come first. None destroys flushed data or fills a disk. */
export const KINDS = {
  'lost-answer': { verb: 'link', fields: { lose: 'answer', first: 20 }, effect: 'links', roles: [] },
  'slow-link': { verb: 'link', fields: { latency: '1s' }, effect: 'links', roles: [] },
  'black-hole': { verb: 'link', fields: { 'black-hole': true }, effect: 'links', roles: [] },
  isolate: { verb: 'isolate', effect: 'links', roles: ['leader', 'follower', 'minority'] },
  'power-loss': { verb: 'power-loss', effect: 'stopped', roles: ['all', 'majority', 'leader'] },
  kill: { verb: 'kill', effect: 'stopped', roles: ['leader', 'majority', 'all', 'follower'] },
  freeze: { verb: 'freeze', effect: 'frozen', roles: ['leader', 'majority', 'follower'] },
  'one-way': { verb: 'isolate', fields: { direction: 'in' }, effect: 'links', roles: ['leader', 'follower'] },
  bridge: { verb: 'bridge', effect: 'links', roles: ['follower', 'leader'] },
  mesh: { verb: 'mesh', effect: 'links', roles: ['all'] },
  reset: { verb: 'isolate', fields: { how: 'reset' }, effect: 'links', roles: ['leader'] },
  stop: { verb: 'stop', effect: 'stopped', roles: ['leader', 'all'] },
  loss: { verb: 'loss', fields: { percent: 25 }, effect: 'links', roles: ['leader'] },
  latency: { verb: 'latency', fields: { by: '200ms' }, effect: 'links', roles: ['leader'] },
} as const satisfies Record<string, Kind>;
export type KindName = keyof typeof KINDS;

export interface Choice {
  readonly kind: KindName;
  readonly who: string;
}

/** Times in ms. `at` counts from the recovery before its round. */
export interface Drawn extends Choice {
  readonly moment: Moment;
  readonly round: number;
  readonly at: number;
  readonly holdMs: number;
  /** the only port that it cuts */
  readonly port?: string;
}

const ROUNDS = 3;
const CALM_MS = 2_000;
/** The first try of a choice is the longest: a failover must have time to happen. */
const HOLDS_MS = [10_000, 6_000, 1_000] as const;
const SECOND_HOLDS_MS = [1_000, 3_000] as const;
/** A second fault takes none of these: there may be no single leader then. */
const BY_LEADER = new Set(['leader', 'follower', 'minority', 'majority']);

/** All that can be tried on this cluster, the most promising first. */
export function choicesOf(layout: Layout, kinds: readonly KindName[]): readonly Choice[] {
  const { nodes, servers, dependencies = [] } = layout;
  const hasReplicas = servers.length >= 3;
  const byName = [...new Set([...dependencies, ...nodes])].filter(
    (node) => !hasReplicas || !servers.includes(node),
  );
  const ranked = kinds.flatMap((kind) => {
    const { verb, effect, roles }: Kind = KINDS[kind];
    if (verb === 'link') return dependencies.map((who, rank) => ({ kind, who, rank }));
    if (effect === 'links' && nodes.length < 2) return [];
    const isShape = kind === 'bridge' || kind === 'mesh';
    const fitting = roles.filter((role) => {
      if (role === 'minority') return servers.length >= 5;
      return hasReplicas || (role === 'all' && !isShape && nodes.length > 1);
    });
    const named = isShape ? [] : byName;
    return (hasReplicas ? [...fitting, ...named] : [...named, ...fitting]).map((who, rank) => ({
      kind,
      who,
      rank,
    }));
  });
  return ranked.toSorted((a, b) => a.rank - b.rank).map(({ kind, who }) => ({ kind, who }));
}

/**
 * @param earlier the steps of all earlier runs
 * @param ports roles that a cut may hit alone
 * @returns steps in the order of their rounds and times
 */
export function drawRun(
  choices: readonly Choice[],
  earlier: readonly Drawn[],
  random: () => number,
  ports: readonly string[] = [],
): readonly Drawn[] {
  const steps: Drawn[] = [];
  const triesOf = ({ kind, who }: Choice): number =>
    [...earlier, ...steps].filter((one) => one.kind === kind && one.who === who && one.moment === 'calm')
      .length;
  // A service that has never been the victim comes before a second fault of another one.
  const isSpared = ({ who }: Choice): boolean =>
    who !== 'all' && !BY_LEADER.has(who) && ![...earlier, ...steps].some((one) => one.who === who);
  const rankOf = (choice: Choice): number => triesOf(choice) - Number(isSpared(choice));
  const leastTried = (among: readonly Choice[]): Choice =>
    among.reduce((best, choice) => (rankOf(choice) < rankOf(best) ? choice : best));
  const due = leastTried(choices).kind;
  const kinds = [...new Set(choices.map(({ kind }) => kind))].filter(
    (kind) => kind === due || random() < 0.5,
  );
  const swarm = choices.filter(({ kind }) => kinds.includes(kind));
  for (let round = 1; round <= ROUNDS; round += 1) {
    const choice = leastTried(swarm);
    const holdMs = triesOf(choice) === 0 ? HOLDS_MS[0] : oneOf(HOLDS_MS, random);
    const port = choice.kind === 'isolate' &&
      ports.length > 0 &&
      random() < 0.5 && { port: oneOf(ports, random) };
    const first: Drawn = { ...choice, ...port, moment: 'calm', round, at: CALM_MS, holdMs };
    steps.push(first, ...secondOf(first, swarm, random));
  }
  return steps;
}

/** The services that none of these faults has hit alone. A role stands for the nodes that clients use. */
export function sparedBy(steps: readonly Choice[], { nodes, servers, services }: Layout): readonly string[] {
  const hit = steps.flatMap(({ who }) => {
    if (nodes.includes(who)) return who;
    return who !== 'all' || servers.length === nodes.length ? servers : [];
  });
  return [...services].flatMap(([name, own]) => (own.some((node) => hit.includes(node)) ? [] : name));
}

export function scriptOf(steps: readonly Drawn[], seed: number): Script {
  return { steps: fileStepsOf(steps), words: inWords(steps), seed };
}

/** The steps as a scenario file has them. A round begins after the calm time, whichever of its steps is left. */
function fileStepsOf(steps: readonly Drawn[]): readonly FileStep[] {
  return steps.map((step) => {
    const first = steps.find(({ round }) => round === step.round) ?? step;
    const { verb, fields }: Kind = KINDS[step.kind];
    return {
      [verb]: step.who,
      ...fields,
      ...(step.port !== undefined && { ports: [step.port] }),
      ...(step !== first && { at: seconds(CALM_MS + step.at - first.at) }),
      for: seconds(step.holdMs),
    };
  });
}

export function inWords(steps: readonly Drawn[]): string {
  const words = ({ kind, who, port, holdMs }: Drawn): string =>
    [kind, who, ...(port === undefined ? [] : [`(${port})`]), seconds(holdMs)].join(' ');
  const rounds = [...Map.groupBy(steps, ({ round }) => round).values()];
  return rounds
    .map((own) => own.map((step, i) => words(step) + (i === 0 ? '' : ` (${step.moment})`)).join(' + '))
    .join('; ');
}

function secondOf(first: Drawn, swarm: readonly Choice[], random: () => number): readonly Drawn[] {
  const { effect } = KINDS[first.kind];
  const { round, at: from, holdMs } = first;
  const within = (least: number, most: number): number =>
    least + 100 * Math.floor((random() * (most - least)) / 100);
  const times: Partial<Record<Moment, number>> = {
    calm: 0,
    recovery: from + holdMs + within(500, 2_000),
    ...(effect === 'stopped' && { start: from + holdMs + within(0, 500) }),
    ...(holdMs > 5_000 && { overlap: from + holdMs / 2 - 500 }),
    ...(holdMs > 5_000 && first.who === 'leader' && { election: from + within(500, 2_000) }),
  };
  const moment = oneOf(Object.keys(times) as Moment[], random);
  const at = times[moment] ?? 0;
  const isDuring = at < from + holdMs;
  const fitting = swarm.filter(
    ({ kind }) => !isDuring || (KINDS[kind].effect === 'links') !== (effect === 'links'),
  );
  // Stopped nodes send nothing that a cut could stop.
  if (
    moment === 'calm' ||
    fitting.length === 0 ||
    (isDuring && ['all', 'majority'].includes(first.who) && effect !== 'links')
  )
    return [];
  const { kind, who } = oneOf(fitting, random);
  const second = BY_LEADER.has(who) ? oneOf(['first', 'second'], random) : who;
  return [{ kind, who: second, moment, round, at, holdMs: oneOf(SECOND_HOLDS_MS, random) }];
}

function seconds(ms: number): string {
  return `${ms / 1000}s`;
}
