/** Refuses an upload that arrives too slowly while other writes wait for its room (ADR 76). */
import { HttpProblem } from '../errors.ts';
import type { Upload } from './body.ts';
import type { Semaphore } from './semaphore.ts';

/** A guess: longer than a usual TCP retransmission, and far below the 10 s that a write waits for room. */
const CHECK_MS = 1_000;
/** The share of its room that an upload must fill between two checks. At this pace it takes all 30 s of a request. */
const SHARE_MIN = 1 / 30;

/**
 * @param heldBytes how much of `room` the upload holds
 * @returns a function that ends the watch; idempotent
 */
export function watchPace(
  upload: Upload,
  heldBytes: number,
  room: Pick<Semaphore, 'hasWaiters'>,
): () => void {
  let before = upload.receivedBytes();
  let immediate: NodeJS.Immediate | undefined;
  const check = (): void => {
    const received = upload.receivedBytes();
    if (room.hasWaiters && received - before < SHARE_MIN * heldBytes) return upload.refuse(tooSlow());
    before = received;
    timer.refresh();
  };
  // After a long turn of the event loop, bytes may be waiting unread. Node reads them before it runs immediates.
  const timer = setTimeout(() => (immediate = setImmediate(check)), CHECK_MS).unref();
  return () => {
    clearTimeout(timer);
    clearImmediate(immediate);
  };
}

function tooSlow(): HttpProblem {
  return new HttpProblem(
    'unavailable',
    'The body arrived too slowly while other writes were waiting. Nothing was written; send it again.',
    { headers: { 'Retry-After': '1' } },
  );
}
