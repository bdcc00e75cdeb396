/**
 * Accumulates momentary incidents, such as a refused message or a slow flush to disk, so that the periodic health
 * checks in app/conditions.ts can see them afterwards. Incidents of the same kind form a series, which ends when no
 * further incident occurs for a while.
 */
import type { HttpProblem } from '../errors.ts';
import type { Clock } from '../ports.ts';
import type { LatticeEvent } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';

/**
 * How much a series must accumulate before it causes a warning. `slow_flush` is measured in seconds, and the other
 * kinds in incidents. All values are estimates.
 */
const WARNING_THRESHOLDS = {
  /** A flush to disk was slow. */
  slow_flush: 2,
  /** A node that has the cluster key was refused, because it is not a member. */
  outsider: 1,
  /** An unauthenticated client was refused, such as a node without the cluster key or a port scanner. */
  stranger: 3,
  /** A peer's record, or its claim that records were deleted, was refused. */
  record: 1,
  /** A peer's message was refused. */
  message: 3,
  /** A message was too large to reach a peer. */
  size_limit: 1,
  /** A client's request was refused because the node was unavailable. */
  overload: 3,
  /** A client's request was refused because the client lacked permission. */
  unauthorized: 10,
} as const;

type IncidentKind = keyof typeof WARNING_THRESHOLDS;

/**
 * A series ends after this long without an incident. The time must exceed the longest gap between two incidents of a
 * lasting problem, which is 72.5 s. Some refusals are reported only every 60 s, and the sender may take another 12.5 s
 * to retry.
 */
const SERIES_TIMEOUT_MS = 75_000;

/** A flush takes a few ms on a healthy disk, and up to a few hundred ms on a busy machine. */
const SLOW_FLUSH_SECONDS = 0.5;

/** Details are truncated, because unauthenticated clients control part of their text. */
const MAX_DETAIL_LENGTH = 200;
const CONTROL_CHARACTERS = /\p{Cc}/gu;

/** The HTTP status codes Unauthorized, Forbidden and Misdirected Request. */
const UNAUTHORIZED_STATUSES = [401, 403, 421];

interface Series {
  /** The accumulated number of incidents, or the accumulated seconds for `slow_flush`. */
  readonly amount: number;
  /** The monotonic time of the latest incident. */
  readonly lastAtMs: number;
  /** A description of the latest incident. */
  readonly detail: string;
  /** The peer that caused the latest incident, or null if no peer was recorded. */
  readonly peer: NodeId | null;
}

/** Keeps the latest series of incidents of each kind. */
export class Incidents {
  readonly #clock: Pick<Clock, 'getMonotonicMs'>;
  readonly #seriesByKind = new Map<IncidentKind, Series>();

  constructor(clock: Pick<Clock, 'getMonotonicMs'>) {
    this.#clock = clock;
  }

  /**
   * Returns the latest incident of a kind if its series is active and has reached its threshold. Otherwise returns
   * undefined.
   */
  findLatest(kind: IncidentKind): Pick<Series, 'detail' | 'peer'> | undefined {
    const series = this.#findActiveSeries(kind);
    if (series === undefined) return undefined;
    return series.amount >= WARNING_THRESHOLDS[kind] ? series : undefined;
  }

  /** Records an incident if an event of the node's protocol logic describes one. */
  observe(event: LatticeEvent): void {
    // `limited` means that a message was too large. `disputed` means that a peer claims deletes that it cannot prove.
    if (event.type === 'limited') this.#addIncident('size_limit', `${event.bytes} bytes to ${event.peer}`);
    if (event.type === 'disputed')
      this.#addIncident('record', `${event.peer} reported deletes without a signed record to prove them`);
    if (event.type !== 'refused') return;

    // A refusal because this node's memory is full is not an incident. The health check `missing_records` already
    // reports that problem.
    if (event.reason === 'state_full') return;

    // The refused item is a record, a message, or the peer itself. `peer` is null if it has not authenticated.
    const { what: refusedItem, peer, reason } = event;
    // An authenticated peer that is refused is an outsider, and an unauthenticated one is a stranger.
    const peerKind = peer === null ? 'stranger' : 'outsider';
    const kind = refusedItem === 'peer' ? peerKind : refusedItem;
    const text = peer === null ? reason : `${reason} (${peer})`;
    this.#addIncident(kind, text, 1, peer);
  }

  /** Records an incident if a flush to disk was slow. */
  observeFlush(seconds: number): void {
    if (seconds >= SLOW_FLUSH_SECONDS) this.#addIncident('slow_flush', `${seconds.toFixed(1)} s`, seconds);
  }

  /** Records an incident if an HTTP request failed because the node was unavailable or the client was unauthorized. */
  observeProblem({ slug, status, message }: HttpProblem, clientAddress = 'an unknown address'): void {
    if (slug === 'unavailable') this.#addIncident('overload', message);

    // The incident names only the problem's type (`slug`), and not its message. The message of a 403 may name a key
    // that other clients must not see.
    if (UNAUTHORIZED_STATUSES.includes(status)) {
      this.#addIncident('unauthorized', `${status} ${slug} for ${clientAddress}`);
    }
  }

  #addIncident(kind: IncidentKind, text: string, amount = 1, peer: NodeId | null = null): void {
    const detail = text.slice(0, MAX_DETAIL_LENGTH).replaceAll(CONTROL_CHARACTERS, ' ');
    const previousAmount = this.#findActiveSeries(kind)?.amount ?? 0;
    const lastAtMs = this.#clock.getMonotonicMs();
    this.#seriesByKind.set(kind, { amount: previousAmount + amount, lastAtMs, detail, peer });
  }

  #findActiveSeries(kind: IncidentKind): Series | undefined {
    const series = this.#seriesByKind.get(kind);
    if (series === undefined) return undefined;

    const isActive = this.#clock.getMonotonicMs() - series.lastAtMs < SERIES_TIMEOUT_MS;
    return isActive ? series : undefined;
  }
}
