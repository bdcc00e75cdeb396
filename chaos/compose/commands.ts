/** The commands of the lab that concern targets. Each returns its exit code. */
import path from 'node:path';
import { z } from 'zod';
import { UsageError } from '../core/util/usage-error.ts';
import { ednOf } from '../report/jepsen.ts';
import { jepsenWorkloadsOf } from '../workloads/adapter/jepsen.ts';
import { readHistory } from '../core/history/read.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { addToJson } from '../core/util/json-output.ts';
import { PROGRAM } from '../core/util/program.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { FILES, RunUnreadableError } from '../core/run/run-directory.ts';
import { jsonSchemaOf } from '../core/scenario/file.ts';
import { ANY_TARGET } from './schema.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { readChecked } from './checked.ts';
import { targetOf } from './open.ts';
import { scaffold } from './scaffold.ts';
import { TargetFile } from './target.ts';
import type { Op } from '../core/history/op.ts';

/** Reads the target, its scenarios and its compose files, and starts nothing. @throws BadFileError */
export async function checkTarget(file: string): Promise<number> {
  const description = isTargetModule(file) ? null : await readChecked(file);
  const { gate } = description === null ? await importTarget(file) : targetOf(description);
  for (const [service, lacks] of Object.entries(description?.lacks ?? {}))
    for (const { name, needs } of BUILT_IN_FAULTS)
      if (needs && lacks[needs]) console.log(`${service} takes no ${name}: ${lacks[needs]}`);
  const names = gate.map(({ scenario }) => scenario.name);
  addToJson({ target: file, scenarios: names });
  console.log(`${file} is valid. Its scenarios: ${names.join(', ') || 'none'}`);
  return EXIT_CODES.pass;
}

/** @param directory of a run. @throws RunUnreadableError, UsageError */
export async function performExport(directory: string, workload: string): Promise<number> {
  const file = path.join(directory, FILES.history);
  const read = async () => {
    const history: Op[] = [];
    for await (const op of readHistory(file)) history.push(op);
    return jepsenWorkloadsOf(history);
  };
  const workloads = await read().catch((error: unknown) => {
    throw new RunUnreadableError(`${file}: ${errorMessage(error)}`);
  });
  const ops = workloads.get(workload);
  if (ops === undefined)
    throw new UsageError(
      workloads.size === 0
        ? 'only a run of a --target with an adapter has a history that fits the checkers of Jepsen'
        : `this run has no workload ${workload}, only ${[...workloads.keys()].join(', ')}`,
    );
  console.log(ednOf(ops).join('\n'));
  return EXIT_CODES.pass;
}

/** JSON Schema, for editors. */
export function printSchema(of: 'target' | 'scenario'): number {
  const schema = of === 'target' ? z.toJSONSchema(TargetFile, { io: 'input' }) : jsonSchemaOf(ANY_TARGET);
  console.log(JSON.stringify(schema, null, 2));
  return EXIT_CODES.pass;
}

export async function performNew(...given: Parameters<typeof scaffold>): Promise<number> {
  const [target = '', ...others] = await scaffold(...given);
  console.log(`wrote ${[target, ...others].join(' and ')}`);
  await checkTarget(target);
  console.log(`Read both, then run: ${PROGRAM} run --target ${target}`);
  return EXIT_CODES.pass;
}
