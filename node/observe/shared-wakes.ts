/**
 * Lets timers that are not urgent run together with others. On an idle node, waking up usually costs more than the work
 * that follows.
 */
import type { Clock } from '../ports.ts';

export function sharedWakes<C extends Clock>(clock: C): C {
  const waiting = new Set<{ readonly dueAt: number; readonly run: () => void }>();
  const runDue = (): void => {
    if (waiting.size === 0) return;
    const now = clock.monotonicMs();
    for (const one of waiting) if (one.dueAt <= now) one.run();
  };
  return {
    ...clock,
    after: (ms, run, slackMs = 0) => {
      if (slackMs === 0)
        return clock.after(ms, () => {
          run();
          runDue();
        });
      const end = (): void => {
        waiting.delete(one);
        cancel();
      };
      const one = {
        dueAt: clock.monotonicMs() + ms,
        run: () => {
          end();
          run();
        },
      };
      const cancel = clock.after(ms + slackMs, one.run);
      waiting.add(one);
      return end;
    },
  };
}
