import { Watchdog } from './watchdog.ts';

it('reports a task once, and not before its limit', () => {
  const { watchdog, pass, reports } = make();
  watchdog.beginTask();
  pass(3);
  expect(reports()).toBe(0);
  pass(1);
  expect(reports()).toBe(1);
  pass(10);
  expect(reports()).toBe(1);
});

it('does not add up the times of tasks that follow each other', () => {
  const { watchdog, pass, reports, timers } = make();
  for (let task = 0; task < 10; task += 1) {
    watchdog.beginTask();
    expect(timers.size).toBe(1);
    pass(2);
    watchdog.endTask();
  }
  pass(1);
  expect([reports(), timers.size]).toEqual([0, 0]);
});

it('leaves no timer after a stop', () => {
  const { watchdog, timers } = make();
  watchdog.beginTask();
  watchdog.stop();
  watchdog.beginTask();
  expect(timers.size).toBe(0);
});

function make() {
  const timers = new Set<() => void>();
  const setTimer = (_ms: number, run: () => void) => {
    timers.add(run);
    return () => timers.delete(run);
  };
  const pass = (seconds: number): void => {
    for (let second = 0; second < seconds; second += 1) {
      const due = [...timers];
      timers.clear();
      for (const run of due) run();
    }
  };
  let reports = 0;
  const watchdog = new Watchdog({ setTimer }, 3_000, () => {
    reports += 1;
  });
  return { watchdog, pass, timers, reports: () => reports };
}
