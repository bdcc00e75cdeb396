/**
 * Polls another member of the cluster once for the Merkle root of its state. The HTTP transport normally uses a long
 * poll, in which the member delays its response until its root changes. In a short poll the member responds at once.
 *
 * If a proxy cuts off a long poll, a short poll follows immediately, so that the cutoff does not count as a failure of
 * the member. long-poll-policy.ts decides when to use only short polls.
 */
import type { Clock } from '../../../ports.ts';
import type { Answer, Call, MemberClient } from './member-client.ts';
import type { Endpoint } from './endpoint.ts';

export interface PollModules {
  readonly client: MemberClient;
  readonly clock: Clock;
  /** Called with true when the endpoint switches to short polls, and with false when it returns to long polls. */
  readonly onShortPolls: (usesShortPolls: boolean) => void;
}

export interface StateQuestion {
  /** The request for a short poll. The request for a long poll is derived from it. */
  readonly short: Call;
  /** How long the member may wait for its root to change. With 0, a short poll is sent at once. */
  readonly heldMs: number;
}

export interface StateAnswer {
  readonly answer: Answer;
  /** Whether the outcome belongs to a long poll, whose duration is not a round-trip time. */
  readonly isHeld: boolean;
}

/** Polls the member at the endpoint. The promise never rejects. */
export async function pollState(
  dependencies: PollModules,
  endpoint: Endpoint,
  options: StateQuestion,
): Promise<StateAnswer> {
  const { client, clock } = dependencies;
  const { short: shortPollRequest, heldMs: longPollMs } = options;
  const policy = endpoint.longPolls;

  const isLongPollWanted = longPollMs > 0;
  if (isLongPollWanted && policy.isAllowed(clock.monotonicMs())) {
    return sendLongPoll(dependencies, endpoint, options);
  }

  // A short poll that replaces a long poll is delayed, because the caller would otherwise poll in a tight loop.
  if (isLongPollWanted) await sleep(clock, policy.pauseMs(longPollMs), shortPollRequest.controller.signal);

  const outcome = await client.call(endpoint, shortPollRequest);
  if (isLongPollWanted && outcome.kind === 'authenticated') {
    // A member whose root matches the request responds with status 304 instead.
    const isStateDifferent = outcome.status === 200;
    policy.shortPollAnswered(isStateDifferent, longPollMs);
  }
  return { answer: outcome, isHeld: false };
}

/** Sends a long poll. If the long poll is cut off, sends a short poll and returns the result of the short poll. */
async function sendLongPoll(
  dependencies: PollModules,
  endpoint: Endpoint,
  options: StateQuestion,
): Promise<StateAnswer> {
  const { client, clock, onShortPolls } = dependencies;
  const policy = endpoint.longPolls;

  const longPollOutcome = await client.call(endpoint, createLongPollRequest(options));
  if (longPollOutcome.kind === 'authenticated') {
    const hasLeftShortPollMode = policy.longPollAnswered();
    if (hasLeftShortPollMode) onShortPolls(false);
  }

  const wasLongPollCutOff = longPollOutcome.kind === 'failed' && longPollOutcome.isCut;
  if (!wasLongPollCutOff) return { answer: longPollOutcome, isHeld: true };

  const shortPollOutcome = await client.call(endpoint, options.short);
  if (shortPollOutcome.kind === 'authenticated') {
    const hasEnteredShortPollMode = policy.cut(clock.monotonicMs());
    if (hasEnteredShortPollMode) onShortPolls(true);
  }
  return { answer: shortPollOutcome, isHeld: false };
}

function createLongPollRequest(options: StateQuestion): Call {
  const { short: shortPollRequest, heldMs: longPollMs } = options;
  const waitSeconds = longPollMs / 1000;
  return {
    ...shortPollRequest,
    target: `${shortPollRequest.target}?wait=${waitSeconds}`,
    heldMs: longPollMs,
    timeoutMs: longPollMs + shortPollRequest.timeoutMs,
  };
}

/** Resolves after the delay, or earlier if the signal aborts. */
function sleep(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      cancelTimer();
      resolve();
    };
    const cancelTimer = clock.after(delayMs, finish);
    signal.addEventListener('abort', finish, { once: true });
  });
}
