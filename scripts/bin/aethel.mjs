#!/usr/bin/env node
/**
 * Implements `npx aethel` (the node and its commands).
 *
 * This folder holds the programs that npx starts in a checkout, or in a project that has installed this repository from
 * git. Read this file first, then program.mjs, and then ../launch.mjs.
 */
import { startProgram } from './program.mjs';

await startProgram('node/main.ts', 'built/node/aethel-node.mjs');
