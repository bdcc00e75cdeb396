import * as fc from 'fast-check';
import { hashWords } from '../../backends/proxy/words.ts';
import { CheckerSet } from '../../core/checker.ts';
import { createSeededRandom, toShuffled } from '../../core/util/random.ts';
import type { CommittedWrite, EffectType } from '../../core/wire-protocol.ts';
import { formatSequence, renderSequence } from '../../report/sequence-diagram.ts';
import { volume } from '../../test/support/volume.ts';
import { attributeEffects } from './attribution.ts';
import { EFFECT_CHECKS, listUncomparedEffects } from './checkers.ts';
import { listCourses } from './courses.ts';
import { EFFECT_EVENTS } from './history.ts';
import { TrafficLog } from './traffic-log.ts';
import { learnUsualEffects, listIrregularRoutes } from './usual-effects.ts';

/** The effects of a model shop. Only `{email}` is a strong word, and the ids of orders and products coincide. */
const STEPS = {
  order: ['api', 'db', 'insert', 'INSERT INTO orders', '{email} {product}', '{id}'],
  stock: ['api', 'db', 'increment', 'UPDATE stock', '{product}', ''],
  charge: ['api', 'payments', 'post', 'POST /charges', '{email} 1000', 'ch_{id}x'],
  paid: ['api', 'db', 'update', 'UPDATE orders', '{id} ch_{id}x', ''],
  job: ['api', 'broker', 'publish', 'LPUSH', '{id}', ''],
  shipment: ['worker', 'db', 'insert', 'INSERT INTO shipments', '{id}', '{product}'],
  mail: ['worker', 'smtp', 'mail', 'mail', '{email}', ''],
  refund: ['api', 'payments', 'post', 'POST /refunds', 'ch_{id}x', ''],
  restock: ['api', 'db', 'update', 'UPDATE stock', '{product}', ''],
  alert: ['api', 'tracker', 'post', 'POST /events', '{email}', ''],
  sent: ['worker', 'db', 'remove', 'DELETE FROM outbox', '{id}', ''],
  todo: ['api', 'db', 'insert', 'INSERT INTO todo', 'ch_{id}x', ''],
} as const satisfies Record<string, readonly [string, string, EffectType, string, string, string]>;
const USUAL = 'charge stock order paid job 201 shipment mail';
const FAULT_AT = 10_000;

interface ShopOptions {
  /** The fields of the disturbed request's charges. */
  readonly charge?: Partial<CommittedWrite>;
  readonly changeLog?: (log: TrafficLog) => void;
  /** The time between two requests, each of which takes 100 ms. Default: 250 ms. */
  readonly intervalsMs?: readonly number[];
  readonly productOffset?: number;
  /** How many requests in a row have the disturbed steps. Default: 1. */
  readonly disturbedCount?: number;
  readonly usualSteps?: string;
}

/**
 * Checks a run in which one request has these steps. A number is the response. The suffix `!` marks a lost response,
 * and `?` a write that has matched no row.
 */
function checkShop(disturbedSteps: string, options: ShopOptions = {}) {
  const { charge = {}, changeLog, intervalsMs = [250], productOffset = 0, usualSteps = USUAL } = options;
  let { disturbedCount = 1 } = options;
  const log = new TrafficLog();
  log.faults.push({ startedAt: FAULT_AT, endedAt: FAULT_AT + 500 });

  let startedAt = 0;
  for (let id = 100; startedAt < 2 * FAULT_AT; id += 1) {
    const intervalMs = intervalsMs[id % intervalsMs.length] ?? 0;
    startedAt += intervalMs;
    const isDisturbed = startedAt >= FAULT_AT && disturbedCount-- > 0;
    const fill = (text: string): string =>
      text
        .replaceAll('{email}', `u${id}q@a.example`)
        .replaceAll('{id}', `${id}`)
        .replaceAll('{product}', `${id + productOffset}`);
    const words = hashWords([fill('{email} {product}')]);
    const request = log.addRequest({ route: 'POST /orders', to: 'api', isWrite: true, words, startedAt });

    let at = startedAt;
    for (const step of (isDisturbed ? disturbedSteps : usualSteps).split(' ')) {
      at += request.status === null ? 15 : 120;
      if (/^\d/.test(step)) {
        Object.assign(request, { status: Number(step), isAccepted: step.startsWith('2'), endedAt: at });
        continue;
      }

      const [from, to, effect, name, value, returned] = STEPS[step.replace(/\W/, '') as keyof typeof STEPS];
      const write = { effect, name, fingerprint: fill(value), isEmpty: step.endsWith('?') };
      const hashes = { words: hashWords([fill(value)]), returnedWords: hashWords([fill(returned)]) };
      const ownFields = isDisturbed && name === 'POST /charges' ? charge : {};
      log.addCommit([{ ...write, ...hashes, ...ownFields }], {
        from,
        to,
        at,
        isResponseLost: step.endsWith('!'),
      });
    }
  }
  changeLog?.(log);
  return check(log);
}

function check(log: TrafficLog) {
  const attribution = attributeEffects(log);
  const claims = { 'no-repeated-writes': true, 'all-or-nothing': 1, 'nothing-dropped': 1 } as const;
  const checkers = new CheckerSet(EFFECT_CHECKS.createCheckers(claims), []);
  for (const course of listCourses(log, attribution, learnUsualEffects(attribution, FAULT_AT), 70_000))
    checkers.add({ ...EFFECT_EVENTS.deviation.createOp(course), time: 0 });

  const results = checkers.evaluate();
  const violations = results.flatMap((result) => result.violations);
  const warnings = results.flatMap(({ detail }) => detail.split('; warning: ').slice(1));
  return { symptoms: violations.map(({ symptom, what }) => `${symptom}: ${what}`), warnings, violations };
}

const BUGS = [
  [
    'charge 500',
    'Accepted without a record: POST /orders makes payments accept "POST /charges", but commits none',
  ],
  [
    'charge! charge stock order paid job 201 shipment mail',
    'Duplicate call: POST /orders makes payments accept',
  ],
  [
    'charge stock order paid 500',
    'api never finishes the work: POST /orders still lacked "INSERT INTO shipments"',
  ],
  [
    'charge stock order paid job 201 shipment',
    'worker never finishes the work: POST /orders still lacked "mail"',
  ],
  ['charge stock order 500', 'api never finishes the work: POST /orders still lacked "UPDATE orders"'],
  ['charge alert 500', 'Accepted without a record'],
  ['charge 200', 'Accepted without a record'],
  [`charge! charge! refund ${USUAL}`, 'Duplicate call'],
  ['201', 'False success: POST /orders succeeds without its usual effects'],
  [`${USUAL} mail`, 'Duplicate mail: POST /orders makes smtp accept "mail" more than once'],
  [
    'charge stock order paid job 201 shipment shipment mail',
    'Duplicate row: POST /orders makes db accept "INSERT',
  ],
  [
    'charge stock! stock order paid job 201 shipment mail',
    'Duplicate change: POST /orders makes db accept "UPDATE',
  ],
] as const;
const SOUND_COURSES = [
  ['nothing has happened', '500'],
  ['the charge is refunded', 'charge refund 500'],
  ['the job is published twice', 'charge stock order paid job! job 201 shipment shipment? mail'],
  ['an outbox does without the job', 'charge stock order paid 500 shipment mail'],
  ['a timer finishes the request', 'charge 500 stock order paid job shipment mail'],
  ['an update is repeated', 'charge stock order paid! paid job 201 shipment mail'],
  ['a reservation is taken back', 'charge stock restock stock order paid job 201 shipment mail'],
  ['the row exists already', 'charge stock order paid job 201 shipment? mail'],
] as const;

it.each(BUGS)('finds the bug in: %s', (steps, symptom) => {
  expect(checkShop(steps)).toMatchObject({ symptoms: [expect.stringContaining(symptom)], warnings: [] });
});

it.each(SOUND_COURSES)('reports nothing if %s', (_, steps) => {
  expect(checkShop(steps, { intervalsMs: [1_000] })).toMatchObject({ symptoms: [], warnings: [] });
});

it('does not count a repetition with the same idempotency key', () => {
  expect(checkShop(`charge! ${USUAL}`, { charge: { key: 'a' } })).toMatchObject({
    symptoms: [],
    warnings: [],
  });
});

const addPeriod = (list: 'gaps' | 'outages', service: string, startedAt = FAULT_AT): ShopOptions => ({
  changeLog: (log) => log[list].push({ service, startedAt, endedAt: startedAt + 500 }),
});

it.each<[string, string, ShopOptions]>([
  ['no design can avoid', 'charge stock order paid job 201 shipment mail! mail', {}],
  ['no design can avoid', `${USUAL} mail`, addPeriod('outages', 'worker')],
  ['may change nothing', `charge! ${USUAL}`, { charge: { isDoubtful: true } }],
  ['could not see', 'charge 500', addPeriod('gaps', 'db')],
  ['may make up for that', 'charge todo 500', {}],
  ['may be harmless', 'stock order 500', {}],
  ['for several requests', USUAL, { usualSteps: `${USUAL} sent` }],
  ['may report an error', '302', { usualSteps: 'order 302' }],
])('only warns that %s, in: %s', (reason, steps, options) => {
  expect(checkShop(steps, options)).toMatchObject({
    symptoms: [],
    warnings: [expect.stringContaining(reason)],
  });
});

it.each([
  ['only warns if the end of a late repair may be unseen', 1_500, 0],
  ['finds an unfinished repair although the proxy has missed writes long after it', 5_000, 1],
])('%s', (_, gapDelayMs, symptomCount) => {
  const repairWithRetries = `charge order 500 ${'charge '.repeat(12).trim()}`;
  const { symptoms, warnings } = checkShop(repairWithRetries, {
    intervalsMs: [1_000],
    usualSteps: 'charge order paid 201',
    charge: { key: 'a' },
    ...addPeriod('gaps', 'db', FAULT_AT + gapDelayMs),
  });

  expect([symptoms.length, warnings.length]).toEqual([symptomCount, 1 - symptomCount]);
});

it('gives no false finding, however the requests overlap and their ids coincide', async () => {
  const options = fc.record({
    intervalsMs: fc.array(fc.integer({ min: 20, max: 400 }), { minLength: 2, maxLength: 7 }),
    productOffset: fc.integer({ min: -3, max: 3 }),
  });
  const property = fc.property(fc.constantFrom(...SOUND_COURSES), options, ([, steps], shopOptions) => {
    expect(checkShop(steps, shopOptions).symptoms).toEqual([]);
  });
  await fc.assert(property, { numRuns: volume(40, 1_000) });
});

it('finds a second charge and a second mail, however the requests overlap', async () => {
  const intervals = fc.array(fc.integer({ min: 60, max: 400 }), { minLength: 2, maxLength: 7 });
  const property = fc.property(intervals, (intervalsMs) => {
    expect(checkShop(`charge! ${USUAL} mail`, { intervalsMs }).symptoms).toEqual([
      expect.stringContaining('Duplicate call'),
      expect.stringContaining('Duplicate mail'),
    ]);
  });
  await fc.assert(property, { numRuns: volume(20, 500) });
});

it('does not credit a refused request with the work of an earlier one that had the same values', () => {
  const addRefusals = ({ requests }: TrafficLog): void => {
    const withRefusals = requests.flatMap((request) => {
      const times = { startedAt: request.endedAt + 1, endedAt: request.endedAt + 2 };
      return [request, { ...request, ...times, status: 409, isAccepted: false }];
    });
    requests.splice(0, Infinity, ...withRefusals);
  };

  expect(checkShop(`${USUAL} shipment`, { changeLog: addRefusals })).toMatchObject({
    symptoms: [expect.stringContaining('Duplicate row')],
    warnings: [],
  });
});

it('finds a bug that also hits some requests after the fault', () => {
  expect(checkShop(`charge ${USUAL}`, { disturbedCount: 13 }).symptoms[0]).toMatch(/^Duplicate call/);
});

it('finds that a worker has stopped for good', () => {
  const stopWorker = ({ effects }: TrafficLog): void => {
    effects.splice(
      0,
      Infinity,
      ...effects.filter(({ from, at }) => from !== 'worker' || at < FAULT_AT + 5_000),
    );
  };

  expect(checkShop(USUAL, { changeLog: stopWorker }).symptoms[0]).toMatch(/^Dropped work/);
});

it('draws the request beside the usual one, and treats its names as text', () => {
  const { sequence = { actual: [], usual: [] } } = checkShop('charge! 500').violations[0] ?? {};

  expect(
    formatSequence(sequence)
      .slice(0, 4)
      .map((line) => line.split(/ {2,}/)),
  ).toEqual([
    ['With the fault', 'Without a fault'],
    ['test → api: POST /orders', 'test → api: POST /orders'],
    ['api → payments: POST /charges (response lost or late)', 'api → payments: POST /charges'],
    ['api → db: UPDATE stock (missing)', 'api → db: UPDATE stock'],
  ]);
  const page = renderSequence({ ...sequence, actual: [{ from: '<a>', to: 'db', label: '<script>' }] });
  expect(JSON.stringify(page)).not.toMatch(/<a>|<script>/);
});

it.each([
  [30, []],
  [31, ['the effects of [POST /import], which vary too much even without a fault']],
])('says whether it has compared a route with %i different sets of effects', (setCount, omissions) => {
  const log = new TrafficLog();
  const write = { effect: 'insert', name: 'INSERT', fingerprint: '', words: [], returnedWords: [] } as const;
  for (let rowCount = 1; rowCount <= setCount; rowCount += 1) {
    const startedAt = 100 * rowCount;
    const request = log.addRequest({ route: 'POST /import', to: 'api', isWrite: true, words: [], startedAt });
    const rows = Array.from({ length: rowCount }, () => write);
    log.addCommit(rows, { from: 'api', to: 'db', at: startedAt + 1, isResponseLost: false });
    Object.assign(request, { status: 201, isAccepted: true, endedAt: startedAt + 2 });
  }

  const irregularRoutes = listIrregularRoutes(learnUsualEffects(attributeEffects(log), FAULT_AT));

  const comparison = { requestCount: 0, isCut: false, backgroundEffects: [], irregularRoutes };
  expect(listUncomparedEffects({ ...EFFECT_EVENTS.comparison.createOp(comparison), time: 0 })).toEqual(
    omissions,
  );
});

describe('two clients whose requests have only small numbers', () => {
  /** The tables that each route writes, after it has refreshed a token. */
  const ROUTES = { a: ['issue', 'comment'], b: ['label', 'comment'], c: ['team'], d: ['member', 'feed'] };

  /** @param changeTables Returns what the request that the fault hits writes instead. */
  function checkTracker(seed: number, changeTables = (tables: readonly string[]) => tables) {
    const random = createSeededRandom(seed);
    const pickNumber = (): string => String(Math.floor(60 * random()));
    const log = new TrafficLog();
    log.faults.push({ startedAt: FAULT_AT, endedAt: Infinity });

    const freeAt = [0, 0];
    for (let index = 0; index < 160; index += 1) {
      const startedAt = Math.min(...freeAt);
      const [route = '', usualTables = []] = toShuffled(Object.entries(ROUTES), random)[0] ?? [];
      const words = hashWords([pickNumber()]);
      const request = log.addRequest({ route, to: 'api', isWrite: true, words, startedAt });

      let at = startedAt;
      const tables = ['token', ...usualTables];
      for (const name of index === 120 ? changeTables(tables) : tables) {
        at += 10 + 80 * random();
        const effect = name === 'token' ? 'update' : 'insert';
        const values = name === 'token' ? ['7'] : [pickNumber(), pickNumber()];
        const write = {
          effect,
          name,
          fingerprint: `${at}`,
          words: hashWords(values),
          returnedWords: [],
        } as const;
        log.addCommit([write], { from: 'api', to: 'db', at, isResponseLost: false });
      }
      Object.assign(request, { status: 201, isAccepted: true, endedAt: at + 10 });
      freeAt[freeAt.indexOf(startedAt)] = at + 10 + 300 * random();
    }
    return check(log).symptoms;
  }
  const SEEDS = Array.from({ length: 20 }, (_, seed) => seed);

  it('cause no false finding', () => {
    expect(SEEDS.flatMap((seed) => checkTracker(seed))).toEqual([]);
  });

  it('usually show a row that is missing', () => {
    const findings = SEEDS.filter(
      (seed) => checkTracker(seed, (tables) => tables.toSpliced(1, 1)).length > 0,
    );
    expect(findings.length).toBeGreaterThanOrEqual(15);
  });

  it('are not blamed for a refresh that the next request repeats', () => {
    expect(SEEDS.flatMap((seed) => checkTracker(seed, (tables) => tables.slice(1)))).toEqual([]);
  });
});

it('gives a transaction to one of two open requests only if its route is known for all of its writes', () => {
  const log = new TrafficLog();
  const addRequest = (route: string, startedAt: number): void => {
    const request = log.addRequest({ route, to: 'api', isWrite: true, words: [], startedAt });
    Object.assign(request, { status: 201, isAccepted: true, endedAt: startedAt + 50 });
  };
  const commit = (names: readonly string[], at: number): void => {
    const write = { effect: 'insert', fingerprint: '', words: [], returnedWords: [] } as const;
    const writes = names.map((name) => ({ ...write, name }));
    log.addCommit(writes, { from: 'api', to: 'db', at, isResponseLost: false });
  };
  addRequest('assign', 0);
  commit(['assignee', 'comment'], 10);
  addRequest('assign', 100);
  addRequest('label', 101);
  commit(['label', 'comment'], 110);
  commit(['assignee', 'comment'], 120);

  const { traces } = attributeEffects(log);

  expect(traces.map(({ effects }) => effects.map(({ effect }) => effect.at))).toEqual([
    [10, 10],
    [120, 120],
    [],
  ]);
});

describe('inserts that belong to no request', () => {
  /** A letter is the content of an insert, and `!` marks a lost response. */
  function checkInserts(steps: string) {
    const log = new TrafficLog();
    for (const [at, step] of steps.split(' ').entries()) {
      const effect = step === 'remove' ? 'remove' : 'insert';
      const write = {
        effect,
        name: effect,
        fingerprint: step.charAt(0),
        words: [],
        returnedWords: [],
      } as const;
      log.addCommit([write], { from: 'cron', to: 'db', at, isResponseLost: step.endsWith('!') });
    }
    return check(log).symptoms;
  }

  it.each(['a b x! c x', 'a b x! x! x c', 'remove a b c x! x remove'])('have a duplicate in: %s', (steps) => {
    expect(checkInserts(steps)).toEqual([
      expect.stringContaining('Duplicate row: cron makes db accept "insert"'),
    ]);
  });

  it.each(['a b c x! d', 'a b c x x', 'a b c x x!', 'a b c x! remove x', 'a b c a x! x', 'a x! x'])(
    'have none in: %s',
    (steps) => {
      expect(checkInserts(steps)).toEqual([]);
    },
  );
});
