/** The tests of this package alone, which need no Docker. The repository's configuration runs them too. */
import type { Config } from 'jest';

/** Runs TypeScript as ES modules, through swc. */
export const TYPESCRIPT_MODULES = {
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
  ...TYPESCRIPT_MODULES,
  globalSetup: '<rootDir>/test/support/set-up.ts',
  reporters: ['default', '<rootDir>/test/support/skip-reporter.ts'],
  testMatch: ['**/*.test.ts'],
  testTimeout: 120_000,
  maxWorkers: 2,
} satisfies Config;
