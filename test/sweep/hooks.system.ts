/** The lab on what only Compose can start: hooks, inline configs and secrets, and optional dependencies (./hooks). */
import { hash } from 'node:crypto';
import { cpSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Lab } from 'aethel-chaos';
import { readResults } from '../../chaos/core/run/run-directory.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { docker } from '../../chaos/test/support/docker.ts';
import { checkProgram, needs } from '../../chaos/test/support/requirements.ts';
import { lab, ROOT, scratch } from '../../chaos/test/targets/lab.ts';

needs(checkProgram('micromamba')).describe('a project with hooks', () => {
  let project: string;
  let target: string;
  beforeEach(() => {
    project = newDirectory();
    target = path.join(project, 'target.yml');
    cpSync(path.join(ROOT, 'test/sweep/hooks'), project, { recursive: true });
    writeFileSync(path.join(project, '.env'), "HOOKS_TOKEN='to$ken'\n");
    mkdirSync(path.join(project, 'data'));
    writeFileSync(path.join(project, 'data/log'), 'original\n');
  });

  it("passes a sweep of its starts, which leaves the user's files unchanged", async () => {
    const hashesBefore = hashFiles(project);

    const options = ['--only', 'start-up', '--jobs', '2', '--out', path.join(scratch, 'resilience')];
    const output = await lab(0, ['sweep', '--target', target, ...options]);

    expect(output).toMatch(/^app starts before db +✓/m);
    expect(output).toMatch(/GET \/schema.* ✓/);
    expect(output).toMatch(/write \/data\/app-state.* ✓/);
    expect(hashFiles(project)).toEqual(hashesBefore);
  });

  it('runs the hooks of a service around its restart', async () => {
    await using running = await Lab.target(target).resultsIn(scratch).start();
    await running.run([{ restart: 'app', how: 'sigterm' }]);

    // The first three lines after the original one come from the first start.
    const { output } = await running.node('db').exec(['tail', '-n', '+5', '/data/log']);
    expect(output).toBe('pre_stop\npost_start\n');
  });

  it.each(['db', 'app'])('names a hook of %s that fails, and removes its container', async (service) => {
    const failingHook = `services: { ${service}: { pre_start: !override [{ command: [sh, -c, 'exit 7'] }] } }`;
    writeFileSync(path.join(project, 'failing.yml'), failingHook);
    writeFileSync(target, readFileSync(target, 'utf8').replace('compose.yml', 'compose.yml, failing.yml'));

    const results = newDirectory();
    await expect(Lab.target(target).resultsIn(results).start()).rejects.toThrow(
      `service "${service}" pre_start[0] exited with code 7`,
    );

    const { runId, cleanUp } = readResults(path.join(results, 'latest'));
    expect(cleanUp.leftovers).toEqual([]);
    const filter = `label=com.docker.compose.project=aethel-lab-${runId}`;
    expect(await docker(['ps', '--all', '--quiet', '--filter', filter])).toBe('');
  });

  it('ends a start whose hook never ends', async () => {
    const hangingHook = 'services: { db: { post_start: !override [{ command: [sleep, infinity] }] } }';
    writeFileSync(path.join(project, 'hanging.yml'), hangingHook);
    const targetText = readFileSync(target, 'utf8').replace('compose.yml', 'compose.yml, hanging.yml');
    writeFileSync(target, `${targetText}start-limit: 5s\n`);

    const results = newDirectory();
    await expect(Lab.target(target).resultsIn(results).start()).rejects.toThrow(
      'Compose had not started the project after 60 s',
    );
    expect(readResults(path.join(results, 'latest')).cleanUp.leftovers).toEqual([]);
  });
});

function hashFiles(directory: string): Readonly<Record<string, string>> {
  const entries = globSync('**', { cwd: directory }).map((name) => {
    const file = path.join(directory, name);
    const stats = statSync(file);
    const content = stats.isFile() ? hash('sha256', readFileSync(file)) : 'directory';
    return [name, `${content} ${stats.mode} ${stats.uid} ${stats.mtimeMs}`] as const;
  });
  return Object.fromEntries(entries);
}
