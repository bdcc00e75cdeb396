#!/usr/bin/env node
/** The command of the package. An old Node cannot load the lab, and would exit with the code of a broken claim. */
import { addToJson, chooseOutput } from '../chaos/core/util/json-output.ts';
import { whyNodeIsTooOld } from '../chaos/core/util/program.ts';

const error = whyNodeIsTooOld();
if (error === null) await import('../gate/main.ts');
else {
  chooseOutput(process.argv);
  addToJson({ error });
  console.error(error);
  process.exitCode = 3;
}
