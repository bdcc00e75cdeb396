#!/usr/bin/env node
/**
 * The program behind `npm run chaos`. It runs the chaos lab's command line, and makes our key-value cluster the target
 * (the system under test) of every command that does not name another target.
 */
import path from 'node:path';

const defaultTargetPath = path.relative('.', path.join(import.meta.dirname, 'default-target.ts'));

/** The lab shows this advice if it cannot use Docker. */
const setupAdvice =
  'docs/how-to/offline.md explains how to install Docker and get the ' +
  'base image. To run without Docker, use --cluster processes.';

// This variable sets the program name in the lab's messages. The lab reads the variable while it is being loaded, so
// the import must be dynamic and come afterwards.
process.env['AETHEL_CHAOS_PROGRAM'] = 'npm run chaos --';
const { main } = await import('aethel-chaos/plugin');

await main(['--default-target', defaultTargetPath, ...process.argv.slice(2)], { setupAdvice });
