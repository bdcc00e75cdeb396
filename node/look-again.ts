/** Polls for changes that raise no event. */
import type { Clock } from './ports.ts';

/**
 * Calls `look` repeatedly, with a pause of `everyMs` after each call.
 *
 * @param slackMs see `Clock.after`
 * @returns a function that stops the polling
 */
export function lookAgain(
  clock: Pick<Clock, 'after'>,
  everyMs: number,
  look: () => void,
  slackMs = 0,
): () => void {
  let cancel: () => void;
  const wait = (): void => {
    cancel = clock.after(
      everyMs,
      () => {
        look();
        wait();
      },
      slackMs,
    );
  };
  wait();
  return () => cancel();
}
