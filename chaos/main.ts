#!/usr/bin/env node
/**
 * The entry point of the command `aethel-chaos`, which runs fault-injection tests against a system.
 *
 * This file checks the version of Node.js before it imports the real command line from cli/main.ts. An old Node.js
 * would fail to load that code and exit with code 1. That exit code would wrongly mean that the system under test has
 * failed a check.
 */
import { addToJson, setUpJsonOutput } from './core/util/json-output.ts';
import { findNodeVersionProblem } from './core/util/program.ts';

/** The exit code for a problem with the setup, as opposed to a failure of the system under test. */
const EXIT_SETUP_ERROR = 3;

const versionProblem = findNodeVersionProblem();
if (versionProblem === null) {
  const { main } = await import('./cli/main.ts');
  await main(process.argv.slice(2));
} else {
  // If the command line contains `--json`, the problem must also appear in the JSON output.
  setUpJsonOutput(process.argv);
  addToJson({ error: versionProblem });

  console.error(versionProblem);
  process.exitCode = EXIT_SETUP_ERROR;
}
