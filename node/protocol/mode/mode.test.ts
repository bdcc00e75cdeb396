import * as fc from 'fast-check';
import type { SyncMode } from '../events.ts';
import { INITIAL_MODE_STATE, isSteady, computeModeTransition, type ModeState } from './mode.ts';

const OPTIONS = { failbackDelayMs: 300, maxFailbackDelayMs: 5_000, stableAfterMs: 5_000 };
type Row = readonly [from: SyncMode, p2p: number, http: number, forced: 'P2P' | 'HTTP' | null, to: SyncMode];

describe('the mode table', () => {
  // p2pSince is long ago wherever gossip reaches somebody, so hysteresis does not speak here.
  const table: readonly Row[] = [
    ['NONE', 0, 0, null, 'NONE'],
    ['NONE', 0, 1, null, 'HTTP'],
    ['NONE', 1, 0, null, 'P2P'],
    ['NONE', 1, 1, null, 'P2P'],
    ['HTTP', 0, 0, null, 'NONE'],
    ['HTTP', 0, 1, null, 'HTTP'],
    ['HTTP', 1, 0, null, 'P2P'],
    ['HTTP', 1, 1, null, 'P2P'],
    ['P2P', 0, 0, null, 'NONE'],
    ['P2P', 0, 1, null, 'HTTP'],
    ['P2P', 1, 0, null, 'P2P'],
    ['P2P', 4, 4, null, 'P2P'],
    ['P2P', 1, 1, 'HTTP', 'HTTP'],
    ['P2P', 1, 0, 'HTTP', 'NONE'],
    ['HTTP', 1, 1, 'P2P', 'P2P'],
    ['HTTP', 0, 1, 'P2P', 'NONE'],
    ['HTTP', 0, 1, 'HTTP', 'HTTP'],
    ['NONE', 0, 0, 'P2P', 'NONE'],
  ];

  it.each(table)(
    'from %s with p2p=%i http=%i forced=%s goes to %s',
    (mode, p2pReachedCount, httpReachedCount, forced, to) => {
      const state: ModeState = {
        ...INITIAL_MODE_STATE,
        mode,
        forced,
        p2pWorkingSinceMs: p2pReachedCount > 0 ? 0 : null,
      };
      const step = computeModeTransition(state, { p2pReachedCount, httpReachedCount }, 10_000, OPTIONS);
      expect(step.state.mode).toBe(to);
      expect(step.reason === null).toBe(mode === to);
    },
  );
});

describe('hysteresis', () => {
  const http: ModeState = { ...INITIAL_MODE_STATE, mode: 'HTTP', hasBeenInP2pMode: true };

  it('begins only when P2P was lost once, whichever lung connects first after a start', () => {
    let state = INITIAL_MODE_STATE;
    const modes = [0, 1, 0, 1].map((p2pReachedCount, now) => {
      state = computeModeTransition(state, { p2pReachedCount, httpReachedCount: 1 }, now, OPTIONS).state;
      return state.mode;
    });
    expect(modes).toEqual(['HTTP', 'P2P', 'HTTP', 'HTTP']);
  });

  it('comes back to P2P only after gossip has reached somebody for long enough', () => {
    const first = computeModeTransition(http, { p2pReachedCount: 1, httpReachedCount: 1 }, 1_000, OPTIONS);
    expect(first.state.mode).toBe('HTTP');
    expect(
      computeModeTransition(first.state, { p2pReachedCount: 1, httpReachedCount: 1 }, 1_299, OPTIONS).state
        .mode,
    ).toBe('HTTP');
    expect(
      computeModeTransition(first.state, { p2pReachedCount: 1, httpReachedCount: 1 }, 1_300, OPTIONS).state
        .mode,
    ).toBe('P2P');
  });

  it('does not flicker with a lung that flickers every 200 ms', () => {
    let state = http;
    for (let now = 0; now < 10_000; now += 200) {
      const p2pReachedCount = (now / 200) % 2;
      state = computeModeTransition(state, { p2pReachedCount, httpReachedCount: 1 }, now, OPTIONS).state;
      expect(state.mode).toBe('HTTP');
    }
  });

  it('settles for HTTP when gossip comes for a second and goes for a second', () => {
    let state = http;
    let switches = 0;
    for (let now = 0; now < 60_000; now += 100) {
      const p2pReachedCount = Math.floor(now / 1_000) % 2;
      const step = computeModeTransition(state, { p2pReachedCount, httpReachedCount: 1 }, now, OPTIONS);
      if (step.reason !== null) switches += 1;
      state = step.state;
    }
    expect(switches).toBeLessThanOrEqual(4);
    expect(state.mode).toBe('HTTP');
  });

  it('is quick again after P2P has carried for a while', () => {
    let state: ModeState = { ...http, flapCount: 6 };
    for (let now = 0; now < 20_000; now += 100)
      state = computeModeTransition(state, { p2pReachedCount: 1, httpReachedCount: 1 }, now, OPTIONS).state;
    expect(state.mode).toBe('P2P');
    state = computeModeTransition(state, { p2pReachedCount: 0, httpReachedCount: 1 }, 20_000, OPTIONS).state;
    state = computeModeTransition(state, { p2pReachedCount: 1, httpReachedCount: 1 }, 21_000, OPTIONS).state;
    expect(
      computeModeTransition(state, { p2pReachedCount: 1, httpReachedCount: 1 }, 21_300, OPTIONS).state.mode,
    ).toBe('P2P');
  });

  it('takes any breath at once when nothing else carries', () => {
    expect(
      computeModeTransition(http, { p2pReachedCount: 1, httpReachedCount: 0 }, 5, OPTIONS).state.mode,
    ).toBe('P2P');
    expect(
      computeModeTransition(INITIAL_MODE_STATE, { p2pReachedCount: 1, httpReachedCount: 1 }, 5, OPTIONS).state
        .mode,
    ).toBe('P2P');
  });
});

describe('a steady mode', () => {
  it('is what judging it again by the same evidence leaves as it is, whenever that is', async () => {
    const evidence = fc.record({ p2pReachedCount: fc.nat(1), httpReachedCount: fc.nat(1) });
    const step = fc.record({
      evidence,
      forced: fc.constantFrom(null, null, 'P2P' as const, 'HTTP' as const),
      afterMs: fc.constantFrom(0, 100, 400, 6_000),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 12 }), (steps) => {
        let state = INITIAL_MODE_STATE;
        let now = 0;
        for (const { evidence: found, forced, afterMs } of steps) {
          now += afterMs;
          state = computeModeTransition({ ...state, forced }, found, now, OPTIONS).state;
          if (!isSteady(state, found)) continue;
          for (const later of [0, 50, 10_000])
            expect(computeModeTransition(state, found, now + later, OPTIONS)).toEqual({
              state,
              reason: null,
            });
        }
      }),
    );
  });

  it('is none that gossip has come back to and that waits', () => {
    const waiting: ModeState = { ...INITIAL_MODE_STATE, mode: 'HTTP', p2pWorkingSinceMs: 0 };
    expect(isSteady(waiting, { p2pReachedCount: 1, httpReachedCount: 1 })).toBe(false);
    expect(isSteady(waiting, { p2pReachedCount: 0, httpReachedCount: 1 })).toBe(true);
  });
});
