/**
 * The directory of a run, `chaos-results/<run>/`, with everything needed to judge it again without the cluster.
 * `chaos-results/latest` points to the newest one.
 */
import {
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
import { errorMessage } from '../util/error-message.ts';
import { EvidenceFile, GateResults, RunPlan, Results } from './results.ts';

export const FILES = {
  results: 'results.json',
  evidence: 'evidence.json',
  schedule: 'schedule.json',
  history: 'history.jsonl',
  junit: 'junit.xml',
  report: 'report.html',
  stepLog: 'steps.log',
} as const;

const LATEST = 'latest';

/** Sortable by time, and unique. */
export function newRunId(): string {
  const time = new Date().toISOString().slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-');
  return `${time}-${randomInt(0x1_0000).toString(16).padStart(4, '0')}`;
}

/** The message says where reports cannot be written, and why. */
export class ResultsUnwritableError extends Error {
  readonly code = 'results_unwritable';
}

/** @returns its path; `latest` names it from now on. Throws ResultsUnwritableError. */
export function makeRunDirectory(resultsIn: string, runId: string): string {
  const directory = path.join(resultsIn, runId);
  try {
    mkdirSync(directory, { recursive: true });
  } catch (cause) {
    const why = errorMessage(cause);
    throw new ResultsUnwritableError(`cannot write reports: ${why}`, { cause });
  }
  const link = path.join(resultsIn, LATEST);
  try {
    if (lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() === true) rmSync(link, { force: true });
    symlinkSync(runId, link, process.platform === 'win32' ? 'junction' : 'dir');
  } catch {
    // Links may be unsupported, and two runs may compete for this one. Only the directory itself matters.
  }
  return directory;
}

export function writeJson(directory: string, name: string, value: unknown): void {
  writeFileSync(path.join(directory, name), `${JSON.stringify(value, null, 2)}\n`);
}

/** The message says which run cannot be read, and why. */
export class RunUnreadableError extends Error {
  readonly code = 'run_unreadable';
}

/** @param run a directory, or a run's id in `resultsIn`, or `latest`. Throws RunUnreadableError. */
export function findRun(run: string, resultsIn: string): string {
  const places = [path.resolve(run), path.join(resultsIn, run)];
  const found = places.find((place) => isFile(path.join(place, FILES.results)));
  if (found === undefined) throw new RunUnreadableError(`there is no run ${run} here or in ${resultsIn}`);
  return realpathSync(found);
}

/** Throws RunUnreadableError. */
export function readResults(directory: string): Results {
  return readAs(Results, directory, FILES.results);
}

/** Throws RunUnreadableError. */
export function readRunPlan(directory: string): RunPlan {
  return readAs(RunPlan, directory, FILES.schedule);
}

/** Throws RunUnreadableError. */
export function readEvidence(directory: string): EvidenceFile {
  return readAs(EvidenceFile, directory, FILES.evidence);
}

/** Throws RunUnreadableError. */
export function readGate(directory: string): GateResults {
  return readAs(GateResults, directory, FILES.results);
}

/** Throws RunUnreadableError. */
export function readRunOrGate(directory: string): Results | GateResults {
  return readAs(z.union([Results, GateResults]), directory, FILES.results);
}

function readAs<T>(schema: ZodType<T>, directory: string, name: string): T {
  const file = path.join(directory, name);
  let found: unknown;
  try {
    found = JSON.parse(readFileSync(file, 'utf8'));
  } catch (error) {
    throw new RunUnreadableError(`${file}: ${errorMessage(error)}`);
  }
  const parsed = schema.safeParse(found);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new RunUnreadableError(`${file}: ${issue?.path.join('.') ?? ''} ${issue?.message ?? 'is invalid'}`);
}

function isFile(name: string): boolean {
  return statSync(name, { throwIfNoEntry: false })?.isFile() ?? false;
}
