/**
 * Polls a member once. The member holds its answer until the root changes. Where a proxy cuts off such long polls, a
 * short poll follows (see `Holding`). So a cut by a proxy is not reported while the member still answers short polls.
 */
import type { Clock } from '../../../ports.ts';
import type { Answer, Call, MemberClient } from './member-client.ts';
import type { Site } from './endpoint.ts';

export interface AskStateModules {
  readonly client: MemberClient;
  readonly clock: Clock;
  /** called when polls of this site become short, and when they become long again */
  readonly onPlain: (isPlain: boolean) => void;
}

export interface StateQuestion {
  /** the request for a short poll */
  readonly plain: Call;
  /** ms that the member may hold its answer until the root changes; 0: it answers at once */
  readonly heldMs: number;
}

export interface StateAnswer {
  readonly answer: Answer;
  /** the member may have held the answer, so its duration is not a round trip */
  readonly isHeld: boolean;
}

/** Never rejects. */
export async function askState(
  modules: AskStateModules,
  site: Site,
  question: StateQuestion,
): Promise<StateAnswer> {
  const { client, clock, onPlain } = modules;
  const { plain, heldMs } = question;
  const { holding } = site;
  if (heldMs > 0 && holding.isAllowed(clock.monotonicMs())) {
    const answer = await client.call(site, heldOf(question));
    if (answer.kind !== 'failed' || !answer.isCut) {
      if (answer.kind === 'believed' && holding.carried()) onPlain(false);
      return { answer, isHeld: true };
    }
    const again = await client.call(site, plain);
    if (again.kind === 'believed' && holding.cut(clock.monotonicMs())) onPlain(true);
    return { answer: again, isHeld: false };
  }
  if (heldMs > 0) await pause(clock, holding.pauseMs(heldMs), plain.controller.signal);
  const answer = await client.call(site, plain);
  if (answer.kind === 'believed' && heldMs > 0) holding.answeredPlainly(answer.status === 200, heldMs);
  return { answer, isHeld: false };
}

function heldOf({ plain, heldMs }: StateQuestion): Call {
  const target = `${plain.target}?wait=${heldMs / 1000}`;
  return { ...plain, target, heldMs, timeoutMs: heldMs + plain.timeoutMs };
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
