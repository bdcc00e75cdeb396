/**
 * Distributes the events of the protocol core, which is the part of the node that makes the decisions about
 * replication. Each event gets an id and a time, and is kept in a short history. It is then counted in the metrics,
 * logged in words for operators, and sent to subscribers, such as the event stream of the HTTP API.
 *
 * protocol/events.ts explains each type of event. Three terms recur:
 *
 * - A lung is one of the node's two transports, P2P or HTTP.
 * - A root is the Merkle hash of a node's state.
 * - A sibling is a value that lost a conflict between concurrent writes, and is kept beside the winner.
 *
 * This folder holds what operators use to observe a node: events, logs, metrics and traces. Read this file first, and
 * then logger.ts, metrics.ts and traces.ts.
 */
import type { Clock, Logger } from '../ports.ts';
import type { TimestampedEvent, LatticeEvent, LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { LINE_BUSY_REASON } from '../protocol/sync/messages.ts';
import { guardObserver } from './guard.ts';

export interface EventLogDependencies {
  readonly logger: Logger;
  readonly clock: Pick<Clock, 'getWallMs'>;
  /** Counts each event. */
  readonly metrics?: { observe(event: TimestampedEvent): void };
  /**
   * Returns the base URL of a peer, or null if it is not known. Some log lines show the URL instead of the peer's id.
   */
  readonly findPeerUrl?: (peer: NodeId) => string | null;
}

export interface EventLogOptions {
  /**
   * The number of recent events that are kept for readers that connect later. The default of 1000 takes about 200 KB.
   */
  readonly maxRecentEvents?: number;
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
  readonly #dependencies: EventLogDependencies;
  readonly #maxRecentEvents: number;
  readonly #recentEvents: TimestampedEvent[] = [];
  readonly #listeners = new Set<(event: TimestampedEvent) => void>();
  #lastId = 0;
  /** The minute, counted from the epoch, to which `#refusalCount` applies. */
  #refusalMinute = 0;
  #refusalCount = 0;

  constructor(dependencies: EventLogDependencies, options: EventLogOptions = {}) {
    this.#dependencies = dependencies;
    this.#maxRecentEvents = options.maxRecentEvents ?? DEFAULT_MAX_RECENT_EVENTS;

    const countEvent = (timestampedEvent: TimestampedEvent): void =>
      dependencies.metrics?.observe(timestampedEvent);
    const logEvent = (timestampedEvent: TimestampedEvent): void => this.#logEvent(timestampedEvent);
    this.#listeners.add(guardObserver('event metrics', dependencies.logger, countEvent));
    this.#listeners.add(guardObserver('event log', dependencies.logger, logEvent));
  }

  publish(event: LatticeEvent): void {
    this.#lastId += 1;
    const timestampedEvent: TimestampedEvent = {
      id: this.#lastId,
      at: this.#dependencies.clock.getWallMs(),
      event,
    };

    this.#recentEvents.push(timestampedEvent);
    if (this.#recentEvents.length > this.#maxRecentEvents) this.#recentEvents.shift();

    for (const listener of this.#listeners) listener(timestampedEvent);
  }

  /** Calls the listener for every future event, and returns a function that ends the subscription. */
  subscribe(listener: (event: TimestampedEvent) => void): () => void {
    const guardedListener = guardObserver('event subscriber', this.#dependencies.logger, listener);
    this.#listeners.add(guardedListener);
    return () => {
      this.#listeners.delete(guardedListener);
    };
  }

  /** Returns the recent events, oldest first. */
  listRecent(): readonly TimestampedEvent[] {
    return [...this.#recentEvents];
  }

  #logEvent({ event, at: timeMs }: TimestampedEvent): void {
    if (event.type === 'refused') {
      const isWithinLimit = this.#countRefusal(timeMs);
      if (!isWithinLimit) return;
    }

    const { logger } = this.#dependencies;
    const describePeer = (peer: NodeId): string => this.#dependencies.findPeerUrl?.(peer) ?? peer;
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
        'too many peers or messages were refused to log each one; for the rest of this minute, see the metric ' +
          'aethel_refused_total',
      );
    }
    return this.#refusalCount <= MAX_LOGGED_REFUSALS_PER_MINUTE;
  }
}

type LogLevel = 'error' | 'warn' | 'info' | 'debug';

interface LogLines {
  readonly level: LogLevel;
  /** The name of the component, which the log shows in front of each line, as in `[STARTUP]`. */
  readonly tag: string;
  readonly lines: readonly string[];
}

/** Explains why a member has started or stopped counting towards write quorums (the `w=` parameter of a write). */
const QUORUM_CHANGE_EXPLANATIONS = {
  met: 'this node has made contact with it',
  left: 'it has left the cluster',
  dismissed: 'it is no longer on the list of members',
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
            ? 'Operator ends the forced mode; the node chooses between P2P and HTTP automatically again'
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
          `${pluralize(event.records, 'new record')} sent over HTTP, because gossip did not reach all members in time`,
        ],
      };
    case 'limited':
      return {
        level: 'warn',
        tag: getLungTag(event.lung),
        lines: [
          event.isRecord
            ? `a record of ${event.bytes} bytes does not reach ${describePeer(event.peer)}: ` +
              'the network drops messages of that size; other records are still sent. Check the MTU, and the ' +
              'body size limit of any proxy between the nodes'
            : `messages of ${event.bytes} bytes do not reach ${describePeer(event.peer)}: ` +
              'the network drops messages of that size, so this node sends smaller messages. Check the MTU, ' +
              'and the body size limit of any proxy between the nodes',
        ],
      };
    // A strategy is the method by which two nodes repair a difference. `delta` is the routine method.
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
          `too many concurrent writes to the key ${formatKey(event.key)}: the newest value has replaced ` +
            `${pluralize(event.siblings, 'concurrent value')}. Check the value, and write this key at fewer ` +
            'nodes at once',
        ],
      };
    case 'equivocation':
      return formatEquivocation(event);
    case 'restored':
      return {
        level: 'warn',
        tag: 'RECONCILIATION',
        lines: [
          `this node was restored from an older copy of its store: ${event.peer} has writes of this node up ` +
            `to sequence number ${event.sequence}; new writes continue after that number`,
        ],
      };
    case 'member':
      return {
        level: event.counts ? 'info' : 'warn',
        tag: 'RECONCILIATION',
        lines: [
          event.counts
            ? `member ${event.peer} now counts for write quorums (w=); members that count, including this node: ` +
              `${event.members}`
            : `member ${event.peer} no longer counts for write quorums (w=) because ` +
              `${QUORUM_CHANGE_EXPLANATIONS[event.reason]}; members that count, including this node: ` +
              `${event.members}`,
        ],
      };
    case 'collected':
      return {
        level: 'debug',
        tag: 'RECONCILIATION',
        lines: [`${pluralize(event.tombstones, 'tombstone')} collected`],
      };
    case 'caught_up':
      // `recoveredFrom` names a peer only if this node had lost records.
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
        lines: [
          `recovered lost records from ${pluralize(event.members, 'member')}; this node counts for write ` +
            'quorums again',
        ],
      };
    case 'damaged':
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `the store has damaged values: ${event.values} found now, ${event.unrepaired} still to be fetched ` +
            'from other members. Check this node’s disk',
        ],
      };
    case 'deleted_again':
      return {
        level: 'warn',
        tag: 'RECONCILIATION',
        lines: [
          `member ${event.peer} still had ${pluralize(event.records, 'value')} that the cluster deleted long ago, ` +
            'so this node has repeated the delete. That member was absent for long, or runs on an old copy of its data',
          `  Keys: ${event.keys.map(formatKey).join(', ')}`,
        ],
      };
    case 'disputed': {
      const valuesText = pluralize(event.records, 'value');
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `member ${event.peer} reports that ${valuesText} stored on this node had been replaced or deleted, ` +
            'but has no signed record to prove it, so this node keeps the data. Either that member is faulty or ' +
            'malicious, or this node was restored from an old backup. Check the keys below, and delete those ' +
            'that should not exist',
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
            ? 'this node’s clock was corrected, or agrees with its peers again; writes are accepted'
            : `this node’s clock differs from the clocks of its peers by ${Math.round(event.offsetMs / 1000)} ` +
              's, so the node refuses writes. Correct the system clock, for example with NTP',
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
          `the timestamps of stored records are ${Math.round(event.leadMs / 1000)} s ahead of the current ` +
            'time: either the clocks were ahead earlier, or they are behind now. New writes use the current ' +
            `time and replace such records, and this node will rewrite ${pluralize(event.own, 'record')} of its ` +
            'own. Check the system clocks of the nodes',
        ],
      };
    case 'refused':
      return {
        level: 'warn',
        tag: getLungTag(event.lung),
        lines: [
          `refused a ${event.what} from ${event.peer ?? 'an unauthenticated client'} (${event.reason})`,
        ],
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
  // The evidence consists of the author's two signed statements. The log shows only their signatures.
  const firstSignature = firstStatement.slice(-SIGNATURE_HEX_DIGITS);
  const secondSignature = secondStatement.slice(-SIGNATURE_HEX_DIGITS);
  return {
    level: 'error',
    tag: 'RECONCILIATION',
    lines: [
      `equivocation: ${event.author} signed its sequence ${event.sequence} twice`,
      `  One: ${firstSignature} (signature; /api/lattice/events sends the complete signed data)`,
      `  Other: ${secondSignature}`,
    ],
  };
}

/** Returns the advice for an operator when two running processes have the same node identity. */
function formatDuplicateIdentityAdvice(event: Extract<LatticeEvent, { type: 'twin' }>): string {
  const { instance, sinceMs, isOurs: isOwnIdentity, stops: stopsWriting } = event;
  if (!isOwnIdentity) {
    const startTime = new Date(sinceMs).toISOString();
    return (
      `  One process is instance ${instance}, which has had the identity since ${startTime}. The newer process ` +
      'stops accepting writes. Stop it, and start it with an empty state directory'
    );
  }
  return stopsWriting
    ? '  This process is the newer one, and accepts no more writes. Stop it, and start it with an empty state ' +
        'directory'
    : '  This process is the older one, and keeps working. Stop the other process, and start it with an empty ' +
        'state directory';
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
  if (event.outcome === 'failed') return event.reason === `refused_${LINE_BUSY_REASON}` ? 'debug' : 'warn';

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
