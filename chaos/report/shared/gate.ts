/** Assembles the shared files of a gate from those of its runs (see ./folder.ts). */
import { summarizeRunForGate } from '../../core/run/results.ts';
import type { CompletedGate, GateAttempt } from '../../core/run/results.ts';
import { readEvidence, readResults, RUN_FILES, writeJson } from '../../core/run/run-directory.ts';
import { applyKnownFailures } from '../../core/run/verdict.ts';
import { copySharedRun, createSharedFolder } from './folder.ts';

/** Writes the runs and results.json into the gate's shared folder, and returns the gate as that folder has it. */
export function writeSharedGate(gate: CompletedGate): CompletedGate {
  const directory = createSharedFolder(gate.directory);

  const attempts = gate.attempts.map((attempt): GateAttempt => {
    const runDirectory = copySharedRun(attempt.directory, directory);
    const results = readResults(runDirectory);
    const { proofs } = readEvidence(runDirectory);
    const { reasons } = applyKnownFailures(attempt.knownFailures, results);
    return { ...attempt, directory: runDirectory, results, proofs, reasons };
  });
  const runs = gate.results.runs.map((entry, index) => {
    const { results } = attempts[index] as GateAttempt;
    return { ...entry, ...summarizeRunForGate(results, entry.directory) };
  });

  const results = { ...gate.results, runs };
  writeJson(directory, RUN_FILES.results, results);
  return { ...gate, results, attempts, directory };
}
