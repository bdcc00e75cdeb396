import { testIdentity } from '../../../test/support/records.ts';
import type { Input, TimerName } from '../inputs-effects.ts';
import { Core } from '../core.ts';
import { CORE_DEFAULTS } from '../defaults.ts';

const policy = { ...CORE_DEFAULTS.policy, collectBatchSize: 5, collectAfterMs: 0 };

it('collects a backlog of 100 steps in one round, and then sets no further timer', () => {
  const { core, step, runUntil, collected, alarms } = loneNode();
  for (const value of ['1', null]) {
    const entries = Array.from({ length: 100 * policy.collectBatchSize }, (_, n) => ({
      key: `k${n}`,
      value,
    }));
    step({ type: 'write', writes: [{ request: 1, entries, precondition: null, acks: null }] });
  }
  runUntil(1.4 * policy.collectEveryMs);
  expect(core.state.countRecords()).toBe(0);
  expect(Math.max(...collected)).toBe(policy.collectBatchSize);
  expect(alarms.has('collect')).toBe(false);
});

/** Its clock starts at the beginning of a round. */
function loneNode() {
  const self = testIdentity(1);
  const core = new Core(
    { self: self.id, sign: (bytes) => self.sign(bytes), rng: () => 0.5 },
    { ...CORE_DEFAULTS, policy },
  );
  const alarms = new Map<TimerName, number>();
  const collected: number[] = [];
  let now = 0;
  const step = (input: Input): void => {
    for (const effect of core.step(input, { wallMs: policy.collectEveryMs + now, monotonicMs: now })) {
      if (effect.type === 'timer') alarms.set(effect.timer, now + (effect.afterMs ?? Infinity));
      if (effect.type === 'emit' && effect.event.type === 'collected')
        collected.push(effect.event.tombstones);
    }
  };
  const runUntil = (ms: number): void => {
    for (; now < ms; now += 1)
      for (const [timer, at] of alarms) if (at <= now && alarms.delete(timer)) step({ type: 'timer', timer });
  };
  step({ type: 'start', loss: null });
  return { core, step, runUntil, collected, alarms };
}
