/** What keeps the key that signs evidence from strangers' code on GitHub. */
import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';
import { z } from 'zod';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const TEXTS = globSync(['.github/workflows/*.yml', 'action.yml'], { cwd: ROOT }).map((file) =>
  readFileSync(ROOT + file, 'utf8'),
);
const Workflow = z.object({
  on: z.record(z.string(), z.unknown()).default({}),
  jobs: z.record(z.string(), z.looseObject({ if: z.string().optional() })).default({}),
});
const WORKFLOWS = TEXTS.map((text) => Workflow.parse(parse(text)));

it('pins every foreign action to a commit', () => {
  const used = TEXTS.flatMap((text) =>
    Array.from(text.matchAll(/uses: (\S+)/g), ([, action = '']) => action),
  );
  expect(used.length).toBeGreaterThan(0);
  expect(used.filter((action) => action !== './' && !/@[0-9a-f]{40}$/.test(action))).toEqual([]);
});

it('never runs a pull request in the environment that holds the evidence key', () => {
  const events = WORKFLOWS.flatMap(({ on }) => Object.keys(on));
  expect(events.filter((event) => ['pull_request_target', 'workflow_run'].includes(event))).toEqual([]);
  const jobs = WORKFLOWS.flatMap((workflow) => Object.values(workflow.jobs));
  const withKey = jobs.filter((job) => /EVIDENCE_KEY|"environment":"[^"]*evidence/.test(JSON.stringify(job)));
  expect(withKey.length).toBeGreaterThan(0);
  const exposed = withKey.filter(
    (job) =>
      job['environment'] !== "${{ github.event_name == 'pull_request' && 'pull-request' || 'evidence' }}" &&
      job.if !== "github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'",
  );
  expect(exposed).toEqual([]);
});
