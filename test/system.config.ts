/**
 * `npm run test:system -- FOLDER[/FILE] [-t TITLE]`: the tests that need Docker or other programs, `*.system.ts`.
 */
import { globSync } from 'node:fs';
import path from 'node:path';
import type { Config } from 'jest';
import config from '../jest.config.ts';

const folders = new Set(
  globSync('*/*.system.ts', { cwd: import.meta.dirname }).map((file) => path.dirname(file)),
);
/** Jest finds a pattern anywhere in a path, so by itself `ci` would also select a file named `capacity`. */
const named = process.argv
  .filter((_, i) => !['-t', '--testNamePattern'].includes(process.argv[i - 1] ?? ''))
  .map((arg) => arg.replace(/^test\//, '').replace(/\/.*/, ''))
  .filter((name) => folders.has(name));
const patternsWithoutDocker = process.argv.filter((arg) =>
  /platforms\/(node-versions|powershell|wine)/.test(arg),
);
const needsDocker = named.length === 0 || named.length > patternsWithoutDocker.length;

export default {
  ...config,
  rootDir: path.dirname(import.meta.dirname),
  roots: [...(named.length > 0 ? named : folders)].map((folder) => `<rootDir>/test/${folder}`),
  globalSetup: `<rootDir>/test/${needsDocker ? 'support/set-up-docker' : 'platforms/set-up'}.ts`,
  testMatch: ['**/*.system.ts'],
  // Concurrent labs mostly wait for systems that never recover.
  maxConcurrency: 3,
  testTimeout: 600_000,
  verbose: true,
} satisfies Config;
