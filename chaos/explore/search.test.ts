import { LATTICE } from '../../gate/target.ts';
import { recovery } from '../compose/times.ts';
import { staysUp } from '../core/stays-up.ts';
import { CheckerCategories } from './checker-categories.ts';
import { scheduleOf } from '../core/run/run.ts';
import { seeded } from '../core/util/seeded.ts';
import { choicesOf, drawRun, KINDS, MOMENTS, scriptOf, sparedBy } from './draw.ts';
import type { Drawn, KindName } from './draw.ts';
import { Search } from './search.ts';
import type { Attempt } from './search.ts';
import { formatScenario } from './written.ts';

const CHOICES = choicesOf(LATTICE.layout(5), Object.keys(KINDS) as KindName[]);
const FAILED = { verdict: 'fail', failed: ['no-lost-writes'] } as const;

describe('the search', () => {
  it('tries every choice and every moment, with other kinds in each run, until its time is over', async () => {
    const { search, played } = await searched(() => ({}), 40);

    expect(search.failure).toBeNull();
    expect(played).toHaveLength(40);
    const steps = played.flat();
    for (const choice of CHOICES) expect(steps).toContainEqual(expect.objectContaining(choice));
    expect(new Set(steps.map(({ moment }) => moment))).toEqual(new Set(MOMENTS));
    const swarms = played.map((own) => [...new Set(own.map(({ kind }) => kind))].toSorted().join());
    expect(new Set(swarms).size).toBeGreaterThan(20);
  });

  it('begins with the dependencies, and soon leaves no service spared', () => {
    const nodes = ['proxy', 'api', 'worker', 'db', 'redis'];
    const services = new Map(nodes.map((name) => [name, [name]]));
    const layout = { nodes, servers: ['proxy'], services, ports: [], dependencies: ['db', 'redis', 'api'] };
    const [choices, random] = [choicesOf(layout, Object.keys(KINDS) as KindName[]), seeded(1)];
    const first = drawRun(choices, [], random);
    expect(first[0]).toMatchObject({ kind: 'lost-answer', who: 'db' });
    expect(sparedBy([...first.slice(0, 1), { kind: 'kill', who: 'all' }], layout)).toEqual([
      'proxy',
      'api',
      'worker',
      'redis',
    ]);
    expect(sparedBy([...first, ...drawRun(choices, first, random)], layout)).toEqual([]);
  });

  it('draws the same schedules from the same seed only', async () => {
    const [first, again, other] = await Promise.all([1, 1, 2].map((seed) => searched(() => ({}), 5, seed)));

    expect(again?.played).toEqual(first?.played);
    expect(other?.played).not.toEqual(first?.played);
  });

  it('writes scenarios whose steps are the drawn ones, in their order', async () => {
    for (const steps of (await searched(() => ({}), 12)).played) {
      const scenario = LATTICE.parse(formatScenario('one', scriptOf(steps, 1), {}), {
        file: 'one.yml',
        nodes: 5,
      });
      const schedule = scheduleOf({
        target: LATTICE,
        scenario,
        nodes: 5,
        seed: 1,
        rounds: 1,
        durationMs: null,
      });

      expect(schedule.steps.map(timesOf)).toEqual(steps.map(timesOf));
    }
  });

  it('shrinks a failure to the faults that cause it, and counts its repeats', async () => {
    const { search } = await searched(
      (steps) => (steps.some(isPowerLoss) && steps.some(isSecond) ? FAILED : {}),
      40,
    );

    expect(search.failure?.steps.some(isPowerLoss)).toBe(true);
    expect(search.failure?.steps.length).toBeLessThanOrEqual(2);
    expect(search.failure?.repeated).toEqual({ failed: 5, of: 5 });
  });

  it('keeps a failure that does not repeat', async () => {
    const { search } = await searched((_, run) => (run === 1 ? FAILED : {}), 20);

    expect(search.failure).toMatchObject({ checker: 'no-lost-writes', repeated: { failed: 0, of: 2 } });
  });

  it('prefers a later failure that repeats', async () => {
    const isFreeze = ({ kind }: Drawn): boolean => kind === 'freeze';
    const frozen = { verdict: 'fail', failed: ['convergence'] } as const;
    const { search } = await searched(
      (steps, run) => (run === 1 ? FAILED : steps.some(isFreeze) ? frozen : {}),
      40,
    );

    expect(search.failure).toMatchObject({ checker: 'convergence', steps: [{ kind: 'freeze' }] });
  });

  it('looks past a missed recovery for a failure of data', async () => {
    const late = { verdict: 'fail', failed: ['recovery'], rounds: 1 } as const;
    const isFirstTry = ([step]: readonly Drawn[]): boolean =>
      step?.kind === 'isolate' && step.who === 'leader';
    const lossy = await searched(
      (steps) => (isFirstTry(steps) ? late : steps.some(isPowerLoss) ? FAILED : {}),
      20,
    );
    const sound = await searched((steps) => (isFirstTry(steps) ? late : {}), 20);

    expect(lossy.search.failure).toMatchObject({
      checker: 'no-lost-writes',
      steps: [{ kind: 'power-loss' }],
    });
    expect(sound.search.failure).toMatchObject({ checker: 'recovery', steps: [{ kind: 'isolate' }] });
  });

  it.each([
    ['a late recovery that does not repeat', { verdict: 'fail', failed: ['recovery'] }, 'inconclusive'],
    ['a crash that does not repeat', { verdict: 'fail', failed: ['stays-up'] }, 'fail'],
    ['an error of the lab', { verdict: 'error' }, 'error'],
    ['an unproven fault', { verdict: 'inconclusive' }, 'pass'],
  ] as const)('judges one run with %s', async (_what, once, verdict) => {
    expect((await searched((_, run) => (run === 2 ? once : {}), 5)).search.verdict).toBe(verdict);
  });

  it('does not pass if most runs prove nothing', async () => {
    const { search } = await searched((_, run) => (run === 1 ? {} : { verdict: 'inconclusive' }), 5);

    expect(search.verdict).toBe('inconclusive');
  });

  it('stops drawing faults that the cluster does not support', async () => {
    const { played } = await searched((steps) => ({ unsupported: steps.filter(isPowerLoss) }), 40);

    expect(played.slice(0, 20).flat().some(isPowerLoss)).toBe(true);
    expect(played.slice(20).flat().some(isPowerLoss)).toBe(false);
  });

  it('gives up on a system that does not start', async () => {
    const { played } = await searched(() => ({ verdict: 'inconclusive', rounds: 0 }), 40);

    expect(played).toHaveLength(1);
  });
});

/** Each run takes 1 ms. @param system what differs from a pass; `run` counts from 1 */
async function searched(
  system: (steps: readonly Drawn[], run: number) => Partial<Attempt>,
  budgetMs: number,
  seed = 1,
) {
  const played: (readonly Drawn[])[] = [];
  const passed = {
    verdict: 'pass',
    failed: [],
    reasons: [],
    unsupported: [],
    rounds: 3,
    directory: '',
  } as const;
  const search = new Search({
    choices: CHOICES,
    ports: ['p2p'],
    seed,
    budgetMs,
    repeats: 5,
    categories: new CheckerCategories([{ name: 'no-lost-writes' }, recovery(null), staysUp]),
    now: () => played.length,
    attempt: async (steps) => ({ ...passed, proven: steps, ...system(steps, played.push(steps)) }),
    progress: () => undefined,
  });
  await search.run();
  return { search, played };
}

function isPowerLoss({ kind }: Drawn): boolean {
  return kind === 'power-loss';
}

function isSecond({ moment }: Drawn): boolean {
  return moment !== 'calm';
}

function timesOf({ at, holdMs }: Pick<Drawn, 'at' | 'holdMs'>): readonly number[] {
  return [Math.round(at), holdMs];
}
