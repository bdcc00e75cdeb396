/**
 * Turns single incidents, such as a refused message or a slow flush, into something that lasts, so that a check of
 * app/conditions.ts can find it. Incidents of one kind form a series, which ends after a quiet time.
 */
import type { HttpProblem } from '../errors.ts';
import type { Clock } from '../ports.ts';
import type { LatticeEvent } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';

/** How much makes a series worth a warning: seconds for `slow_flush`, else incidents. All are guesses. */
const THRESHOLDS = {
  slow_flush: 2,
  /** a node with the cluster's key */
  outsider: 1,
  /** a node without it, or a port scan */
  stranger: 3,
  record: 1,
  message: 3,
  size_limit: 1,
  overload: 3,
  unauthorized: 10,
} as const;
type Kind = keyof typeof THRESHOLDS;

/** Some refusals are reported only once a minute, and their senders pause for up to 12.5 s. */
const QUIET_MS = 75_000;
/** A sound disk takes a few ms, and a busy machine adds up to some hundred. */
const SLOW_FLUSH_SECONDS = 0.5;
/** Strangers choose a part of the text. */
const DETAIL_LENGTH_MAX = 200;

interface Series {
  readonly amount: number;
  /** of its last incident; ms, monotonic */
  readonly at: number;
  readonly detail: string;
  readonly peer: NodeId | null;
}

/** The last series of each kind. */
export class Incidents {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #series = new Map<Kind, Series>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** @returns the last incident of a series that is worth a warning now */
  last(kind: Kind): Pick<Series, 'detail' | 'peer'> | undefined {
    const series = this.#running(kind);
    return series !== undefined && series.amount >= THRESHOLDS[kind] ? series : undefined;
  }

  observe(event: LatticeEvent): void {
    if (event.type === 'limited') this.#add('size_limit', `${event.bytes} bytes to ${event.peer}`);
    if (event.type === 'disputed') this.#add('record', `deletes without a signature from ${event.peer}`);
    // A full node has the condition `missing_records`, which ends as soon as there is room.
    if (event.type !== 'refused' || event.reason === 'state_full') return;
    const { what, peer, reason } = event;
    const kind = what !== 'peer' ? what : peer === null ? 'stranger' : 'outsider';
    this.#add(kind, peer === null ? reason : `${reason} (${peer})`, 1, peer);
  }

  observeFlush(seconds: number): void {
    if (seconds >= SLOW_FLUSH_SECONDS) this.#add('slow_flush', `${seconds.toFixed(1)} s`, seconds);
  }

  /** The detail of a 403 may name a key, which other clients must not see. */
  observeProblem({ slug, status, message }: HttpProblem, from = 'an unknown address'): void {
    if (slug === 'unavailable') this.#add('overload', message);
    if ([401, 403, 421].includes(status)) this.#add('unauthorized', `${status} ${slug} for ${from}`);
  }

  #add(kind: Kind, text: string, amount = 1, peer: NodeId | null = null): void {
    const detail = text.slice(0, DETAIL_LENGTH_MAX).replaceAll(/\p{Cc}/gu, ' ');
    const before = this.#running(kind)?.amount ?? 0;
    this.#series.set(kind, { amount: before + amount, at: this.#clock.monotonicMs(), detail, peer });
  }

  #running(kind: Kind): Series | undefined {
    const series = this.#series.get(kind);
    return series !== undefined && this.#clock.monotonicMs() - series.at < QUIET_MS ? series : undefined;
  }
}
