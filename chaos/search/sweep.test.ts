/** The search of a sweep, against a model of a project. */
import {
  createEvidence,
  createMessagePoint,
  createSweepState,
  failAt,
  sweepModel,
} from '../test/support/sweep-model.ts';
import type { ProjectModel } from '../test/support/sweep-model.ts';
import type { Finding } from './confirm/findings.ts';
import type { FaultPoint } from './plan/points.ts';
import { createObservation, SearchRecord } from './record.ts';
import { createTrial, getMainStep, getTrialKey } from './trial.ts';
import type { Trial } from './trial.ts';

const SOUND_PROJECT: ProjectModel = () => 'passed';
const SERVICE_POINT: FaultPoint = {
  kind: 'service',
  name: 'db',
  victim: 'db',
  aim: {},
  traits: ['first-replica', 'dependency'],
};
const WRITE_POINT: FaultPoint = { kind: 'syscall', name: 'log', victim: 'db', aim: {}, traits: [] };

it('checks the damage of an error before another fault closes the connection', async () => {
  const point = { ...createMessagePoint('a'), traits: ['response', 'cancelled', 'read-only'] as const };
  const model: ProjectModel = (history, { trials }) => {
    const variants = trials.map((trial) => getMainStep(trial).variant);
    const isRepaired = variants.slice(variants.indexOf('cancelled')).includes('reconnect');
    return history.at(-1) === 'cancelled a' && !isRepaired ? 'recovery' : 'passed';
  };

  expect((await sweepModel(model, { state: createSweepState([point]) })).verdict).toBe('fail');
});

it('runs the other trials before it repeats a cause that it knows', async () => {
  const record = new SearchRecord();
  const { text } = await sweepModel(failAt({ 'lose-response a': 'no-lost-items' }), { record, repeats: 3 });

  const purposes = record.attempts.map(({ purpose }) => purpose);
  expect(purposes.lastIndexOf('search')).toBeLessThan(purposes.indexOf('contrast'));
  expect(text).toContain('Reproduced in 3 of 3 runs.');
});

describe('a failure of the recording', () => {
  const points = ['api → cache', 'api → db'].map((name): FaultPoint => ({
    kind: 'link',
    name,
    victim: 'db',
    aim: {},
    traits: ['failed-in-recording'],
  }));
  const suspects = points.map((point) => createTrial(point, 'disconnect'));
  const options = { state: createSweepState(points), isSelected: () => false };

  it('is confirmed, and names the link whose closing causes it', async () => {
    const record = new SearchRecord([observe('recovery', suspects)]);

    const { verdict, text } = await sweepModel(failAt({ 'disconnect api → db': 'recovery' }), {
      ...options,
      record,
    });

    expect(verdict).toBe('fail');
    expect(text).toContain('does not work again when the open connections are closed [api → db]');
  });

  it('is a bug if it occurs twice, although no confirmation gets as far as its fault', async () => {
    const record = new SearchRecord([observe('recovery', suspects), observe('recovery', suspects)]);

    expect((await sweepModel(() => 'undecided', { ...options, record })).verdict).toBe('fail');
  });
});

describe('a sweep of a sound project', () => {
  it('runs each trial once on one project, and says what it has not checked', async () => {
    const { verdict, projects, text } = await sweepModel(SOUND_PROJECT);

    expect([verdict, projects.executedKeys.length, projects.startCount]).toEqual(['pass', 30, 1]);
    expect(text).toContain('30 trials at 5 fault points: 30 passed.');
    expect(text).toMatch(/^Not checked:\n {2}lost or duplicated data, which goes unnoticed/m);
    expect(text).toContain('faults of whole services, because the recording showed no place for them');
  });

  it('passes a kill during a write that occurs only once', async () => {
    const model: ProjectModel = (history) =>
      history.at(-1) === 'kill-in log' && history.length > 1 ? 'not reached' : 'passed';

    const { text } = await sweepModel(model, { state: createSweepState([WRITE_POINT]), jobs: 3 });

    expect(text).toContain('3 trials at 1 fault points: 3 passed.');
  });

  it('runs as many trials at once as it has jobs', async () => {
    const { verdict, projects } = await sweepModel(SOUND_PROJECT, { jobs: 3 });

    expect([verdict, projects.executedKeys.length, projects.maxConcurrentRuns]).toEqual(['pass', 30, 3]);
  });

  it('shows each kind of error next to the trial during which it first occurred', async () => {
    const { text } = await sweepModel(SOUND_PROJECT);

    expect(text.match(/.*error of half/g)).toEqual([
      '  when only half of the response arrives [a]: use: error of half',
    ]);
  });

  it('records a start, and runs the trials that this adds', async () => {
    const state = { ...createSweepState(), unrecordedServices: ['api'] };
    const points: FaultPoint[] = [
      { kind: 'start-up', name: 'api', victim: 'api', aim: {}, traits: ['late-dependency'] },
    ];

    const { verdict, projects } = await sweepModel(SOUND_PROJECT, {
      state,
      recordStartUp: async (service) => [{ type: 'start', service, points, omittedCount: 0, problem: null }],
    });

    expect([verdict, projects.executedKeys.includes('late api')]).toEqual(['pass', true]);
  });

  it('does not pass if a start could not be recorded', async () => {
    const { verdict, text } = await sweepModel(SOUND_PROJECT, {
      state: { ...createSweepState(), unrecordedServices: ['api'] },
      rotatesTrials: true,
      recordStartUp: async (service) => [
        { type: 'start', service, points: [], omittedCount: 0, problem: 'no engine' },
      ],
    });

    expect(verdict).toBe('inconclusive');
    expect(text).toContain('The first start of api could not be recorded: no engine');
  });
});

describe('a request on an error path', () => {
  const reveals = { 'lose a': 'reveals refund', 'half a': 'reveals refund' };

  it('gets trials behind the first fault that has revealed it', async () => {
    const { findings, progress } = await sweepModel(
      failAt({ ...reveals, 'lose a + lose-response refund': 'no-duplicates' }),
    );

    expect(listCauses(findings)).toEqual([['lose a + lose-response refund']]);
    expect(progress.trials.map(getTrialKey).filter((key) => key.startsWith('half a +'))).toEqual([]);
  });

  it('does not keep the sweep from passing if it does not occur again', async () => {
    const { verdict, text } = await sweepModel(
      failAt({ ...reveals, 'lose a + lose-response refund': 'not reached' }),
    );

    expect(verdict).toBe('pass');
    expect(text).toContain(
      'one trial (lose-response), because the request did not occur again after the first fault',
    );
  });
});

describe('a point that is not reached', () => {
  const neverReachesE: ProjectModel = (history) =>
    history.at(-1)?.endsWith(' e') ? 'not reached' : 'passed';

  it('is tried again on empty volumes, where its bug is found', async () => {
    const crashesInFirstSeconds: ProjectModel = (history, request) => {
      if (history.at(-1)?.endsWith(' e') !== true) return 'passed';
      return request.project === 'empty' && history.length === 1 ? 'stays-up' : 'not reached';
    };

    const { verdict, text } = await sweepModel(crashesInFirstSeconds, { failFast: true });

    expect(verdict).toBe('fail');
    expect(text).toMatch(/^Crash: .* when the response is lost \[e\]\.\n {2}Reproduced in 5 of 5 runs/m);
  });

  it('makes the verdict inconclusive after two new projects, and the report says what to do', async () => {
    const { verdict, text, projects } = await sweepModel(neverReachesE);

    expect([verdict, projects.startCount]).toEqual(['inconclusive', 3]);
    expect(text).toMatch(/\[e\] was not reached, even on a new project.* --accept-unreached "e"/);
  });

  it('is listed as not checked if the user has accepted it', async () => {
    const { verdict, text } = await sweepModel(neverReachesE, { acceptedPoints: ['e'] });

    expect(verdict).toBe('pass');
    expect(text).toContain('[e], which was not reached, as you have accepted');
  });

  it('is named as not checked if it was allowed not to recur', async () => {
    const points = ['a', 'e'].map((name) => ({
      ...createMessagePoint(name),
      traits: ['response', 'may-not-recur'] as const,
    }));
    const missesE: ProjectModel = (history) =>
      history.at(-1)?.endsWith(' e') === true || history.at(-1) === 'lose a' ? 'inapplicable' : 'passed';

    const { verdict, text } = await sweepModel(missesE, { state: createSweepState(points) });

    expect(verdict).toBe('pass');
    expect(text.match(/\[\w\], which the project sent during the recording/g)).toEqual([
      expect.stringContaining('[e]'),
    ]);
  });

  it('differs from a reached point at which the client does not reconnect', async () => {
    const { verdict, text } = await sweepModel(failAt({ 'reconnect a': 'not reached' }));

    expect(verdict).toBe('pass');
    expect(text).toContain('one trial (reconnect), because the client did not open a new connection at once');
  });
});

describe('a failure', () => {
  it('comes with entries for the baseline that accept no other trial', async () => {
    const { text } = await sweepModel(
      failAt({ 'lose-response a': 'no-duplicates', 'half b': 'no-duplicates' }),
    );

    expect(text.match(/points: .*\]/g)).toEqual([
      'points: ["a"], faults: [lose-response]',
      'points: ["b"], faults: [half]',
    ]);
  });

  it('is reported before it is confirmed, compared with the most similar fault, and merged with its like', async () => {
    const { text, progressLines } = await sweepModel(
      failAt({ 'lose-response c': 'no-duplicates', 'lose-response d': 'no-duplicates' }),
    );

    expect(progressLines[0]).toMatch(/^found, and not confirmed yet: Duplicate item/);
    expect(text).toContain(
      [
        'Duplicate item: a call takes effect twice when the response is lost [c].',
        '  Reproduced in 5 of 5 runs. When the request is lost instead, 0 of 5 trials fail.',
        '  The same happens when the response is lost [d].',
      ].join('\n'),
    );
    expect(text).toContain('30 trials at 5 fault points: 28 passed, 2 failed. Findings: 1 new.');
  });

  it('says so if the most similar fault causes it too', async () => {
    const { text } = await sweepModel(
      failAt({ 'lose-response c': 'no-duplicates', 'lose c': 'no-duplicates' }),
      { failFast: true },
    );

    expect(text).toContain('Reproduced in 5 of 5 runs.\n  The same happens when the request is lost [c].');
  });

  it('is a finding for each of its symptoms, which share their confirmation', async () => {
    const { findings, projects } = await sweepModel(failAt({ 'lose a': 'no-duplicates and calls-end' }));

    expect(findings.map(({ evidence, status }) => `${evidence.checker} ${status}`)).toEqual([
      'no-duplicates new',
      'calls-end new',
    ]);
    expect(projects.executedKeys.filter((key) => key === 'lose a')).toHaveLength(6);
  });

  it('keeps a further symptom that only its confirmation shows', async () => {
    const { findings } = await sweepModel(failOnce('no-lost-items', 'recovery'));

    expect(findings.map(({ evidence, status }) => `${evidence.checker} ${status}`)).toEqual([
      'no-lost-items new',
      'recovery new',
    ]);
  });

  it('is a finding of its own if a fault of another service has the same symptom', async () => {
    const state = createSweepState([
      createMessagePoint('a'),
      { ...createMessagePoint('b'), victim: 'cache' },
    ]);

    const { findings } = await sweepModel(failAt({ 'half a': 'recovery', 'half b': 'recovery' }), { state });

    expect(listCauses(findings)).toEqual([['half a'], ['half b']]);
  });

  it.each([1, 4])('is narrowed by bisection on %i copies, if the likely suspect passes', async (jobs) => {
    const points = Array.from('abcdefghijkl', createMessagePoint);
    const isSelected = (trial: Trial): boolean => getMainStep(trial).variant === 'lose';
    const suspects = points.map((point) => createTrial(point, 'lose'));
    const record = new SearchRecord([observe('no-lost-items', suspects)]);

    const { findings, projects } = await sweepModel(failAtEnd('lose j'), {
      state: createSweepState(points),
      isSelected,
      record,
      jobs,
      failFast: true,
    });

    expect(listCauses(findings)).toEqual([['lose j']]);
    const otherRuns = projects.requests.filter(
      ({ trials }) => !trials.every((trial) => getTrialKey(trial).endsWith(' j')),
    );
    expect(otherRuns.length).toBeLessThanOrEqual(jobs === 1 ? 6 : 8);
  });

  it('does not blame a trial that has only met the damage of an earlier run', async () => {
    const model: ProjectModel = (history, { trials }) => {
      const isDamaged = history.slice(0, -trials.length).includes('freeze db');
      return isDamaged || history.at(-1) === 'kill db' ? 'recovery' : 'passed';
    };

    const { report } = await sweepModel(model, { state: createSweepState([SERVICE_POINT]) });

    expect(report.trials.filter(({ status }) => status !== 'passed').map(({ variant }) => variant)).toEqual([
      'kill',
    ]);
  });

  it('is blamed on a fault that always causes it, although another has caused it by chance before', async () => {
    const failsByChance = failOnce('calls-end', 'passed');
    const model: ProjectModel = (history, request) =>
      history.at(-1) === 'close b' ? 'calls-end' : failsByChance(history, request);

    expect(listCauses((await sweepModel(model)).findings)).toEqual([['close b']]);
  });

  it('is sought among the further trials if its suspects pass, also by a sweep that stops at it', async () => {
    const failsByChance = failOnce('no-lost-items', 'passed');
    const model: ProjectModel = (history, request) =>
      history.at(-1) === 'half e' ? 'no-lost-items' : failsByChance(history, request);

    const { findings } = await sweepModel(model, { failFast: true, jobs: 2 });

    expect(listCauses(findings)).toEqual([['half e']]);
  });

  it('is still sought by such a sweep if its examination has ended before the next trial', async () => {
    const failsByChance = failOnce('stays-up', 'passed');
    const model: ProjectModel = (history, request) =>
      history.at(-1) === 'half e' ? 'stays-up' : failsByChance(history, request);

    const { findings } = await sweepModel(model, { failFast: true, jobs: 1 });

    expect(listCauses(findings)).toEqual([['half e']]);
  });

  it('is found if only the fifth kill during a write causes it', async () => {
    const model: ProjectModel = (history) =>
      history.filter((key) => key === 'kill-in log').length === 5 ? 'no-lost-items' : 'passed';

    const { findings } = await sweepModel(model, { state: createSweepState([WRITE_POINT]), failFast: true });

    expect(listCauses(findings)).toEqual([Array.from({ length: 5 }, () => 'kill-in log')]);
  });

  it('is blamed on a single fault if repeating that fault only gives it more chances', async () => {
    let count = 0;
    const failsEveryThirdTime: ProjectModel = (history) => {
      if (history.at(-1) === 'stop db') count += 1;
      return history.at(-1) === 'stop db' && count % 3 === 1 ? 'stays-up' : 'passed';
    };

    const { findings } = await sweepModel(failsEveryThirdTime, { state: createSweepState([SERVICE_POINT]) });

    expect(listCauses(findings)).toEqual([['stop db']]);
  });

  it('is shrunk to the repetitions that it needs if its damage builds up', async () => {
    const leaks: ProjectModel = (history) =>
      history.filter((key) => key.startsWith('lose ')).length >= 5 ? 'recovery' : 'passed';

    const { findings } = await sweepModel(leaks, { failFast: true });

    expect(listCauses(findings)).toEqual([Array.from({ length: 5 }, () => 'lose e')]);
  });

  it('is shrunk to two different trials if it needs both', async () => {
    const needsBoth: ProjectModel = (history) =>
      history.includes('lose-response b') && history.at(-1) === 'lose d' ? 'stays-up' : 'passed';

    const { findings } = await sweepModel(needsBoth, { failFast: true });

    expect(listCauses(findings)).toEqual([['lose-response b', 'lose d']]);
  });

  it('is found if its damage builds up over more trials than a confirmation repeats', async () => {
    const { verdict, findings } = await sweepModel(
      (history) => (history.length >= 28 ? 'recovery' : 'passed'),
      { failFast: true },
    );

    expect([verdict, findings[0]?.cause?.trials.length]).toEqual(['fail', 28]);
  });

  it('names no cause if it never recurs, and its counts explain the verdict', async () => {
    const { verdict, text } = await sweepModel(failOnce('no-lost-items', 'passed'));

    expect(verdict).toBe('fail');
    expect(text).toMatch(
      /^Lost item.*\. The cause is not known\.\n {2}It happened once\.\n {2}No fault has reproduced it/m,
    );
    expect(text).toContain('27 passed, 3 suspected. Findings: 1 new.');
  });

  it('of an unnamed assertion prevents a pass, although every trial passes when it runs again', async () => {
    const { verdict, text } = await sweepModel(failOnce('unnamed assertion', 'passed'));

    expect(verdict).toBe('inconclusive');
    expect(text).toContain('30 passed. Findings: 1 not confirmed.');
    expect(text).toMatch(
      /The check assertions did not pass.*\n.* with 12 different faults\.\n {2}expected 1 to be 2/,
    );
  });

  it('counts although it appears only after its run has passed', async () => {
    const { record } = await sweepModel(SOUND_PROJECT);
    record.append(observe('stays-up', [createTrial(createMessagePoint('a'), 'lose')]));

    expect((await sweepModel(SOUND_PROJECT, { record })).text).toContain(
      '29 passed, 1 suspected. Findings: 1 new.',
    );
  });
});

describe('an exceeded time limit', () => {
  it('is not blamed on a trial that has passed before, and has exceeded it only once', async () => {
    const bugs = failAt({ 'lose a': 'recovery', 'lose-response d': 'no-duplicates' });
    const isContrast = (history: readonly string[]): boolean =>
      history.length === 5 && history.every((key) => key === 'lose d');

    const { text } = await sweepModel((history, request) =>
      isContrast(history) ? 'recovery' : bugs(history, request),
    );

    expect(text).toMatch(/^No recovery: .*\[a\]/m);
    expect(text).not.toContain('The same happens when the request is lost [d]');
  });

  const failsOnlyInSearch: ProjectModel = (history, { isConfirmation }) =>
    isConfirmation !== true && /^(lose a|half e)$/.test(history.at(-1) ?? '') ? 'recovery' : 'passed';

  it('is dismissed if it never recurs, but stays in the report', async () => {
    const { verdict, text } = await sweepModel(failOnce('recovery', 'passed'));

    expect(verdict).toBe('pass');
    expect(text).toMatch(/^Dismissed: No recovery/m);
  });

  it.each(['undecided', 'not reached'])('is not dismissed by confirmations that are %s', async (status) => {
    const { verdict, text } = await sweepModel(failOnce('recovery', status));

    expect(verdict).toBe('inconclusive');
    expect(text).toMatch(
      /^Not confirmed: .*\n {2}It happened once\.\n {2}An attempt to reproduce it was inconclusive/m,
    );
  });

  it('is not dismissed by a confirmation that ends before its last fault', async () => {
    const failsOnce = failOnce('recovery', 'passed');
    const stopsEarly: ProjectModel = (history, request) =>
      request.isConfirmation === true && history.length === 6 ? 'cut short' : failsOnce(history, request);

    const { verdict, text } = await sweepModel(stopsEarly);

    expect(verdict).toBe('inconclusive');
    expect(text).toContain('the run ended after 5 of 12 faults');
  });

  it('is not dismissed twice', async () => {
    const { verdict, text } = await sweepModel(failsOnlyInSearch);

    expect(verdict).toBe('inconclusive');
    expect(text).toMatch(/^Not confirmed: No recovery.*\n {2}It happened in 2 runs/m);
  });

  describe('on a machine whose fault-free starts have become slow', () => {
    it('is no finding if longer limits are enough', async () => {
      const recoversSlowly: ProjectModel = (history, { graceMs = 0 }) =>
        history.at(-1)?.endsWith(' db') === true && graceMs < 20_000 ? 'recovery' : 'passed';
      const options = { state: createSweepState([SERVICE_POINT]), jobs: 4 };

      expect((await sweepModel(recoversSlowly, { ...options, slowdown: 4 })).verdict).toBe('pass');
      expect((await sweepModel(recoversSlowly, options)).verdict).toBe('fail');
    });

    it('is avoided by longer limits for the trials that restart a service', async () => {
      const state = createSweepState([SERVICE_POINT]);

      const { projects } = await sweepModel(() => 'passed', { state, jobs: 1, slowdown: 4 });

      expect(projects.requests.at(-1)?.graceMs).toBe(30_000);
    });

    it('gives the later trials longer limits and fewer copies, as soon as its suspects have passed', async () => {
      const state = createSweepState(Array.from('abcdefghijklmnopqrstuvwxyz', createMessagePoint));

      const { verdict, projects } = await sweepModel(failOnce('recovery', 'passed'), {
        state,
        jobs: 2,
        slowdown: 4,
      });

      const repetitions = projects.requests.findIndex(
        ({ trials, isConfirmation }) => isConfirmation === true && trials.length === 12,
      );
      const laterRuns = projects.requests
        .slice(repetitions)
        .filter(({ isConfirmation }) => isConfirmation !== true);
      const pauses = laterRuns
        .slice(1)
        .map(({ startedAtMs }, index) => startedAtMs - (laterRuns[index]?.startedAtMs ?? 0));
      expect([verdict, ...new Set(laterRuns.map(({ graceMs }) => graceMs))]).toEqual(['pass', 30_000]);
      // A run of at least four trials takes 40 s or more.
      expect(Math.min(...pauses)).toBeGreaterThanOrEqual(40_000);
    });

    it('differs from a repeated insert, which counts at once', async () => {
      const { record } = await sweepModel(failAt({ 'lose a': 'no-repeated-writes' }), { maxRuns: 1 });

      const { findings } = await sweepModel(failAt({ 'lose a': 'no-repeated-writes' }), {
        record,
        slowdown: 4,
        maxRuns: 1,
      });

      expect(listCauses(findings)).toEqual([['lose a']]);
    });

    it('is a finding if the project does not recover with longer limits either', async () => {
      const { findings } = await sweepModel(failAt({ 'lose a': 'recovery' }), { slowdown: 4 });

      expect(listCauses(findings)).toEqual([['lose a']]);
    });
  });
});

describe('a sweep that ends early', () => {
  it('leaves time for a confirmation, does not pass, and goes on from its record', async () => {
    const first = await sweepModel(SOUND_PROJECT, { budgetMs: 45_000 });
    const second = await sweepModel(SOUND_PROJECT, { record: first.record });

    expect([first.verdict, second.verdict]).toEqual(['inconclusive', 'pass']);
    expect(first.projects.nowMs).toBeLessThan(35_000);
    expect(first.projects.executedKeys.length + second.projects.executedKeys.length).toBe(30);
  });

  it('lists only the suspects that remain, and does not repeat the others when it is resumed', async () => {
    const model = failAtEnd('lose-response b');
    const whole = await sweepModel(model, { failFast: true });

    const first = await sweepModel(model, { failFast: true, maxRuns: 3 });
    const second = await sweepModel(model, { failFast: true, record: first.record });

    const passedAttempts = first.progress.attempts.filter(({ failure }) => failure === null);
    const clearedKeys = passedAttempts.flatMap(({ trials }) => trials.map(getTrialKey));
    expect(clearedKeys).not.toEqual([]);
    expect(first.text).toMatch(/^Lost item: .* The cause is not known\.$/m);
    expect(first.findings[0]?.suspects.map(getTrialKey).filter((key) => clearedKeys.includes(key))).toEqual(
      [],
    );
    expect([...first.projects.executedKeys, ...second.projects.executedKeys]).toEqual(
      whole.projects.executedKeys,
    );
  });

  it('makes one statement about a time limit that it has repeated once', async () => {
    const { verdict, text } = await sweepModel(failAt({ 'lose a': 'recovery' }), { maxRuns: 2 });

    expect(verdict).toBe('inconclusive');
    expect(text).toContain(
      [
        'Not confirmed: No recovery: the project does not work again when the request is lost [a].',
        '  It happened again in 1 of 1 runs.',
        '  The search ended before all runs that confirm this had taken place.',
      ].join('\n'),
    );
    expect(text).toMatch(/: 1 suspected, \d+ not run\. Findings: 1 not confirmed\.$/);
  });

  it('adds the evidence from before it was resumed to the later evidence', async () => {
    const { record } = await sweepModel(failAt({ 'lose a': 'recovery' }), { maxRuns: 2 });

    const { verdict, text } = await sweepModel(SOUND_PROJECT, { record });

    expect(verdict).toBe('inconclusive');
    expect(text).toContain('It happened again in 1 of 5 runs.');
  });

  it('at its first finding goes on to the next one when it is resumed', async () => {
    const model = failAt({ 'lose a': 'stays-up', 'half e': 'no-lost-items' });
    const first = await sweepModel(model, { failFast: true });
    const second = await sweepModel(model, { failFast: true, record: first.record });

    expect([listCauses(first.findings), listCauses(second.findings)]).toEqual([
      [['lose a']],
      [['lose a'], ['half e']],
    ]);
  });

  it('at its first finding does not wait for a long trial', async () => {
    const state = createSweepState([createMessagePoint('a'), SERVICE_POINT]);

    const { verdict, projects } = await sweepModel(failAt({ 'lose a': 'stays-up' }), {
      state,
      jobs: 2,
      failFast: true,
    });

    const longRun = projects.requests.find(({ trials }) =>
      trials.map(getTrialKey).includes('long-outage db'),
    );
    expect([verdict, longRun?.signal?.aborted]).toEqual(['fail', true]);
  });

  it('gives up if its runs keep ending without a result', async () => {
    const { verdict, text } = await sweepModel(() => 'undecided');

    expect(verdict).toBe('error');
    expect(text).toContain('its runs keep ending without a result: a call never succeeded: 401');
  });
});

/** Fails the third trial of the sweep. Each confirmation then ends with the given status. */
function failOnce(checker: string, confirmationStatus: string): ProjectModel {
  let trialCount = 0;
  return (_history, request) => {
    trialCount += 1;
    if (request.isConfirmation === true) return confirmationStatus;
    return trialCount === 3 ? checker : 'passed';
  };
}

/** The trial loses an item, which only the checks at the end of its run notice. */
function failAtEnd(key: string): ProjectModel {
  return (history, { trials }) => {
    const isLastTrial = history.length >= trials.length && history.at(-1) === trials.map(getTrialKey).at(-1);
    return isLastTrial && history.includes(key) ? 'no-lost-items' : 'passed';
  };
}

function observe(checker: string, suspects: readonly Trial[]) {
  const failure = { evidence: createEvidence(checker), suspects, history: suspects };
  return createObservation({ failure }, { seed: 1, endedAtMs: 0 });
}

function listCauses(findings: readonly Finding[]): readonly (readonly string[] | undefined)[] {
  return findings.map(({ cause }) => cause?.trials.map(getTrialKey));
}
