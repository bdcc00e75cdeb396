/** Finds out from the runs of a sweep when it took place, which version it tested, and which claims it checked. */
import { globSync } from 'node:fs';
import path from 'node:path';
import type { Environment, RunResults } from '../../core/run/results.ts';
import { readResults, RUN_FILES, RunUnreadableError } from '../../core/run/run-directory.ts';
import { findSharedFolder } from '../../report/shared/folder.ts';

export interface SweepOrigin {
  /** The start of the first run, as an ISO 8601 time. */
  readonly startedAt: string;
  /** The environment of the last run. */
  readonly environment: Environment;
  /** The claims that the runs have decided. */
  readonly claims: readonly string[];
}

/**
 * Reads only the shared results of the runs, so the origin may be shared too. Returns null if the directory has no
 * runs, as after a merge of shards.
 */
export function readSweepOrigin(sweepDirectory: string): SweepOrigin | null {
  const runs = globSync(`sweep-*/${RUN_FILES.results}`, { cwd: sweepDirectory })
    .flatMap((file) => readSharedResults(path.join(sweepDirectory, path.dirname(file))) ?? [])
    .toSorted((first, second) => first.startedAt.localeCompare(second.startedAt));
  const firstRun = runs[0];
  const lastRun = runs.at(-1);
  if (firstRun === undefined || lastRun === undefined) return null;

  const decidedChecks = runs.flatMap(({ checks }) => checks).filter(({ verdict }) => verdict !== 'unknown');
  return {
    startedAt: firstRun.startedAt,
    environment: lastRun.environment,
    claims: [...new Set(decidedChecks.map(({ claim }) => claim))],
  };
}

/** Returns null for a run that was killed before it had written all its results. */
function readSharedResults(runDirectory: string): RunResults | null {
  const sharedFolder = findSharedFolder(runDirectory);
  try {
    return sharedFolder === null ? null : readResults(sharedFolder);
  } catch (error) {
    if (error instanceof RunUnreadableError) return null;
    throw error;
  }
}
