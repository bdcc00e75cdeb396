/** The order of a sweep's trials, and its estimate of their time. */
import type { PointTrait } from '../../core/variants.ts';
import { createMessagePoint, createSweepState, sweepModel } from '../../test/support/sweep-model.ts';
import { getTrialKey } from '../trial.ts';
import type { FaultPoint } from './points.ts';

const SOUND = (): string => 'passed';

function createPoints(link: string, count: number, traits: readonly PointTrait[] = []): FaultPoint[] {
  const [from, victim = ''] = link.split(' → ');
  return Array.from({ length: count }, (_, index) => {
    const point = createMessagePoint(`${link}: ${traits[0] ?? 'read'} ${index}`);
    return { ...point, victim, aim: { from }, traits: [...point.traits, ...traits] };
  });
}

const POINTS: FaultPoint[] = [
  ...createPoints('worker → queue', 12, ['polling']),
  ...createPoints('api → db', 30),
  ...createPoints('api → db', 2, ['write']),
  ...createPoints('api → bank', 1, ['outside']),
  ...['db', 'queue'].flatMap((victim): FaultPoint[] => [
    { kind: 'service', name: victim, victim, aim: {}, traits: ['first-replica', 'dependency', 'connected'] },
    { kind: 'link', name: `api → ${victim}`, victim, aim: { from: ['api'] }, traits: ['internal'] },
  ]),
];
const state = createSweepState(POINTS);

it('tries each fault on each link before any fault a second time, and polling last', async () => {
  const { executedKeys } = (await sweepModel(SOUND, { state })).projects;
  const getPosition = (key: string): number => executedKeys.indexOf(key);

  expect(executedKeys.slice(0, 2)).toEqual([
    'lose-response api → bank: outside 0',
    'lose api → bank: outside 0',
  ]);
  expect(getPosition('half-open api → queue')).toBeLessThan(getPosition('lose api → db: read 5'));
  expect(getPosition('lose worker → queue: polling 0')).toBeLessThan(getPosition('lose api → db: read 5'));
  expect(getPosition('lose api → db: write 1')).toBeLessThan(getPosition('lose api → db: read 0'));
  expect(getPosition('half api → db: read 29')).toBeLessThan(getPosition('lose worker → queue: polling 1'));
});

it('gets to the half-open connections within five minutes on one copy', async () => {
  const { projects } = await sweepModel(SOUND, { state, budgetMs: 300_000 });

  expect(projects.executedKeys).toEqual(
    expect.arrayContaining(['half-open api → db', 'half-open api → queue']),
  );
});

it('begins the long trials at once, beside the short ones', async () => {
  const { requests } = (await sweepModel(SOUND, { state, jobs: 8 })).projects;

  const firstKeys = requests
    .filter(({ startedAtMs }) => startedAtMs === 0)
    .map(({ trials }) => trials.map(getTrialKey)[0]);
  expect(firstKeys.map((key) => /^(long-|refuse)/.test(key ?? ''))).toEqual([
    false,
    true,
    true,
    true,
    true,
    false,
    false,
    false,
  ]);
});

it('begins with the calls to other parties, with the writes that record them, and with their timeouts', async () => {
  const points = [
    ...POINTS,
    ...createPoints('api → db', 1, ['follows-call', 'write']),
    ...createPoints('api → bank', 1, ['main-call', 'outside']),
  ];

  const { requests } = (await sweepModel(SOUND, { state: createSweepState(points), jobs: 2 })).projects;

  const [shortKeys, longKeys] = requests.map(({ trials }) => trials.map(getTrialKey));
  expect(shortKeys?.find((key) => key.includes('→ db'))).toBe('lose-response api → db: follows-call 0');
  expect(longKeys).toEqual(['no-response api → bank: main-call 0']);
});

it.each([
  [1, 1],
  [1, 3],
  [4, 2],
])(
  'estimates its end within 30 %% after a minute, on %i copies of a machine that is %i times slower',
  async (jobs, slowdown) => {
    const estimates: number[] = [];
    const onEstimate = (nowMs: number, endMs: number): void => {
      if (nowMs >= 60_000) estimates.push(endMs);
    };

    const { projects } = await sweepModel(SOUND, { state, jobs, slowdown, onEstimate });

    const errors = estimates.map((endMs) => Math.abs(endMs / projects.nowMs - 1));
    expect(errors.length).toBeGreaterThan(10);
    expect(Math.max(...errors)).toBeLessThan(0.3);
  },
);

it('takes one snapshot of the volumes, after its first trials have got the running project', async () => {
  const events: string[] = [];
  const model = (): string => {
    events.push('trial');
    return 'passed';
  };

  await sweepModel(model, {
    state: { ...createSweepState(), profile: { ...state.profile, benefitsFromSnapshot: true } },
    prepareSnapshot: async () => {
      events.push('snapshot');
    },
  });

  expect([events.indexOf('snapshot'), events.lastIndexOf('snapshot')]).toEqual([12, 12]);
});

it("holds each of a worker's awaited responses while its message is delivered again", async () => {
  const points = [
    ...createPoints('worker → queue', 1, ['delivery']),
    ...['worker → queue', 'worker → db', 'api → db'].flatMap((link) =>
      createPoints(link, 1, ['may-time-out']),
    ),
    ...createPoints('worker → db', 1, ['polling']),
    { ...createMessagePoint('ack'), victim: 'queue', aim: { from: 'worker', request: 'basic.ack' } },
  ];

  const { executedKeys } = (await sweepModel(SOUND, { state: createSweepState(points) })).projects;

  expect(executedKeys.filter((key) => key.includes(' + ')).toSorted()).toEqual([
    'lose ack + slow worker → db: may-time-out 0 (lost ack)',
    'redeliver worker → queue: delivery 0 + slow worker → db: may-time-out 0 (first delivery)',
  ]);
});

it('examines an assertion that has failed beside a check of effects only after the other trials', async () => {
  const model = (history: readonly string[]): string => {
    if (history.at(-1) !== 'lose-response api → bank: outside 0') return 'passed';
    return failureCount++ === 0 ? 'no-repeated-writes and assertions' : 'no-repeated-writes';
  };
  let failureCount = 0;

  const { requests } = (await sweepModel(model, { state })).projects;

  const lastSearchIndex = requests.findLastIndex(({ isConfirmation }) => isConfirmation !== true);
  const repetitionIndex = requests.findIndex(({ trials }) => trials.length > 5 && new Set(trials).size === 1);
  expect(repetitionIndex).toBeGreaterThan(lastSearchIndex);
});
