/**
 * Distributes the events of the protocol core, which is the part of the node that makes the decisions about
 * replication. Each event gets an id and a time, and is kept in a short history. It is then counted in the metrics,
 * logged in words for operators, and sent to subscribers, such as the event stream of the HTTP API.
 *
 * protocol/events.ts explains each type of event. Many events name a lung, which is one of the node's two transports
 * (P2P or HTTP).
 *
 * This folder holds everything that lets operators observe a node. See also the log (logger.ts), the metrics
 * (metrics.ts), the traces (traces.ts), the health checks (condition-watch.ts) and the audit log (audit-log.ts).
 */
import type { Clock, Logger } from '../ports.ts';
import type { DatedEvent, LatticeEvent, LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { guardObserver } from './guard.ts';

export interface EventLogModules {
  readonly logger: Logger;
  readonly clock: Pick<Clock, 'wallMs'>;
  /** Counts each event. */
  readonly metrics?: { observe(event: DatedEvent): void };
  /**
   * Returns the base URL of a peer, or null if it is not known. Some log lines show the URL instead of the peer's id.
   */
  readonly urlOf?: (peer: NodeId) => string | null;
}

export interface EventLogOptions {
  /**
   * The number of recent events that are kept for readers that connect later. The default of 1000 takes about 200 KB.
   */
  readonly keptMax?: number;
}

const DEFAULT_MAX_RECENT_EVENTS = 1000;

/** Unauthenticated clients can cause any number of refusals, so only this many refusals per minute are logged. */
const MAX_LOGGED_REFUSALS_PER_MINUTE = 20;
const MS_PER_MINUTE = 60_000;

/** Keys are truncated to this length in log lines. */
const MAX_LOGGED_KEY_LENGTH = 80;

/** A signed statement ends in its signature, which has this many hex digits. */
const SIGNATURE_HEX_DIGITS = 128;

/**
 * Passes each event to the metrics, the log and the subscribers. An event can carry values from a peer, so a receiver
 * might fail on it. Such an error stops neither the other receivers nor the node.
 */
export class EventLog {
  readonly #dependencies: EventLogModules;
  readonly #maxRecentEvents: number;
  readonly #recentEvents: DatedEvent[] = [];
  readonly #listeners = new Set<(event: DatedEvent) => void>();
  #lastId = 0;
  /** The minute, counted from the epoch, to which `#refusalCount` applies. */
  #refusalMinute = 0;
  #refusalCount = 0;

  constructor(dependencies: EventLogModules, options: EventLogOptions = {}) {
    this.#dependencies = dependencies;
    this.#maxRecentEvents = options.keptMax ?? DEFAULT_MAX_RECENT_EVENTS;

    const countEvent = (datedEvent: DatedEvent): void => dependencies.metrics?.observe(datedEvent);
    const logEvent = (datedEvent: DatedEvent): void => this.#logEvent(datedEvent);
    this.#listeners.add(guardObserver('event metrics', dependencies.logger, countEvent));
    this.#listeners.add(guardObserver('event log', dependencies.logger, logEvent));
  }

  publish(event: LatticeEvent): void {
    this.#lastId += 1;
    const datedEvent: DatedEvent = { id: this.#lastId, at: this.#dependencies.clock.wallMs(), event };

    this.#recentEvents.push(datedEvent);
    if (this.#recentEvents.length > this.#maxRecentEvents) this.#recentEvents.shift();

    for (const listener of this.#listeners) listener(datedEvent);
  }

  /** Calls the listener for every future event, and returns a function that ends the subscription. */
  subscribe(listener: (event: DatedEvent) => void): () => void {
    const guardedListener = guardObserver('event subscriber', this.#dependencies.logger, listener);
    this.#listeners.add(guardedListener);
    return () => {
      this.#listeners.delete(guardedListener);
    };
  }

  /** Returns the recent events, oldest first. */
  recent(): readonly DatedEvent[] {
    return [...this.#recentEvents];
  }

  #logEvent({ event, at: timeMs }: DatedEvent): void {
    if (event.type === 'refused') {
      const isWithinLimit = this.#countRefusal(timeMs);
      if (!isWithinLimit) return;
    }

    const { logger } = this.#dependencies;
    const describePeer = (peer: NodeId): string => this.#dependencies.urlOf?.(peer) ?? peer;
    const { level, tag, lines } = formatEvent(event, describePeer);

    // Only the first line carries the event itself as a field.
    for (const [index, line] of lines.entries()) {
      const fields = index === 0 ? { tag, event } : { tag };
      logger[level](line, fields);
    }
  }

  /** Counts a refusal, and returns whether it may be logged. The first refusal above the limit logs a warning. */
  #countRefusal(timeMs: number): boolean {
    const minute = Math.floor(timeMs / MS_PER_MINUTE);
    if (minute !== this.#refusalMinute) {
      this.#refusalMinute = minute;
      this.#refusalCount = 0;
    }

    this.#refusalCount += 1;
    if (this.#refusalCount === MAX_LOGGED_REFUSALS_PER_MINUTE + 1) {
      this.#dependencies.logger.warn(
        'too many refusals to log; the metric aethel_refused_total counts the rest of this minute',
      );
    }
    return this.#refusalCount <= MAX_LOGGED_REFUSALS_PER_MINUTE;
  }
}

type LogLevel = 'error' | 'warn' | 'info' | 'debug';

interface LogLines {
  readonly level: LogLevel;
  readonly tag: string;
  readonly lines: readonly string[];
}

/** Explains why a member has started or stopped counting towards write quorums (the `w=` parameter of a write). */
const QUORUM_CHANGE_EXPLANATIONS = {
  met: 'it was met',
  silent: 'it was silent for too long',
  resting: 'it was stopped',
  left: 'it has left the cluster',
  dismissed: 'it is not on the list of members any more',
} as const;

/**
 * Returns the log lines that describe an event.
 *
 * @param describePeer returns the URL of a peer if it is known, and otherwise the peer's id
 */
function formatEvent(event: LatticeEvent, describePeer: (peer: NodeId) => string): LogLines {
  switch (event.type) {
    case 'lung':
      return {
        level: event.state === 'up' ? 'info' : 'warn',
        tag: getLungTag(event.lung),
        lines: [`${event.lung.toUpperCase()} lung ${event.state} (${event.reason})`],
      };
    case 'mode':
      return formatModeChange(event);
    case 'forced':
      return {
        level: 'warn',
        tag: event.mode === 'P2P' ? 'LATTICE_P2P' : 'HTTP_SYNC',
        lines: [
          event.mode === null
            ? 'Operator ends the forced mode; the node chooses the lung again'
            : `Operator forces ${event.mode}`,
        ],
      };
    case 'peer':
      return {
        level: getPeerChangeLevel(event),
        tag: event.lung === 'p2p' ? 'P2P_HEARTBEAT' : 'HTTP_SYNC',
        lines: [`peer ${event.peer} ${event.to}, was ${event.from} (${event.reason})`],
      };
    case 'root':
      return {
        level: 'debug',
        tag: event.cause === 'sync' ? 'RECONCILIATION' : 'LATTICE_P2P',
        lines: [`root ${event.root}, ${event.size} keys (${event.cause})`],
      };
    case 'divergence':
      return {
        level: 'info',
        tag: getLungTag(event.lung),
        lines: [
          `State divergence detected from ${event.lung === 'http' ? describePeer(event.peer) : event.peer}`,
          `  Local: ${event.local}`,
          `  Peer: ${event.remote}`,
        ],
      };
    case 'hedged':
      return {
        level: 'debug',
        tag: 'HTTP_SYNC',
        lines: [
          `${pluralize(event.records, 'fresh record')} sent over HTTP, because gossip does not reach all members`,
        ],
      };
    case 'limited':
      return {
        level: 'warn',
        tag: getLungTag(event.lung),
        lines: [
          event.isRecord
            ? `a record of ${event.bytes} bytes does not reach ${describePeer(event.peer)}: ` +
              'something on the way drops messages of that size; other records are still sent'
            : `messages of ${event.bytes} bytes do not reach ${describePeer(event.peer)}: ` +
              'something on the way drops messages of that size; smaller ones are sent',
        ],
      };
    case 'strategy':
      return {
        level: event.strategy === 'delta' ? 'debug' : 'info',
        tag: 'RECONCILIATION',
        lines: [`${event.strategy} with ${event.peer} over ${event.lung} (${event.reason})`],
      };
    case 'reconciliation':
      return formatReconciliation(event);
    case 'conflict':
      return {
        level: 'info',
        tag: 'RECONCILIATION',
        lines: [`conflict on ${formatKey(event.key)}: ${pluralize(event.siblings, 'sibling')} kept`],
      };
    case 'crowded':
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `too many writers of ${formatKey(event.key)}: ` +
            `${pluralize(event.siblings, 'sibling')} gave way to its newest value`,
        ],
      };
    case 'equivocation':
      return formatEquivocation(event);
    case 'restored':
      return {
        level: 'warn',
        tag: 'RECONCILIATION',
        lines: [
          `this store is a restored backup: ${event.peer} has our writes up to sequence ${event.sequence}; ` +
            'new writes continue after it',
        ],
      };
    case 'member':
      return {
        level: event.counts ? 'info' : 'warn',
        tag: 'RECONCILIATION',
        lines: [
          event.counts
            ? `member ${event.peer} now counts for w=; ${event.members} do, this node included`
            : `member ${event.peer} no longer counts for w= because ${QUORUM_CHANGE_EXPLANATIONS[event.reason]}; ` +
              `${event.members} do, this node included`,
        ],
      };
    case 'collected':
      return {
        level: 'debug',
        tag: 'RECONCILIATION',
        lines: [`${pluralize(event.tombstones, 'tombstone')} collected`],
      };
    case 'caught_up':
      if (event.recoveredFrom === null) return { level: 'debug', tag: 'STARTUP', lines: ['caught up'] };
      return {
        level: 'warn',
        tag: 'RECONCILIATION',
        lines: [`caught up with ${event.recoveredFrom}, which knew this node before its store lost records`],
      };
    case 'recovered':
      return {
        level: 'info',
        tag: 'RECONCILIATION',
        lines: [`recovered from ${pluralize(event.members, 'member')}; this node counts for quorums again`],
      };
    case 'damaged':
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `the store has damaged values: ${event.values} found now, ${event.unrepaired} to fetch from members. ` +
            'Check the disk',
        ],
      };
    case 'disputed': {
      const valuesText = pluralize(event.records, 'value');
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `${event.peer} says that ${valuesText} of this node were replaced or deleted, but no ` +
            'signature shows it; they are kept. Either that member lies or is faulty, or this store is an old backup',
          `  Keys: ${event.keys.map(formatKey).join(', ')}`,
        ],
      };
    }
    case 'clock':
      return {
        level: event.isSane ? 'info' : 'error',
        tag: 'STARTUP',
        lines: [
          event.isSane
            ? 'the clock was set, or agrees with the peers again; writes are accepted'
            : `the clock differs from the peers' by ${Math.round(event.offsetMs / 1000)} s; ` +
              'writes are refused until it is corrected',
        ],
      };
    case 'twin':
      return {
        level: event.isOurs ? 'error' : 'warn',
        tag: 'STARTUP',
        lines: [
          `two live processes have the identity ${event.peer}: its state directory or its machine was copied`,
          formatDuplicateIdentityAdvice(event),
        ],
      };
    case 'stamps':
      return {
        level: 'warn',
        tag: 'STARTUP',
        lines: [
          `stamps of the lattice are ${Math.round(event.leadMs / 1000)} s ahead of the clocks: ` +
            'the clocks were ahead, or are behind now; new writes use the present time and replace such records; ' +
            `${pluralize(event.own, 'record')} of this node will be written again`,
        ],
      };
    case 'refused':
      return {
        level: 'warn',
        tag: getLungTag(event.lung),
        lines: [`refused a ${event.what} from ${event.peer ?? 'a stranger'} (${event.reason})`],
      };
  }
}

function getPeerChangeLevel(event: Extract<LatticeEvent, { type: 'peer' }>): LogLevel {
  if (event.to === 'dead') return 'warn';
  if (event.lung === 'http' && event.to === 'suspect') return 'debug';
  return 'info';
}

/** Describes an equivocation, which means that an author has signed two different records with one sequence number. */
function formatEquivocation(event: Extract<LatticeEvent, { type: 'equivocation' }>): LogLines {
  const [firstStatement, secondStatement] = event.evidence;
  const firstSignature = firstStatement.slice(-SIGNATURE_HEX_DIGITS);
  const secondSignature = secondStatement.slice(-SIGNATURE_HEX_DIGITS);
  return {
    level: 'error',
    tag: 'RECONCILIATION',
    lines: [
      `equivocation: ${event.author} signed its sequence ${event.sequence} twice`,
      `  One: ${firstSignature} (signature; all that was signed is in the event)`,
      `  Other: ${secondSignature}`,
    ],
  };
}

/** Returns the advice for an operator when two running processes have the same node identity. */
function formatDuplicateIdentityAdvice(event: Extract<LatticeEvent, { type: 'twin' }>): string {
  const { instance, sinceMs, isOurs: isOwnIdentity, stops: stopsWriting } = event;
  if (!isOwnIdentity) {
    const startTime = new Date(sinceMs).toISOString();
    return `  One is instance ${instance}, since ${startTime}; the younger one stops writing`;
  }
  return stopsWriting
    ? '  This one is the younger and accepts no more writes. Stop it, and start it with an empty state directory'
    : '  This one is the older and continues. Stop the other one, and start it with an empty state directory';
}

/** Describes a change of the sync mode, which is the transport that currently carries the node's data. */
function formatModeChange(event: Extract<LatticeEvent, { type: 'mode' }>): LogLines {
  const change = `sync_mode ${event.from} → ${event.to} (${event.reason})`;
  switch (event.to) {
    case 'HTTP':
      return {
        level: 'warn',
        tag: 'HTTP_SYNC',
        lines: [event.from === 'P2P' ? `Failover: ${change}` : change],
      };
    case 'P2P':
      return {
        level: 'info',
        tag: 'LATTICE_P2P',
        lines: [event.from === 'HTTP' ? `Failback: ${change}` : change],
      };
    case 'NONE':
      return { level: 'warn', tag: 'HTTP_SYNC', lines: [`Isolated: ${change}`] };
  }
}

/** Describes a finished session in which this node and a peer compared their states and repaired the difference. */
function formatReconciliation(event: Extract<LatticeEvent, { type: 'reconciliation' }>): LogLines {
  const outcomeTexts = {
    equal: 'roots equal',
    unlike: 'roots still differ',
    failed: `failed (${event.reason})`,
  };
  const outcomeText = outcomeTexts[event.outcome];
  return {
    level: getReconciliationLevel(event),
    tag: 'RECONCILIATION',
    lines: [
      `${event.strategy} with ${event.peer} over ${event.lung}: pulled ${event.pulled}, pushed ${event.pushed}, ` +
        `${pluralize(event.roundTrips, 'round trip')}, ${Math.round(event.tookMs)} ms, ${outcomeText}`,
    ],
  };
}

function getReconciliationLevel(event: Extract<LatticeEvent, { type: 'reconciliation' }>): LogLevel {
  if (event.outcome === 'failed') return 'warn';

  const wasAlreadyInSync = event.outcome === 'equal' && event.pulled + event.pushed === 0;
  return wasAlreadyInSync ? 'debug' : 'info';
}

function getLungTag(lung: LungName): string {
  return lung === 'p2p' ? 'LATTICE_P2P' : 'HTTP_SYNC';
}

/** Truncates a key and puts it in quotes. */
function formatKey(key: string): string {
  return JSON.stringify(key.slice(0, MAX_LOGGED_KEY_LENGTH));
}

/** Formats a count with its noun, such as "1 record" or "2 records". */
function pluralize(count: number, noun: string): string {
  const suffix = count === 1 ? '' : 's';
  return `${count} ${noun}${suffix}`;
}
