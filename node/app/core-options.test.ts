import { CORE_DEFAULTS } from '../protocol/defaults.ts';
import { deriveTimings } from './core-options.ts';

const DEFAULTS = { heartbeatIntervalMs: 250, suspicionMs: 1000, httpPollIntervalMs: 10_000 };

it("uses the core's own defaults when nothing is set", () => {
  const { idleHeartbeatMs, ...detector } = deriveTimings(DEFAULTS);
  expect(CORE_DEFAULTS.policy.idleHeartbeatMs).toBe(idleHeartbeatMs);
  expect(CORE_DEFAULTS.detector).toMatchObject(detector);
});

it.each([
  // heartbeat, suspicion → rest beat, suspect, resting suspect
  [250, 1000, 500, 600, 700],
  [100, 1000, 200, 600, 600],
  [400, 1000, 500, 800, 800],
  [250, 4000, 500, 2400, 2400],
  [20, 50, 25, 40, 40],
])(
  'derives the timings from a heartbeat of %d ms and a suspicion of %d ms',
  (heartbeatIntervalMs, suspicionMs, ...derived) => {
    const { idleHeartbeatMs, suspectMs, idleSuspectMs } = deriveTimings({
      ...DEFAULTS,
      heartbeatIntervalMs,
      suspicionMs,
    });
    expect([idleHeartbeatMs, suspectMs, idleSuspectMs]).toEqual(derived);
  },
);
