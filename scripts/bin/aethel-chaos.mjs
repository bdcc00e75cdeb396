#!/usr/bin/env node
/** Implements `npx aethel-chaos` (the chaos-testing tool). Only in a checkout is the lattice its default target. */
import { startProgram } from './program.mjs';

await startProgram('gate/main.ts', 'built/lab/main.mjs');
