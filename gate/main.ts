#!/usr/bin/env node
/** `npm run chaos`: the lab's command line, with the lattice as the target of every command that names no other. */
import path from 'node:path';

const target = path.relative('.', path.join(import.meta.dirname, 'default-target.ts'));
const setupAdvice =
  'docs/how-to/offline.md explains how to get an engine and a base image. --cluster processes needs neither.';

// The lab reads this variable when it is loaded.
process.env['AETHEL_CHAOS_PROGRAM'] = 'npm run chaos --';
const { main } = await import('aethel-chaos/plugin');

await main(['--default-target', target, ...process.argv.slice(2)], { setupAdvice });
