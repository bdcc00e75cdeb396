#!/usr/bin/env node
/**
 * Implements `npx aethel-chaos` (the chaos-testing tool) in a checkout of this repository. launch.mjs checks the
 * version of Node.js, and then runs the real program.
 */
import { fileURLToPath } from 'node:url';

const program = fileURLToPath(new URL('../../gate/main.ts', import.meta.url));

// launch.mjs runs when it is imported, and expects the program as the first command-line argument.
process.argv.splice(2, 0, program);
await import('../launch.mjs');
