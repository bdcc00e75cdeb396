/**
 * Configures jest to run only the tests of the package in this folder, which do not need Docker. The configuration in
 * the repository's root also runs these tests, and imports `TYPESCRIPT_ESM_OPTIONS` from this file.
 */
import type { Config } from 'jest';

/** The jest options that compile TypeScript with swc and run it as ES modules. */
export const TYPESCRIPT_ESM_OPTIONS = {
  extensionsToTreatAsEsm: ['.ts'],
  transform: {
    '^.+\\.ts$': [
      '@swc/jest',
      {
        jsc: {
          parser: { syntax: 'typescript' },
          target: 'es2024',
          experimental: { keepImportAttributes: true },
        },
        module: { type: 'es6' },
      },
    ],
  },
} satisfies Config;

export default {
  ...TYPESCRIPT_ESM_OPTIONS,
  globalSetup: '<rootDir>/test/support/set-up.ts',
  reporters: ['default', '<rootDir>/test/support/skip-reporter.ts'],
  testMatch: ['**/*.test.ts'],
  testTimeout: 120_000,
  maxWorkers: 2,
} satisfies Config;
