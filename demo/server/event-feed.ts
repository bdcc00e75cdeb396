/**
 * Streams the events of the demo's server to all open web pages, as server-sent events. A new page first gets a
 * snapshot of the control room's data, and then batches of events. A page that reconnects sends the id of its last
 * message (`Last-Event-ID`), and gets the events that it has missed, or a new snapshot.
 *
 * All pages share one bounded buffer of the latest events, so a slow page has no queue of its own that could grow. A
 * slow page is skipped until its socket drains. It then continues from the buffer, or from a snapshot if the buffer no
 * longer has the events that it missed.
 */
import { randomBytes } from 'node:crypto';
import type { RoomEvent, RoomView } from '../room/model.ts';

/** The part of an HTTP response that the feed needs. */
export interface FeedConnection {
  /** Returns false if the socket's buffer is full. The `drain` event follows when there is room again. */
  write(text: string): boolean;
  on(event: 'drain' | 'close', handler: () => void): unknown;
  destroy(): void;
}

export interface EventFeedOptions {
  /** How many events a page that reconnects or reads slowly may miss before it needs a new snapshot. */
  readonly maxMissedEvents?: number;
  /** How long events are collected before they are sent as one message. */
  readonly batchDelayMs?: number;
  /** How many pages may stay connected. Each further page gets one update, and polls for the next by reconnecting. */
  readonly maxConnections?: number;
}

/** This is about four seconds of events from fifty nodes that each send twenty events per second. */
const DEFAULT_MAX_MISSED_EVENTS = 4096;
/** This is three screen frames, which is too short to notice, but long enough to send a burst as one message. */
const DEFAULT_BATCH_DELAY_MS = 50;
/** A browser opens at most six connections to a server, for all its tabs together. Commands need the other three. */
const DEFAULT_MAX_CONNECTIONS = 3;
const FEED_ID_BYTES = 6;

/** A connected page. */
interface Subscriber {
  readonly connection: FeedConnection;
  /** The number of the last event that the page has received, or null if the page needs a snapshot. */
  lastEventNumber: number | null;
  isWaitingForDrain: boolean;
}

export class EventFeed {
  /**
   * A random prefix for the ids of messages. The numbering of events begins again whenever the server starts. The
   * prefix lets the feed recognise an id from an earlier start.
   */
  readonly #feedId = randomBytes(FEED_ID_BYTES).toString('hex');
  readonly #getView: () => RoomView;
  readonly #options: Required<EventFeedOptions>;
  readonly #subscribers = new Set<Subscriber>();
  /** The latest events as JSON, oldest first. The last entry has the number `#latestEventNumber`. */
  #bufferedEvents: string[] = [];
  #latestEventNumber = 0;
  #flushTimer: NodeJS.Timeout | null = null;

  /** @param getView Returns the data for a snapshot, which must reflect all events that have been appended. */
  constructor(getView: () => RoomView, options: EventFeedOptions = {}) {
    this.#getView = getView;
    this.#options = {
      maxMissedEvents: DEFAULT_MAX_MISSED_EVENTS,
      batchDelayMs: DEFAULT_BATCH_DELAY_MS,
      maxConnections: DEFAULT_MAX_CONNECTIONS,
      ...options,
    };
  }

  /** Adds an event to the next batch. */
  append(event: RoomEvent): void {
    this.#latestEventNumber += 1;
    // Nothing is buffered until the first page connects, because that page gets a snapshot anyway.
    if (this.#subscribers.size === 0 && this.#bufferedEvents.length === 0) return;

    const { maxMissedEvents, batchDelayMs } = this.#options;
    this.#bufferedEvents.push(JSON.stringify(event));
    // The buffer may grow to twice the required size, so that it need not be copied for every event.
    if (this.#bufferedEvents.length > 2 * maxMissedEvents)
      this.#bufferedEvents = this.#bufferedEvents.slice(-maxMissedEvents);

    this.#flushTimer ??= setTimeout(() => this.flush(), batchDelayMs).unref();
  }

  /**
   * Starts to stream to a page.
   *
   * @param lastEventId The `Last-Event-ID` header of a page that reconnects.
   * @returns False if too many pages are connected. The page has then got one update, and its stream must be ended.
   */
  connect(connection: FeedConnection, lastEventId: string | undefined): boolean {
    const subscriber: Subscriber = {
      connection,
      lastEventNumber: this.#parseEventNumber(lastEventId),
      isWaitingForDrain: false,
    };
    this.#sendUpdate(subscriber);
    if (this.#subscribers.size >= this.#options.maxConnections) return false;

    this.#subscribers.add(subscriber);
    connection.on('close', () => this.#subscribers.delete(subscriber));
    connection.on('drain', () => {
      subscriber.isWaitingForDrain = false;
      this.#sendUpdate(subscriber);
    });
    return true;
  }

  /** Sends the pending events now. */
  flush(): void {
    if (this.#flushTimer !== null) clearTimeout(this.#flushTimer);
    this.#flushTimer = null;
    for (const subscriber of this.#subscribers) this.#sendUpdate(subscriber);
  }

  close(): void {
    if (this.#flushTimer !== null) clearTimeout(this.#flushTimer);
    for (const { connection } of this.#subscribers) connection.destroy();
    this.#subscribers.clear();
  }

  /** Brings a page up to date with one message, which holds either the missed events or a snapshot. */
  #sendUpdate(subscriber: Subscriber): void {
    const { lastEventNumber } = subscriber;
    if (subscriber.isWaitingForDrain || lastEventNumber === this.#latestEventNumber) return;

    const missedCount =
      lastEventNumber === null ? Number.POSITIVE_INFINITY : this.#latestEventNumber - lastEventNumber;
    const canReplay =
      missedCount <= this.#bufferedEvents.length && missedCount <= this.#options.maxMissedEvents;
    const messageName = canReplay ? 'events' : 'snapshot';
    const data = canReplay ? this.#formatLatestEvents(missedCount) : JSON.stringify(this.#getView());

    subscriber.lastEventNumber = this.#latestEventNumber;
    const message = `id: ${this.#feedId}-${this.#latestEventNumber}\nevent: ${messageName}\ndata: ${data}\n\n`;
    const hasBufferSpace = subscriber.connection.write(message);
    subscriber.isWaitingForDrain = !hasBufferSpace;
  }

  /** Returns the latest events as a JSON array. */
  #formatLatestEvents(count: number): string {
    const events = this.#bufferedEvents.slice(-count);
    return `[${events.join(',')}]`;
  }

  /** Returns the event number in a message id, or null if this feed cannot have issued that id. */
  #parseEventNumber(messageId: string | undefined): number | null {
    const [feedId, numberText] = (messageId ?? '').split('-');
    if (feedId !== this.#feedId) return null;
    if (numberText === undefined || !/^\d{1,15}$/.test(numberText)) return null;

    const eventNumber = Number(numberText);
    return eventNumber <= this.#latestEventNumber ? eventNumber : null;
  }
}
