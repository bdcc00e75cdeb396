import { spawnSync } from 'node:child_process';
import {
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { ContainerRuntimeClient } from 'testcontainers';
import { expectCleanAfterDeath } from '../support/lab-death.ts';
import { getRunLabels } from '../../../chaos/backends/docker/engine.ts';
import { makeScratchDirectory, writeRunFile } from '../../../chaos/backends/processes/run-file.ts';
import { cleanUpAbandonedRuns, cleanEngine } from '../../../chaos/cli/clean.ts';
import { needs, SYMBOLIC_LINKS } from '../../../chaos/test/support/requirements.ts';

describe('a lab that is killed in the middle of its faults', () => {
  it.each(['reaper', 'lease'] as const)(
    'leaves no process, no directory and no reaper that clean does not remove (%s)',
    (saviour) => expectCleanAfterDeath('processes', saviour),
    60_000,
  );
});

describe('a scratch directory', () => {
  it('is removed by clean once its maker is dead, and not before', async () => {
    const ours = makeScratchDirectory('test');
    const orphaned = makeScratchDirectory('test');
    try {
      const { pid } = spawnSync(process.execPath, ['--version']);
      const file = path.join(orphaned, 'run.json');
      const run = JSON.parse(readFileSync(file, 'utf8')) as object;
      writeFileSync(file, JSON.stringify({ ...run, harness: pid }));
      expect(await cleanUpAbandonedRuns({ force: false }, () => {})).toBe(0);
      expect([ours, orphaned].map((directory) => existsSync(directory))).toEqual([true, false]);
    } finally {
      for (const directory of [ours, orphaned]) rmSync(directory, { recursive: true, force: true });
    }
  });
});

describe('a run of another machine or PID namespace', () => {
  // No process has this id here. In the other namespace, it may be a live lab.
  const { pid } = spawnSync(process.execPath, ['--version']);

  it.each([
    [false, ['live', 'theirs']],
    [true, []],
  ])('with force=%s, an engine keeps %j', async (force, kept) => {
    const dead = { 'aethel.lab.harness': String(pid) };
    const labels = new Map([
      ['dead', { ...getRunLabels('dead'), ...dead }],
      ['live', getRunLabels('live')],
      ['theirs', { ...getRunLabels('theirs'), ...dead, 'aethel.lab.pid-space': 'other' }],
    ]);
    const said: string[] = [];
    const tally = await cleanEngine(engineWith(labels), force, (line) => said.push(line));
    expect([[...labels.keys()], tally.remainingCount]).toEqual([kept, 0]);
    expect(said.some((line) => line.startsWith('run theirs was started on another machine'))).toBe(!force);
  });

  it('keeps its directory', async () => {
    const directory = makeScratchDirectory('test');
    try {
      const file = path.join(directory, 'run.json');
      const run = JSON.parse(readFileSync(file, 'utf8')) as object;
      writeFileSync(file, JSON.stringify({ ...run, harness: pid, pidSpace: 'other' }));
      expect(await cleanUpAbandonedRuns({ force: false }, () => {})).toBe(0);
      expect(existsSync(directory)).toBe(true);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });

  /** An engine with one container for each entry. Removing a container deletes its entry. */
  function engineWith(labels: Map<string, Record<string, string>>): ContainerRuntimeClient {
    const dockerode = {
      listContainers: async () => Array.from(labels, ([Id, Labels]) => ({ Id, Labels, Names: [] })),
      listNetworks: async () => [],
      listVolumes: async () => ({ Volumes: [] }),
      getContainer: (id: string) => ({ kill: async () => undefined, remove: async () => labels.delete(id) }),
    };
    return { container: { dockerode } } as unknown as ContainerRuntimeClient;
  }
});

describe('what only has the name of a lab directory', () => {
  needs(SYMBOLIC_LINKS).it('is left alone, and named', async () => {
    const base = mkdtempSync(path.join(os.tmpdir(), 'aethel-lab-mine-'));
    const made = ['notes', 'empty', 'copy', 'link', 'results.tar.gz'].map((name) => `${base}-${name}`);
    const [notes = '', empty = '', copy = '', link = '', archive = ''] = made;
    const original = makeScratchDirectory('test');
    const linked = path.join(base, 'linked');
    try {
      const { pid } = spawnSync(process.execPath, ['--version']);
      for (const directory of [notes, empty, linked]) mkdirSync(directory);
      writeFileSync(path.join(notes, 'run.json'), '{"mine":true}');
      writeFileSync(archive, 'mine');
      const run = JSON.parse(readFileSync(path.join(original, 'run.json'), 'utf8')) as object;
      const linkedRun = { ...run, harness: pid, name: path.basename(link) };
      writeFileSync(path.join(linked, 'run.json'), JSON.stringify(linkedRun));
      symlinkSync(linked, link);
      mkdirSync(copy);
      writeFileSync(path.join(copy, 'run.json'), JSON.stringify({ ...run, harness: pid }));
      const said: string[] = [];
      expect(await cleanUpAbandonedRuns({ force: false }, (line) => said.push(line))).toBe(0);
      expect(made.filter((place) => !existsSync(place))).toEqual([]);
      expect(readdirSync(linked)).toEqual(['run.json']);
      expect(said).toContain(`${empty} was not removed, because it is not marked as a directory of the lab`);
    } finally {
      for (const place of [base, original, ...made]) rmSync(place, { recursive: true, force: true });
    }
  });
});

describe('a run file', () => {
  it('is replaced and never rewritten, so that a kill cannot leave half of it', () => {
    const directory = makeScratchDirectory('test');
    try {
      const before = path.join(directory, 'before');
      linkSync(path.join(directory, 'run.json'), before);
      writeRunFile(directory, [7]);
      expect(JSON.parse(readFileSync(before, 'utf8'))).toMatchObject({ nodes: [] });
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });
});
