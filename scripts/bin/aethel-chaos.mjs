#!/usr/bin/env node
/**
 * Implements `npx aethel-chaos` (the chaos-testing tool) in a checkout of this repository. npx may start this file on
 * any version of Node.js. launch.mjs then runs the real program on the version that the project pins.
 */
import { fileURLToPath } from 'node:url';

const program = fileURLToPath(new URL('../../gate/main.ts', import.meta.url));

// launch.mjs runs when it is imported, and expects the program as the first command-line argument.
process.argv.splice(2, 0, program);
await import('../launch.mjs');
