/**
 * Polls a member once. The member holds its answer until the root changes. Where a proxy cuts off such long polls, a
 * short poll follows (see `LongPollPolicy`). So a cut by a proxy is not reported while the member still answers short
 * polls.
 */
import type { Clock } from '../../../ports.ts';
import type { Answer, Call, MemberClient } from './member-client.ts';
import type { Endpoint } from './endpoint.ts';

export interface PollModules {
  readonly client: MemberClient;
  readonly clock: Clock;
  /** called when polls of this endpoint become short, and when they become long again */
  readonly onShortPolls: (isShort: boolean) => void;
}

export interface StateQuestion {
  /** the request for a short poll */
  readonly short: Call;
  /** ms that the member may hold its answer until the root changes; 0: it answers at once */
  readonly heldMs: number;
}

export interface StateAnswer {
  readonly answer: Answer;
  /** the member may have held the answer, so its duration is not a round trip */
  readonly isHeld: boolean;
}

/** Never rejects. */
export async function pollState(
  modules: PollModules,
  endpoint: Endpoint,
  question: StateQuestion,
): Promise<StateAnswer> {
  const { client, clock, onShortPolls } = modules;
  const { short, heldMs } = question;
  const { longPolls } = endpoint;
  if (heldMs > 0 && longPolls.isAllowed(clock.monotonicMs())) {
    const answer = await client.call(endpoint, heldOf(question));
    if (answer.kind !== 'failed' || !answer.isCut) {
      if (answer.kind === 'authenticated' && longPolls.longPollAnswered()) onShortPolls(false);
      return { answer, isHeld: true };
    }
    const again = await client.call(endpoint, short);
    if (again.kind === 'authenticated' && longPolls.cut(clock.monotonicMs())) onShortPolls(true);
    return { answer: again, isHeld: false };
  }
  if (heldMs > 0) await pause(clock, longPolls.pauseMs(heldMs), short.controller.signal);
  const answer = await client.call(endpoint, short);
  if (answer.kind === 'authenticated' && heldMs > 0)
    longPolls.shortPollAnswered(answer.status === 200, heldMs);
  return { answer, isHeld: false };
}

function heldOf({ short, heldMs }: StateQuestion): Call {
  const target = `${short.target}?wait=${heldMs / 1000}`;
  return { ...short, target, heldMs, timeoutMs: heldMs + short.timeoutMs };
}

function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      resolve();
    };
    const cancel = clock.after(ms, end);
    signal.addEventListener('abort', end, { once: true });
  });
}
