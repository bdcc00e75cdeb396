/** The settings that are meant for tests only: which of them are on, and which other settings they contradict. */
import type { Complain, Env } from './values.ts';

export interface TestConfig {
  /** Null means that the limits are the usual ones. */
  readonly limitsSeed: number | null;
  readonly failpoints: boolean;
}

interface TestSetting {
  readonly name: string;
  readonly isOn: (test: TestConfig) => boolean;
  /** Completes the sentence "It is for tests only: …". */
  readonly risk: string;
  /** The settings that have no effect while this one is on. */
  readonly overrides: readonly string[];
}

/** The type demands a row for every field of `TestConfig`. */
const TEST_SETTINGS: Readonly<Record<keyof TestConfig, TestSetting>> = {
  limitsSeed: {
    name: 'AETHEL_TEST_LIMITS_SEED',
    isOn: ({ limitsSeed }) => limitsSeed !== null,
    risk: 'a member that is silent for a minute may stop counting, so one node can confirm w=majority alone',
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
export function findTestSettings(test: TestConfig): readonly TestSetting[] {
  return Object.values(TEST_SETTINGS).filter(({ isOn }) => isOn(test));
}

/** Warns of each test setting that is on, and refuses one that would override an explicit setting. */
export function checkTestSettings(test: TestConfig, given: Env, complain: Complain, warn: Complain): void {
  for (const { name, risk, overrides } of findTestSettings(test)) {
    warn(name, `is for tests only: ${risk}`);

    const overridden = overrides.filter((other) => given[other] !== undefined);
    for (const other of overridden)
      complain(name, `is for tests only, and would override ${other}; remove one of them`);
  }
}
