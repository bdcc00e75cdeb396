/** What the shell steps of action.yml and gitlab.yml select for upload. A stand-in for the lab writes the results. */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parse } from 'yaml';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { needs, POSIX_SHELL } from '../../chaos/test/support/requirements.ts';
import { ROOT } from './definition.ts';

const FAILING_LAB = `#!/bin/sh
mkdir -p "$AETHEL_LAB_RESULTS/sweep-1/shared" && cd "$AETHEL_LAB_RESULTS" && ln -s sweep-1 latest
touch latest/api.log latest/junit.xml latest/shared/junit.xml latest/shared/SHAREABLE.txt
exit 1`;
const SHARED_FILES = ['SHAREABLE.txt', 'junit.xml'];

needs(POSIX_SHELL).describe.each([
  ['action.yml', listUploadsOfAction],
  ['gitlab.yml', listUploadsOfTemplate],
])('%s', (_file, listUploads) => {
  it('uploads only the shared files', () => {
    expect(listUploads('false')).toEqual(SHARED_FILES);
  });

  it('uploads the logs on request', () => {
    expect(listUploads('true')).toContain('api.log');
  });
});

function listUploadsOfAction(uploadsPrivate: string): readonly string[] {
  const { runs } = readYaml('action.yml') as { runs: { steps: { id?: string; run: string }[] } };
  const directory = runScript(runs.steps.find(({ id }) => id === 'lab')?.run ?? '', {
    UPLOAD_PRIVATE: uploadsPrivate,
  });

  const report = /^report=(.*)$/m.exec(readFileSync(path.join(directory, 'output'), 'utf8'))?.[1] ?? '';
  return listFileNames(report);
}

function listUploadsOfTemplate(uploadsPrivate: string): readonly string[] {
  const { '.aethel-chaos': job } = readYaml('gitlab.yml') as {
    '.aethel-chaos': { script: string[]; artifacts: { paths: string[] } };
  };
  const directory = runScript(job.script.join('\n'), { UPLOAD_PRIVATE_RESULTS: uploadsPrivate });

  return job.artifacts.paths.flatMap((artifact) => listFileNames(path.join(directory, artifact)));
}

/** Runs a step in a new project, and returns the project's directory. */
function runScript(script: string, variables: Readonly<Record<string, string>>): string {
  const [project, lab] = [newDirectory(), newDirectory()];
  mkdirSync(path.join(lab, '.ci'));
  writeFileSync(path.join(lab, '.ci', 'check-target'), FAILING_LAB, { mode: 0o755 });

  const runnerVariables = {
    lab,
    GITHUB_ACTION_PATH: lab,
    GITHUB_OUTPUT: 'output',
    RUNNER_TEMP: newDirectory(),
  };
  const env = { ...process.env, ...runnerVariables, ...variables };
  expect(spawnSync('bash', ['-eo', 'pipefail', '-c', script], { cwd: project, env }).status).toBe(1);
  return project;
}

function listFileNames(directory: string): readonly string[] {
  const names = globSync('**/*.*', { cwd: directory }).map((file) => path.basename(file));
  return [...new Set(names)].toSorted();
}

function readYaml(file: string): unknown {
  return parse(readFileSync(path.join(ROOT, file), 'utf8'));
}
