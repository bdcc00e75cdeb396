/**
 * Describes the settings that are meant only for tests, because they make a node unsafe. A node warns when one of them
 * is on, and refuses to start if one of them would override a setting that the user has made.
 */
import type { Env } from '../system/env.ts';
import type { ProblemReporter } from './values.ts';

export interface TestConfig {
  /** The seed from which the node picks unusually small limits and timeouts, or null for the normal limits. */
  readonly limitsSeed: number | null;
  /** If true, a file in the state directory can make the node stall or crash at named points in its code. */
  readonly failpoints: boolean;
}

interface TestSetting {
  /** The name of the environment variable. */
  readonly name: string;
  readonly isOn: (testConfig: TestConfig) => boolean;
  /** What can go wrong while the setting is on. The text completes the warning "… is for tests only: …". */
  readonly risk: string;
  /** The settings that have no effect while this one is on. */
  readonly overrides: readonly string[];
}

/** The type of this table ensures that every field of `TestConfig` has an entry. */
const TEST_SETTINGS: Readonly<Record<keyof TestConfig, TestSetting>> = {
  limitsSeed: {
    name: 'AETHEL_TEST_LIMITS_SEED',
    isOn: ({ limitsSeed }) => limitsSeed !== null,
    risk: 'queues and messages are tiny, and deletes are kept for only a minute for a member that is offline',
    overrides: ['AETHEL_MEMBER_ABSENCE_MS'],
  },
  failpoints: {
    name: 'AETHEL_TEST_FAILPOINTS',
    isOn: ({ failpoints }) => failpoints,
    risk: 'a file in the state directory can make the node stall or crash',
    overrides: [],
  },
};

/** Returns the test settings that are on. */
export function listActiveTestSettings(testConfig: TestConfig): readonly TestSetting[] {
  return Object.values(TEST_SETTINGS).filter(({ isOn }) => isOn(testConfig));
}

/** Warns about each test setting that is on, and reports a problem if it would override an explicit setting. */
export function checkTestSettings(
  testConfig: TestConfig,
  env: Env,
  reportProblem: ProblemReporter,
  reportWarning: ProblemReporter,
): void {
  for (const { name, risk, overrides } of listActiveTestSettings(testConfig)) {
    reportWarning(name, `is for tests only: ${risk}. Unset it in production`);

    const conflictingNames = overrides.filter((otherName) => env[otherName] !== undefined);
    for (const otherName of conflictingNames)
      reportProblem(name, `is for tests only, and would override ${otherName}; remove one of them`);
  }
}
