#!/usr/bin/env node
/** The command of the package. An old Node cannot load the lab, and would exit with the code of a broken claim. */
import { addToJson, chooseOutput } from './core/util/json-output.ts';
import { whyNodeIsTooOld } from './core/util/program.ts';

const error = whyNodeIsTooOld();
if (error === null) {
  const { main } = await import('./cli/main.ts');
  await main(process.argv.slice(2));
} else {
  chooseOutput(process.argv);
  addToJson({ error });
  console.error(error);
  process.exitCode = 3;
}
