import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Config } from 'jest';
import { PATIENT } from './test/patient.ts';

/** Whoever names tests gets them: the patient ones too, and those that `chaos explore` has written. */
const isPatternGiven = process.argv.slice(2).some((arg) => !arg.startsWith('-'));

const FOLDERS = [
  'node',
  'client',
  'ledger',
  'sim',
  'chaos',
  'gate',
  'demo',
  'bench',
  'scripts',
  'test',
  'resilience',
];

/**
 * ESM TypeScript through swc; the pinned Node reads this file without a loader.
 * Container scenarios are not unit tests: they run by `npm run chaos`.
 */
const config: Config = {
  testEnvironment: '<rootDir>/test/support/environment.ts',
  globalSetup: '<rootDir>/test/support/build-node.ts',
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
  // The pattern has no <rootDir>. On Windows, a backslash in that path would escape a following brace or dot.
  roots: FOLDERS.map((folder) => path.join(import.meta.dirname, folder)).filter(existsSync),
  testMatch: ['**/*.test.ts'],
  reporters: ['default', '<rootDir>/test/support/skip-reporter.ts'],
  testPathIgnorePatterns: [
    '/node_modules/',
    ...(isPatternGiven ? [] : [...PATIENT, '<rootDir>/resilience/']),
  ],
  maxWorkers: 2,
  // A worker keeps the modules of every file that it ran. Its heap grows to 1 GB, and collections then stall tests.
  workerIdleMemoryLimit: '400MB',
  testTimeout: 30_000,
};

export default config;
