/**
 * Every event of the core passes here. It gets a number and a time, is kept for a while, counted, sent to subscribers
 * (the event stream), and logged in words for operators.
 */
import type { Clock, Logger } from '../ports.ts';
import type { DatedEvent, LatticeEvent, LungName } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { guardObserver } from './guard.ts';

export interface EventLogModules {
  readonly logger: Logger;
  readonly clock: Pick<Clock, 'wallMs'>;
  /** counts each event */
  readonly metrics?: { observe(event: DatedEvent): void };
  /** base URL of a peer, if known, for readers of the log */
  readonly urlOf?: (peer: NodeId) => string | null;
}

export interface EventLogOptions {
  /** events kept for late readers; default 1000, some 200 KB */
  readonly keptMax?: number;
}

/** Strangers decide how often something is refused, so only this many refusals a minute are logged. */
const REFUSED_LINES_PER_MINUTE = 20;

/**
 * Passes each event to the metrics, the log and the subscribers. An event can carry values from a peer, so an error in
 * one of these receivers stops neither the others nor the node.
 */
export class EventLog {
  readonly #modules: EventLogModules;
  readonly #keptMax: number;
  readonly #kept: DatedEvent[] = [];
  readonly #listeners = new Set<(event: DatedEvent) => void>();
  #lastId = 0;
  #refusedMinute = 0;
  #refusedLines = 0;

  constructor(modules: EventLogModules, options: EventLogOptions = {}) {
    this.#modules = modules;
    this.#keptMax = options.keptMax ?? 1000;
    this.#listeners.add(
      guardObserver('event metrics', modules.logger, (dated) => modules.metrics?.observe(dated)),
    );
    this.#listeners.add(guardObserver('event log', modules.logger, (dated) => this.#write(dated)));
  }

  publish(event: LatticeEvent): void {
    this.#lastId += 1;
    const dated: DatedEvent = { id: this.#lastId, at: this.#modules.clock.wallMs(), event };
    this.#kept.push(dated);
    if (this.#kept.length > this.#keptMax) this.#kept.shift();
    for (const listener of this.#listeners) listener(dated);
  }

  /** @returns a function that ends the subscription */
  subscribe(listener: (event: DatedEvent) => void): () => void {
    const guarded = guardObserver('event subscriber', this.#modules.logger, listener);
    this.#listeners.add(guarded);
    return () => {
      this.#listeners.delete(guarded);
    };
  }

  /** The kept events, oldest first. */
  recent(): readonly DatedEvent[] {
    return [...this.#kept];
  }

  #write(dated: DatedEvent): void {
    const { event } = dated;
    if (event.type === 'refused' && !this.#mayLogRefusal(dated.at)) return;
    const { logger } = this.#modules;
    const { level, tag, lines } = linesOf(event, (peer) => this.#modules.urlOf?.(peer) ?? peer);
    lines.forEach((line, i) => logger[level](line, i === 0 ? { tag, event } : { tag }));
  }

  #mayLogRefusal(at: number): boolean {
    const minute = Math.floor(at / 60_000);
    if (minute !== this.#refusedMinute) {
      this.#refusedMinute = minute;
      this.#refusedLines = 0;
    }
    this.#refusedLines += 1;
    if (this.#refusedLines === REFUSED_LINES_PER_MINUTE + 1) {
      this.#modules.logger.warn(
        'too many refusals to log; the metric aethel_refused_total counts the rest of this minute',
      );
    }
    return this.#refusedLines <= REFUSED_LINES_PER_MINUTE;
  }
}

interface LogLines {
  readonly level: 'error' | 'warn' | 'info' | 'debug';
  readonly tag: string;
  readonly lines: readonly string[];
}

const WHY_NOT = {
  met: 'it was met',
  silent: 'it was silent for too long',
  resting: 'it was stopped',
  left: 'it has left the cluster',
  dismissed: 'it is not on the list of members any more',
} as const;

/** The log lines of an event. The event itself is a field of the first line. */
function linesOf(event: LatticeEvent, place: (peer: NodeId) => string): LogLines {
  switch (event.type) {
    case 'lung':
      return {
        level: event.state === 'up' ? 'info' : 'warn',
        tag: tagOf(event.lung),
        lines: [`${event.lung.toUpperCase()} lung ${event.state} (${event.reason})`],
      };
    case 'mode':
      return modeLines(event);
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
        level:
          event.to === 'dead' ? 'warn' : event.lung === 'http' && event.to === 'suspect' ? 'debug' : 'info',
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
        tag: tagOf(event.lung),
        lines: [
          `State divergence detected from ${event.lung === 'http' ? place(event.peer) : event.peer}`,
          `  Local: ${event.local}`,
          `  Peer: ${event.remote}`,
        ],
      };
    case 'hedged':
      return {
        level: 'debug',
        tag: 'HTTP_SYNC',
        lines: [
          `${counted(event.records, 'fresh record')} sent over HTTP, because gossip does not reach all members`,
        ],
      };
    case 'limited':
      return {
        level: 'warn',
        tag: tagOf(event.lung),
        lines: [
          event.isRecord
            ? `a record of ${event.bytes} bytes does not reach ${place(event.peer)}: ` +
              'something on the way drops messages of that size; other records are still sent'
            : `messages of ${event.bytes} bytes do not reach ${place(event.peer)}: ` +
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
      return reconciliationLines(event);
    case 'conflict':
      return {
        level: 'info',
        tag: 'RECONCILIATION',
        lines: [
          `conflict on ${JSON.stringify(event.key.slice(0, 80))}: ${counted(event.siblings, 'sibling')} kept`,
        ],
      };
    case 'crowded':
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `too many writers of ${JSON.stringify(event.key.slice(0, 80))}: ` +
            `${counted(event.siblings, 'sibling')} gave way to its newest value`,
        ],
      };
    case 'equivocation':
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `equivocation: ${event.author} signed its sequence ${event.sequence} twice`,
          `  One: ${event.evidence[0].slice(-128)} (signature; all that was signed is in the event)`,
          `  Other: ${event.evidence[1].slice(-128)}`,
        ],
      };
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
            : `member ${event.peer} no longer counts for w= because ${WHY_NOT[event.reason]}; ` +
              `${event.members} do, this node included`,
        ],
      };
    case 'collected':
      return {
        level: 'debug',
        tag: 'RECONCILIATION',
        lines: [`${counted(event.tombstones, 'tombstone')} collected`],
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
        lines: [`recovered from ${counted(event.members, 'member')}; this node counts for quorums again`],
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
    case 'disputed':
      return {
        level: 'error',
        tag: 'RECONCILIATION',
        lines: [
          `${event.peer} says that ${counted(event.records, 'value')} of this node were replaced or deleted, but no ` +
            'signature shows it; they are kept. Either that member lies or is faulty, or this store is an old backup',
          `  Keys: ${event.keys.map((key) => JSON.stringify(key.slice(0, 80))).join(', ')}`,
        ],
      };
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
          twinAdvice(event),
        ],
      };
    case 'stamps':
      return {
        level: 'warn',
        tag: 'STARTUP',
        lines: [
          `stamps of the lattice are ${Math.round(event.leadMs / 1000)} s ahead of the clocks: ` +
            'the clocks were ahead, or are behind now; new writes use the present time and replace such records; ' +
            `${counted(event.own, 'record')} of this node will be written again`,
        ],
      };
    case 'refused':
      return {
        level: 'warn',
        tag: tagOf(event.lung),
        lines: [`refused a ${event.what} from ${event.peer ?? 'a stranger'} (${event.reason})`],
      };
  }
}

function twinAdvice({ instance, sinceMs, isOurs, stops }: Extract<LatticeEvent, { type: 'twin' }>): string {
  if (!isOurs)
    return `  One is instance ${instance}, since ${new Date(sinceMs).toISOString()}; the younger one stops writing`;
  return stops
    ? '  This one is the younger and accepts no more writes. Stop it, and start it with an empty state directory'
    : '  This one is the older and continues. Stop the other one, and start it with an empty state directory';
}

function modeLines(event: Extract<LatticeEvent, { type: 'mode' }>): LogLines {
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

function reconciliationLines(event: Extract<LatticeEvent, { type: 'reconciliation' }>): LogLines {
  const result = {
    equal: 'roots equal',
    unlike: 'roots still differ',
    failed: `failed (${event.reason})`,
  }[event.outcome];
  const isQuiet = event.outcome === 'equal' && event.pulled + event.pushed === 0;
  return {
    level: event.outcome === 'failed' ? 'warn' : isQuiet ? 'debug' : 'info',
    tag: 'RECONCILIATION',
    lines: [
      `${event.strategy} with ${event.peer} over ${event.lung}: pulled ${event.pulled}, pushed ${event.pushed}, ` +
        `${counted(event.roundTrips, 'round trip')}, ${Math.round(event.tookMs)} ms, ${result}`,
    ],
  };
}

function tagOf(lung: LungName): string {
  return lung === 'p2p' ? 'LATTICE_P2P' : 'HTTP_SYNC';
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
