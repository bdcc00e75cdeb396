/**
 * Creates and reads the directory of a run, `chaos-results/<run>/`. The directory contains everything that is needed to
 * check the run again without its cluster. The link `chaos-results/latest` points to the newest run.
 */
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { randomInt } from 'node:crypto';
import { z } from 'zod';
import type { ZodType } from 'zod';
import { getErrorMessage } from '../util/error-message.ts';
import { EvidenceFile, GateResults, RunPlan, RunResults } from './results.ts';

/** The names of the files in the directory of a run. */
export const RUN_FILES = {
  results: 'results.json',
  evidence: 'evidence.json',
  schedule: 'schedule.json',
  history: 'history.jsonl',
  junit: 'junit.xml',
  report: 'report.html',
  stepLog: 'steps.log',
} as const;

const LATEST_LINK_NAME = 'latest';

/** Returns a unique id such as `20250131-235959-0a3f`: the UTC date and time, followed by four random hex digits. */
export function createRunId(): string {
  // The first 19 characters of an ISO time have the form 2025-01-31T23:59:59.
  const isoTime = new Date().toISOString().slice(0, 19);
  const sortableTime = isoTime.replaceAll(/[-:]/g, '').replace('T', '-');
  const randomSuffix = randomInt(0x1_0000).toString(16).padStart(4, '0');
  return `${sortableTime}-${randomSuffix}`;
}

/** The directory for a run's files cannot be created. The message names the path and the cause. */
export class ResultsUnwritableError extends Error {
  readonly code = 'results_unwritable';
}

/**
 * Creates the directory of a run, and points the link `latest` to it.
 *
 * @returns the path of the new directory
 * @throws ResultsUnwritableError if the directory cannot be created
 */
export function makeRunDirectory(resultsDirectory: string, runId: string): string {
  const directory = path.join(resultsDirectory, runId);
  try {
    mkdirSync(directory, { recursive: true });
  } catch (cause) {
    throw new ResultsUnwritableError(
      `cannot write reports: ${getErrorMessage(cause)}. Choose a writable directory with --results`,
      { cause },
    );
  }

  const linkPath = path.join(resultsDirectory, LATEST_LINK_NAME);
  try {
    const existingEntry = lstatSync(linkPath, { throwIfNoEntry: false });
    if (existingEntry?.isSymbolicLink() === true) rmSync(linkPath, { force: true });
    symlinkSync(runId, linkPath, process.platform === 'win32' ? 'junction' : 'dir');
  } catch {
    // The link is only a convenience. The file system may not support links, or another run may be creating it too.
  }
  return directory;
}

export function writeJson(directory: string, fileName: string, value: unknown): void {
  writeFileSync(path.join(directory, fileName), `${JSON.stringify(value, null, 2)}\n`);
}

/** The files of a run are missing or invalid. The message names the run and the cause. */
export class RunUnreadableError extends Error {
  readonly code = 'run_unreadable';
}

/**
 * Returns the real path of the directory of an earlier run.
 *
 * @param pathOrId the path of the directory, the id of a run in `resultsDirectory`, or `latest`
 * @throws RunUnreadableError if there is no such run
 */
export function findRun(pathOrId: string, resultsDirectory: string): string {
  const candidates = [path.resolve(pathOrId), path.join(resultsDirectory, pathOrId)];
  const directory = candidates.find((candidate) => isFile(path.join(candidate, RUN_FILES.results)));
  if (directory !== undefined) return realpathSync(directory);

  const problem = candidates.some((candidate) => existsSync(candidate))
    ? `${pathOrId} is not the directory of a run. A sweep has many runs, and each finding names the report of one`
    : `there is no run ${pathOrId} in the current directory or in ${resultsDirectory}`;
  throw new RunUnreadableError(
    `${problem}. Pass the id of a run, or the directory that contains its results.json`,
  );
}

/** @throws RunUnreadableError if the run's results.json is missing or invalid */
export function readResults(directory: string): RunResults {
  return readJsonFile(RunResults, directory, RUN_FILES.results);
}

/** @throws RunUnreadableError if the run's schedule.json is missing or invalid */
export function readRunPlan(directory: string): RunPlan {
  return readJsonFile(RunPlan, directory, RUN_FILES.schedule);
}

/** @throws RunUnreadableError if the run's evidence.json is missing or invalid */
export function readEvidence(directory: string): EvidenceFile {
  return readJsonFile(EvidenceFile, directory, RUN_FILES.evidence);
}

/**
 * Reads the results of a gate, which is the series of runs that a system under test must pass.
 *
 * @throws RunUnreadableError if the gate's results.json is missing or invalid
 */
export function readGate(directory: string): GateResults {
  return readJsonFile(GateResults, directory, RUN_FILES.results);
}

/**
 * Reads the results of either a single run or a gate.
 * @throws RunUnreadableError if results.json is missing or invalid
 */
export function readRunOrGate(directory: string): RunResults | GateResults {
  return readJsonFile(z.union([RunResults, GateResults]), directory, RUN_FILES.results);
}

function readJsonFile<T>(schema: ZodType<T>, directory: string, fileName: string): T {
  const file = path.join(directory, fileName);
  let json: unknown;
  try {
    json = JSON.parse(readFileSync(file, 'utf8'));
  } catch (error) {
    throw new RunUnreadableError(`${file}: ${getErrorMessage(error)}`);
  }

  const result = schema.safeParse(json);
  if (result.success) return result.data;

  const [issue] = result.error.issues;
  const fieldPath = issue?.path.join('.') ?? '';
  throw new RunUnreadableError(`${file}: ${fieldPath} ${issue?.message ?? 'is invalid'}`);
}

function isFile(filePath: string): boolean {
  return statSync(filePath, { throwIfNoEntry: false })?.isFile() ?? false;
}
