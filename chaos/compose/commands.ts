/**
 * Implements the lab's commands `target check`, `target schema`, `export` and `new`, which all deal with target files
 * (the descriptions of systems under test). Each function prints its result and returns the exit code of the process.
 */
import path from 'node:path';
import { z } from 'zod';
import { UsageError } from '../core/util/usage-error.ts';
import { formatHistoryAsEdn } from '../report/jepsen.ts';
import { toJepsenWorkloads } from '../workloads/adapter/jepsen.ts';
import { readHistory } from '../core/history/reader.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { addToJson } from '../core/util/json-output.ts';
import { LAB_COMMAND } from '../core/util/program.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { RUN_FILES, RunUnreadableError } from '../core/run/run-directory.ts';
import { createScenarioJsonSchema } from '../core/scenario/file.ts';
import { COMMON_TARGET_SCHEMA } from './schema.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { readCheckedDescription } from './checked-target.ts';
import { createComposeTarget } from './compose-target.ts';
import { scaffold } from './scaffold.ts';
import type { ScaffoldOptions } from './scaffold.ts';
import { TargetFile } from './target.ts';
import type { TargetDescription } from './target.ts';
import type { Op } from '../core/history/op.ts';

/**
 * Runs `target check`, which validates the target, its scenarios and its compose files without starting anything.
 *
 * @throws BadFileError if one of these files is invalid.
 */
export async function checkTarget(file: string): Promise<number> {
  // The description is the parsed target file. A target that is written as a JavaScript module has none.
  const description = isTargetModule(file) ? null : await readCheckedDescription(file);
  const target = description === null ? await importTarget(file) : createComposeTarget(description);
  if (description !== null) printUnsupportedFaults(description);

  // `gate` lists the scenarios that the target must pass.
  const scenarioNames = target.gate.map(({ scenario }) => scenario.name);
  addToJson({ target: file, scenarios: scenarioNames });

  const scenarioList = scenarioNames.length === 0 ? 'none' : scenarioNames.join(', ');
  console.log(`${file} is valid. Its scenarios: ${scenarioList}`);
  return EXIT_CODES.pass;
}

/**
 * Runs `export`, which prints the recorded operations of one workload in the EDN format that Jepsen's checkers read.
 *
 * @throws RunUnreadableError if the history of the run cannot be read.
 * @throws UsageError if the run has no such workload.
 */
export async function exportHistory(runDirectory: string, workloadName: string): Promise<number> {
  const historyFile = path.join(runDirectory, RUN_FILES.history);
  const workloads = await readJepsenWorkloads(historyFile).catch((error: unknown) => {
    throw new RunUnreadableError(`${historyFile}: ${getErrorMessage(error)}`);
  });

  const operations = workloads.get(workloadName);
  if (operations === undefined) {
    throw new UsageError(
      workloads.size === 0
        ? "this run cannot be exported for Jepsen's checkers, because it has no reads or writes of " +
            'an adapter. Export a run whose --target file defines an adapter'
        : `this run has no workload ${workloadName}. Set --workload to one of: ${[...workloads.keys()].join(', ')}`,
    );
  }

  console.log(formatHistoryAsEdn(operations).join('\n'));
  return EXIT_CODES.pass;
}

/** Runs `target schema`, which prints a JSON Schema with which an editor can validate target or scenario files. */
export function printSchema(fileKind: 'target' | 'scenario'): number {
  const schema =
    fileKind === 'target'
      ? z.toJSONSchema(TargetFile, { io: 'input' })
      : createScenarioJsonSchema(COMMON_TARGET_SCHEMA);
  console.log(JSON.stringify(schema, null, 2));
  return EXIT_CODES.pass;
}

/** Runs `new`, which writes a first target file and a first scenario for a compose project, and checks them. */
export async function createStarterFiles(
  composeFiles: readonly string[],
  outputDirectory: string,
  options: ScaffoldOptions,
): Promise<number> {
  const [targetFile = '', ...otherFiles] = await scaffold(composeFiles, outputDirectory, options);
  console.log(`wrote ${[targetFile, ...otherFiles].join(' and ')}`);

  await checkTarget(targetFile);
  console.log(`Review the generated files, then run: ${LAB_COMMAND} run --target ${targetFile}`);
  return EXIT_CODES.pass;
}

/** Prints one line for each kind of fault that a service does not support. */
function printUnsupportedFaults(description: TargetDescription): void {
  for (const [serviceName, reasonByCapability] of Object.entries(description.missingCapabilities ?? {})) {
    for (const faultKind of BUILT_IN_FAULTS) {
      // `needs` names the capability that this kind of fault requires, such as control over the disk.
      if (faultKind.needs === undefined) continue;

      const reason = reasonByCapability[faultKind.needs];
      if (reason !== undefined)
        console.log(`${serviceName} does not support the fault ${faultKind.name}: ${reason}`);
    }
  }
}

/** Reads a history, and returns its operations in Jepsen's form, grouped by the name of their workload. */
async function readJepsenWorkloads(historyFile: string) {
  const history: Op[] = [];
  for await (const op of readHistory(historyFile)) history.push(op);
  return toJepsenWorkloads(history);
}
