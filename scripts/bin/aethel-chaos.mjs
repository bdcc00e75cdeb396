#!/usr/bin/env node
/** `npx aethel-chaos` in a checkout. npx starts the user's Node, so the program goes through the launcher. */
import { fileURLToPath } from 'node:url';

const program = fileURLToPath(new URL('../../gate/main.ts', import.meta.url));
process.argv.splice(2, 0, program);
await import('../launch.mjs');
