/** `chaos adversaries`: each adversary attacks a cluster of its own, one after the other. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../sim/usage-error.ts';
import type { Backend } from '../core/cluster.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { Progress } from '../report/progress.ts';
import { FILES, newRunId, writeJson } from '../core/run/run-directory.ts';
import { fight, type Fight } from './fight.ts';
import { ADVERSARIES } from './table.ts';

export interface AdversariesOptions {
  /** part of an adversary's name; null: all */
  readonly only: string | null;
  readonly backend: Backend;
  readonly isWeakened: boolean;
  readonly results: string;
}

/** @returns the exit code: it passes if no adversary does harm, or with weakened nodes if each one does */
export async function performAdversaries(options: AdversariesOptions, signal: AbortSignal): Promise<number> {
  const { only, backend, isWeakened } = options;
  const named = ADVERSARIES.filter(({ name }) => name.includes(only ?? ''));
  if (named.length === 0) throw new UsageError(`no adversary has ${only} in its name`);
  const skipped = named.filter(({ weakness }) => isWeakened && weakness.length === 0);
  const adversaries = named.filter((one) => !skipped.includes(one));
  const undefended = `there is no defence to remove for ${skipped.map(({ name }) => name).join(', ')}`;
  if (adversaries.length === 0) throw new UsageError(undefended);
  if (skipped.length > 0) console.log(`skipped: ${undefended}`);
  const wanted = isWeakened ? 'harmed' : 'withstood';
  // This directory does not become `latest`: there is nothing in it to replay or pack.
  const directory = path.resolve(options.results, `adversaries-${newRunId()}`);
  mkdirSync(directory, { recursive: true });
  const progress = new Progress(process.stdout, process.env);
  const fights: (Omit<Fight, 'logs'> & { readonly name: string })[] = [];
  for (const adversary of adversaries) {
    const { name, tries } = adversary;
    progress.step(`${name}: ${tries}`);
    const { logs, end, reason } = await fight(adversary, { backend, isWeakened, runId: newRunId(), signal });
    for (const [node, log] of Object.entries(logs))
      writeFileSync(path.join(directory, `${name}-${node}.log`), log);
    fights.push({ name, end, reason });
    writeJson(directory, FILES.results, { backend, isWeakened, fights });
    progress.line(end === wanted, `${name}: ${end}${reason === '' ? '' : `, ${reason}`}`);
  }
  const wrong = fights.filter(({ end }) => end !== wanted);
  const good = `${fights.length - wrong.length} of ${fights.length}`;
  console.log(
    isWeakened ? `\n${good} attacks harmed nodes without their defence` : `\n${good} attacks were withstood`,
  );
  console.log(`results and logs: ${directory}`);
  if (wrong.length === 0) return EXIT_CODES.pass;
  return wrong.every(({ end }) => end === 'unproven') ? EXIT_CODES.inconclusive : EXIT_CODES.fail;
}
