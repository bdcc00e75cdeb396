/**
 * The simulated world, which provides virtual time and the network between the hosts. Every simulation has one world.
 * The world runs on one thread, with one queue of events and one seeded random generator, so the same seed always gives
 * the same run.
 *
 * The network has a separate quality for each lung, which is one of the node's two transports, P2P or HTTP. A network
 * cut silently drops packets. Neither end is notified, and a link stays open until one end gives up on it.
 */
import type { LungName } from '../node/protocol/events.ts';
import { EventHeap, type ScheduledEvent } from './event-heap.ts';
import { createSeededRng, type Rng } from './rng.ts';
import { Traffic } from './traffic.ts';
import { Trace } from './trace.ts';

/** What happens to a packet. It is delivered normally, dropped, or delayed by `afterMs` on top of the usual latency. */
export type Delivery = 'pass' | 'drop' | { readonly afterMs: number };

/** Decides what happens to a packet that is sent now. `from` and `to` are host numbers, which start at 0. */
export type DeliveryRule = (from: number, to: number, lung: LungName) => Delivery;

/** The quality of one lung's links. It applies to each packet independently. */
export interface LinkQuality {
  /** The minimum and the maximum one-way latency. The jitter between them lets packets overtake each other. */
  readonly latencyMs: readonly [number, number];
  /** The probability that a packet is lost. */
  readonly loss: number;
  /** The probability that a packet arrives twice. */
  readonly duplicate: number;
  /** The probability that a packet is delayed by up to ten times the maximum latency, so that others overtake it. */
  readonly reorder: number;
}

export interface WorldOptions {
  readonly seed: number;
  readonly quality: Readonly<Record<LungName, LinkQuality>>;
}

const RELIABLE_DELIVERY = { loss: 0, duplicate: 0, reorder: 0 };

export const WORLD_DEFAULTS: Omit<WorldOptions, 'seed'> = {
  quality: {
    p2p: { latencyMs: [0.3, 2], ...RELIABLE_DELIVERY },
    http: { latencyMs: [0.5, 4], ...RELIABLE_DELIVERY },
  },
};

/** A reordered packet is delayed by up to this multiple of the maximum latency. */
const REORDER_DELAY_FACTOR = 10;

export class World {
  readonly rng: Rng;
  readonly traffic = new Traffic();
  readonly trace = new Trace();
  readonly #qualityByLung: Readonly<Record<LungName, LinkQuality>>;
  readonly #eventQueue = new EventHeap();
  #now = 0;
  #eventCount = 0;
  #isHalted = false;
  /** Callers replace this function to inject network faults. */
  decideDelivery: DeliveryRule = () => 'pass';
  /**
   * Returns whether a host blocks incoming connections. Its outgoing connections and their responses still pass.
   * Callers replace this function to put hosts behind a firewall.
   */
  isFirewalled: (hostNumber: number) => boolean = () => false;

  constructor(options: WorldOptions) {
    this.#qualityByLung = options.quality;
    this.rng = createSeededRng(options.seed);
  }

  /** The virtual time, in ms since the world was created. */
  get now(): number {
    return this.#now;
  }

  /** The number of events that have run. */
  get eventCount(): number {
    return this.#eventCount;
  }

  /** A hash of everything that has happened so far. Two runs with equal hashes behaved identically. */
  get traceHash(): string {
    return this.trace.computeHash();
  }

  get isHalted(): boolean {
    return this.#isHalted;
  }

  /** Stops all further events. It is called when a check has failed, because later events would prove nothing. */
  halt(): void {
    this.#isHalted = true;
  }

  /** Includes the text and the current time in the trace hash. */
  addToTrace(text: string): void {
    this.trace.addText(this.#now, text);
  }

  /** Schedules a callback, and returns an event that can be cancelled. A negative delay counts as 0. */
  scheduleAfter(delayMs: number, callback: () => void): ScheduledEvent {
    const nonNegativeDelayMs = delayMs > 0 ? delayMs : 0;
    return this.#eventQueue.push(this.#now + nonNegativeDelayMs, callback);
  }

  /** Returns whether the current faults let a packet through. The lung's random packet loss is not considered. */
  isPathOpen(from: number, to: number, lung: LungName): boolean {
    return this.decideDelivery(from, to, lung) !== 'drop';
  }

  /** Sends a packet that opens a connection, and which a firewall therefore blocks. Responses use `send`. */
  sendRequest(from: number, to: number, lung: LungName, onArrival: () => void): void {
    if (!this.isFirewalled(to)) this.send(from, to, lung, onArrival);
  }

  /** Sends a packet. `onArrival` is not called if the packet is lost, and is called twice if it is duplicated. */
  send(from: number, to: number, lung: LungName, onArrival: () => void): void {
    const delivery = this.decideDelivery(from, to, lung);
    if (delivery === 'drop') return;

    const quality = this.#qualityByLung[lung];
    if (this.#flipCoin(quality.loss)) return;

    const faultDelayMs = delivery === 'pass' ? 0 : delivery.afterMs;
    this.scheduleAfter(faultDelayMs + this.#sampleLatencyMs(quality), onArrival);
    if (this.#flipCoin(quality.duplicate))
      this.scheduleAfter(faultDelayMs + this.#sampleLatencyMs(quality), onArrival);
  }

  /** Runs all events up to the given virtual time. */
  runTo(endTime: number): void {
    this.runUntil(() => false, endTime);
  }

  /**
   * Runs events until the condition is true or the virtual time reaches the deadline. The condition is checked after
   * every event.
   *
   * @returns Whether the condition became true.
   */
  runUntil(isDone: () => boolean, deadline: number): boolean {
    while (!this.#isHalted) {
      if (this.#eventQueue.nextDueAt > deadline) {
        this.#now = Math.max(this.#now, deadline);
        return isDone();
      }

      const event = this.#eventQueue.pop();
      if (event === null) return isDone();
      // A cancelled event stays in the queue, but has no callback.
      if (event.callback === null) continue;

      this.#now = event.dueAt;
      this.#eventCount += 1;
      event.callback();
      if (isDone()) return true;
    }
    return false;
  }

  /** Works like `runUntil`, but checks the condition only once per interval. It is meant for expensive conditions. */
  pollUntil(isDone: () => boolean, deadline: number, intervalMs: number): boolean {
    while (!this.#isHalted) {
      if (isDone()) return true;
      if (this.#now >= deadline) return false;
      this.runTo(Math.min(deadline, this.#now + intervalMs));
    }
    return false;
  }

  #sampleLatencyMs(quality: LinkQuality): number {
    const [minMs, maxMs] = quality.latencyMs;
    const latencyMs = minMs + (maxMs - minMs) * this.rng();

    const isReordered = this.#flipCoin(quality.reorder);
    return isReordered ? latencyMs + REORDER_DELAY_FACTOR * maxMs * this.rng() : latencyMs;
  }

  /** Returns true with the given probability. A probability of 0 consumes no random number. */
  #flipCoin(probability: number): boolean {
    return probability > 0 && this.rng() < probability;
  }
}
