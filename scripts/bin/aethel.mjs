#!/usr/bin/env node
/**
 * Implements `npx aethel` (the node and its commands) in a checkout of this repository. launch.mjs checks the version
 * of Node.js, and then runs the real program.
 *
 * This folder holds the programs that npx starts in a checkout. Read this file first, and then ../launch.mjs.
 */
import { fileURLToPath } from 'node:url';

const program = fileURLToPath(new URL('../../node/main.ts', import.meta.url));

// launch.mjs runs when it is imported, and expects the program as the first command-line argument.
process.argv.splice(2, 0, program);
await import('../launch.mjs');
