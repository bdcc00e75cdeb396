/** The workflows, the action and the GitLab job call the scripts in .ci, and have no commands of their own. */
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { needs, POSIX_SHELL } from '../../chaos/test/support/requirements.ts';
import { ONLY_AT_NIGHT, readCiSteps, ROOT } from './definition.ts';

const RUN_STEP = '.ci/run "$STEP"';
const ALSO_AFTER_FAILURE = '${{ !cancelled() }}';
const JobStep = z.object({
  run: z.string().optional(),
  if: z.string().optional(),
  env: z.record(z.string(), z.string()).default({}),
  'continue-on-error': z.unknown().optional(),
});
const Job = z.object({
  'runs-on': z.string(),
  needs: z.string().optional(),
  if: z.string().optional(),
  'continue-on-error': z.unknown().optional(),
  strategy: z.object({ matrix: z.looseObject({ step: z.array(z.string()).default([]) }) }).optional(),
  steps: z.array(JobStep),
});
const Workflow = z.object({ on: z.record(z.string(), z.unknown()), jobs: z.record(z.string(), Job) });

const WORKFLOWS = globSync('.github/workflows/*', { cwd: ROOT }).map(readText);

needs(POSIX_SHELL).describe('the workflows', () => {
  it('run every step at its time, and nothing else', () => {
    expect(findWorkflowDrift(WORKFLOWS)).toEqual([]);
  });

  it.each([
    ['a missing step', '          - wine\n', '', 'no Linux job runs wine'],
    ['an unknown step', '[demo, test]', '[demo, tests]', 'unknown step tests'],
    ['a step at the wrong time', '- sweep\n', '- sweep\n          - wine\n', 'wine at the wrong time'],
    [
      'a command of their own',
      '      - *step\n',
      '      - *step\n      - run: npm test\n',
      'command: npm test',
    ],
    ['a step that is switched off', '- &step\n', "- &step\n        if: 'false'\n", 'must always count'],
    ['a merge that a failed shard skips', `\n    if: ${ALSO_AFTER_FAILURE}`, '', 'must always count'],
    [
      'a failure that is ignored',
      '  linux:\n',
      '  linux:\n    continue-on-error: true\n',
      'must always count',
    ],
  ])('are refused with %s', (_, right, wrong, problem) => {
    const drifted = WORKFLOWS.map((text) => text.replace(right, wrong));
    expect(findWorkflowDrift(drifted)).toContainEqual(expect.stringContaining(problem));
  });
});

needs(POSIX_SHELL).describe('the steps', () => {
  it('have different names', () => {
    const names = readCiSteps().map(({ name }) => name);
    expect(names).toEqual([...new Set(names)]);
  });

  it("run the README's test command by default", () => {
    expect(readCiSteps()).toContainEqual({ name: 'test', group: 'default', command: 'npm test' });
  });

  it('run every system test', () => {
    const selected = readCiSteps()
      .flatMap(({ command }) => command.match(/(?<=test:system --)( \w[\w/-]+)+/g) ?? [])
      .flatMap((paths) => paths.trim().split(' '));
    const tests = globSync('{,*/}test/**/*.system.ts', { cwd: ROOT }).map((file) =>
      file.replace('.system.ts', '').replaceAll(path.sep, '/'),
    );
    expect(tests).toContain('gate/test/mutants');
    const forgotten = tests.filter(
      (test) => !selected.includes(test) && !selected.includes(path.posix.dirname(test)),
    );
    expect(forgotten).toEqual([]);
  });

  it('run the gate of every shipped target that has known results', () => {
    const commands = readCiSteps().map(({ command }) => command);
    // The shop has planted bugs instead, which the system tests `package` and `sweep` find.
    const targets = globSync('{chaos/examples,gate/targets}/*/target.yml', { cwd: ROOT }).filter(
      (file) => !file.includes('shop'),
    );
    expect(
      targets.filter((file) => !commands.some((command) => command.includes(file.replaceAll(path.sep, '/')))),
    ).toEqual([]);
  });
});

describe.each(['action.yml', 'gitlab.yml'])('%s', (file) => {
  const text = readText(file);

  it('calls the shared script, and neither npm nor Node', () => {
    const code = JSON.stringify(parse(text)).replaceAll(/"(image|description|name)":".*?"/g, '');
    expect(code).toContain('/.ci/check-target');
    expect(code).not.toMatch(/\b(npm|npx|node|node_modules)\b/);
  });

  it('offers every option of that script', () => {
    const options = new Set(readText('.ci/check-target').match(/AETHEL_LAB_\w+/g));
    // Each template keeps the reports where its CI system collects them.
    options.delete('AETHEL_LAB_RESULTS');
    expect([...options].filter((option) => !text.includes(option))).toEqual([]);
  });
});

/** @returns a sentence for each difference between the workflows and .ci/steps.sh */
function findWorkflowDrift(workflowTexts: readonly string[]): readonly string[] {
  const steps = readCiSteps();
  const jobs = workflowTexts.flatMap(parseJobs);
  const problems = jobs.flatMap(findCommandProblems);

  for (const job of jobs) {
    for (const name of job.stepNames) {
      const step = steps.find((candidate) => candidate.name === name);
      if (step === undefined) problems.push(`${job.id} runs the unknown step ${name}`);
      else if (job.isNightly !== (step.group === 'nightly'))
        problems.push(`${job.id} runs ${name} at the wrong time`);
    }
  }

  const linuxJobs = jobs.filter((job) => job['runs-on'].startsWith('ubuntu'));
  const namesOnLinux = new Set(linuxJobs.flatMap((job) => job.stepNames));
  const missing = steps.filter(({ name }) => !namesOnLinux.has(name));
  return [...problems, ...missing.map(({ name }) => `no Linux job runs ${name}`)];
}

function parseJobs(workflowText: string) {
  const { on: events, jobs } = Workflow.parse(parse(workflowText));
  const runsOnChanges = 'push' in events && 'pull_request' in events;
  return Object.entries(jobs).map(([id, job]) => ({
    ...job,
    id,
    isNightly: 'schedule' in events && (!runsOnChanges || job.if === ONLY_AT_NIGHT),
    isReached: 'schedule' in events || runsOnChanges,
    stepNames: job.strategy?.matrix.step ?? [],
  }));
}

function findCommandProblems(job: ReturnType<typeof parseJobs>[number]): string[] {
  const ownCommands = job.steps.flatMap(({ run }) => (run === undefined || run === RUN_STEP ? [] : [run]));
  const problems = ownCommands.map((command) => `${job.id} has its own command: ${command}`);
  if (job.stepNames.length === 0) return problems;

  const call = job.steps.find(({ run, env }) => run === RUN_STEP && env['STEP'] === '${{ matrix.step }}');
  // By default, a job is skipped if a job that it needs has failed.
  const usualCondition = job.needs === undefined ? undefined : ALSO_AFTER_FAILURE;
  const isJobRun =
    job.isReached && (job.if === usualCondition || (job.if === ONLY_AT_NIGHT && job.isNightly));
  const isCallRun = call !== undefined && call.if === undefined;
  const isFailureIgnored = (job['continue-on-error'] ?? call?.['continue-on-error']) !== undefined;
  if (!isJobRun || !isCallRun || isFailureIgnored) problems.push(`the steps of ${job.id} must always count`);
  return problems;
}

function readText(file: string): string {
  return readFileSync(path.join(ROOT, file), 'utf8');
}
