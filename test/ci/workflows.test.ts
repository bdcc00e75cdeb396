/** Rules for GitHub's workflows that no linter knows. */
import { readdirSync, readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';
import { ONLY_AT_NIGHT } from './definition.ts';

const FOLDER = new URL('../../.github/workflows/', import.meta.url);
const WORKFLOWS = readdirSync(FOLDER).map((name) => readFileSync(new URL(name, FOLDER), 'utf8'));
const ACTION = readFileSync(new URL('../../action.yml', import.meta.url), 'utf8');

/** Others, such as pull_request_target, run on main and so get its secrets, but a pull request sets them off. */
const TRIGGERS = ['push', 'pull_request', 'schedule', 'workflow_dispatch'];
const GUARDED_KEY = "${{ github.event_name != 'pull_request' && secrets.EVIDENCE_KEY || '' }}";
const GUARDED_ENVIRONMENT = "${{ github.event_name == 'pull_request' && 'pull-request' || 'evidence' }}";

const Jobs = z.object({ jobs: z.record(z.string(), z.record(z.string(), z.unknown())) });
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

it('never runs a pull request in the environment that holds the evidence key', () => {
  const jobs = WORKFLOWS.flatMap((text) => Object.values(Jobs.parse(parse(text)).jobs));
  const jobsWithKey = jobs.filter((job) =>
    /EVIDENCE_KEY|"environment":"[^"]*evidence/.test(JSON.stringify(job)),
  );
  expect(jobsWithKey).not.toEqual([]);
  const exposed = jobsWithKey.filter(
    (job) => job['environment'] !== GUARDED_ENVIRONMENT && job['if'] !== ONLY_AT_NIGHT,
  );
  expect(exposed).toEqual([]);
});

function leaksOf(text: string): readonly string[] {
  const workflow: unknown = parse(text);
  const triggers = Object.keys(Workflow.parse(workflow).on).filter((name) => !TRIGGERS.includes(name));
  const secrets = JSON.stringify(workflow)
    .replaceAll(GUARDED_KEY, '')
    .match(/\bsecrets\b.{0,20}/gi);
  return [...triggers, ...(secrets ?? [])];
}
