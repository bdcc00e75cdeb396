/**
 * Updates gate/scenarios/durations.json from the results of gates. The lab balances `--shard` with these times.
 *
 *     node scripts/gate-durations.ts chaos-results/latest [DIRECTORY...]
 */
import { writeFileSync } from 'node:fs';
import type { GateResults } from '../chaos/core/run/results.ts';
import { readGate } from '../chaos/core/run/run-directory.ts';
import storedDurations from '../gate/scenarios/durations.json' with { type: 'json' };

const FILE = new URL('../gate/scenarios/durations.json', import.meta.url);

const directories = process.argv.slice(2);
if (directories.length === 0) throw new Error('pass the directory of a gate, such as chaos-results/latest');

const secondsByBackend: Record<string, Record<string, number>> = { ...storedDurations };
for (const { backend, runs } of directories.map(readGate)) {
  const completeRuns = runs.filter(({ verdict }) => verdict === 'pass' || verdict === 'unsupported');
  const measuredSeconds = Object.fromEntries(completeRuns.flatMap(listScenarioSeconds));
  secondsByBackend[backend] = { ...secondsByBackend[backend], ...measuredSeconds };
}
writeFileSync(FILE, `${JSON.stringify(secondsByBackend, null, 2)}\n`);

/** Divides a run's time among its chapters in proportion to their lengths, which may be in virtual time. */
function listScenarioSeconds(run: GateResults['runs'][number]): readonly (readonly [string, number])[] {
  const { scenario, tookMs, chapters = [{ name: scenario, from: 0, to: 1 }] } = run;
  const totalLength = chapters.reduce((sum, { from, to }) => sum + to - from, 0);
  return chapters.map(({ name, from, to }) => [
    name,
    Math.round((tookMs * (to - from)) / totalLength / 1_000),
  ]);
}
