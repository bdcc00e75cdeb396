/** Rules for GitHub's workflows that no linter knows. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';
import { newDirectory } from '../support/directory.ts';

const FOLDER = new URL('../../.github/workflows/', import.meta.url);
const WORKFLOWS = readdirSync(FOLDER).map((name) => readFileSync(new URL(name, FOLDER), 'utf8'));
const ACTION = readFileSync(new URL('../../action.yml', import.meta.url), 'utf8');

/** Others, such as pull_request_target, run on main and so get its secrets, but a pull request sets them off. */
const TRIGGERS = ['push', 'pull_request', 'schedule', 'workflow_dispatch'];
const GUARDED_KEY = "${{ github.event_name != 'pull_request' && secrets.EVIDENCE_KEY || '' }}";

const Workflow = z.object({ on: z.record(z.string(), z.unknown()) });

it('gives no secret to a pull request', () => {
  expect(WORKFLOWS.flatMap(leaksOf)).toEqual([]);
});

it.each([
  ['a key without its guard', GUARDED_KEY, '${{ secrets.EVIDENCE_KEY }}'],
  ['all secrets at once', GUARDED_KEY, '${{ toJSON(secrets) }}'],
  ['a trigger that runs with the secrets of main', '  pull_request:', '  pull_request_target:'],
])('notices %s', (_, right, wrong) => {
  expect(WORKFLOWS.flatMap((text) => leaksOf(text.replace(right, wrong)))).not.toEqual([]);
});

it('pins every foreign action by its commit', () => {
  const used = [...WORKFLOWS, ACTION].flatMap((text) => text.match(/(?<=uses: )[^.\s]\S+/g) ?? []);
  expect(used).not.toEqual([]);
  expect(used.filter((action) => !/@[0-9a-f]{40}$/.test(action))).toEqual([]);
});

(process.platform === 'win32' ? describe.skip : describe)('the step that packs the evidence', () => {
  const Steps = z.array(z.object({ name: z.string().optional(), run: z.string().optional() }));
  const Jobs = z.object({ jobs: z.record(z.string(), z.object({ steps: Steps })) });
  const script = WORKFLOWS.flatMap((text) => Object.values(Jobs.parse(parse(text)).jobs))
    .flatMap(({ steps }) => steps)
    .find(({ name }) => name === 'evidence pack')?.run;

  it.each([
    ['passes if verify has judged every run', 0, true],
    ['passes if its own gate has unsupported runs', 2, true],
    ['fails if verify refuses the pack', 1, false],
    ['fails if the lab fails', 3, false],
  ])('%s', (_, code, passes) => {
    const standIns = `npm() { if [ "$5" = verify ]; then echo verified; return ${code}; fi; }; openssl() { :; }`;
    const { status, stdout } = spawnSync('bash', ['-eo', 'pipefail', '-c', `${standIns}\n${script}`], {
      cwd: newDirectory(),
      encoding: 'utf8',
    });
    expect({ passes: status === 0, stdout }).toEqual({ passes, stdout: 'verified\n' });
  });
});

function leaksOf(text: string): readonly string[] {
  const workflow: unknown = parse(text);
  const triggers = Object.keys(Workflow.parse(workflow).on).filter((name) => !TRIGGERS.includes(name));
  const secrets = JSON.stringify(workflow)
    .replaceAll(GUARDED_KEY, '')
    .match(/\bsecrets\b.{0,20}/gi);
  return [...triggers, ...(secrets ?? [])];
}
