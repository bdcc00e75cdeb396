/**
 * `npm run test:full [-- PATTERN]`: the tests that can try more than `npm test` does (test/support/volume.ts), in full,
 * and those that `npm test` leaves out (test/patient.ts).
 */
import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Config } from 'jest';
import config from '../jest.config.ts';
import { PATIENT } from './patient.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const withVolume = globSync('{node,client,ledger,sim,chaos,gate,test}/**/*.test.ts', { cwd: ROOT }).filter(
  (file) => readFileSync(`${ROOT}/${file}`, 'utf8').includes("support/volume.ts'"),
);
const files = new Set([...PATIENT, ...withVolume]);

export default {
  ...config,
  rootDir: ROOT,
  testMatch: [...files].map((file) => `<rootDir>/${file.replaceAll('\\', '/')}`),
  testPathIgnorePatterns: ['/node_modules/'],
  globals: { isFullVolume: true },
  testTimeout: 120_000,
} satisfies Config;
