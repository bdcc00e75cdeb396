/**
 * Reports strangers and broken handshakes, at a limited rate per host, because a node with another cluster's key
 * redials for ever.
 */
import type { Clock, LungEvent } from '../../../ports.ts';
import { HANDSHAKE_FAILURE_EVERY_MS } from '../options.ts';
import { hostOf } from '../peers/multiaddrs.ts';

/** Hosts remembered. Beyond that all are forgotten, and may be reported again. */
const HOSTS_MAX = 256;
/** A member that stops may break off a running dial and the next one. A stranger breaks off every dial. */
const BROKEN_DIALS_MIN = 3;
/** Broken dials that are further apart than this do not add up, ms. A guess. */
const BROKEN_APART_MS_MAX = 60_000;

/** Emits `refused` events. Addresses are multiaddrs. */
export class HandshakeFailures {
  readonly #clock: Clock;
  readonly #emit: (event: LungEvent) => void;
  readonly #toldMs = new Map<string, number>();
  readonly #brokenDials = new Map<string, { readonly count: number; readonly lastMs: number }>();

  constructor(clock: Clock, emit: (event: LungEvent) => void) {
    this.#clock = clock;
    this.#emit = emit;
  }

  /** The other side closed the connection during the handshake. That is reported only if it happens repeatedly. */
  brokeOff(address: string, reason: string): void {
    const now = this.#clock.monotonicMs();
    const before = this.#brokenDials.get(address);
    const count = before !== undefined && now - before.lastMs <= BROKEN_APART_MS_MAX ? before.count + 1 : 1;
    if (this.#brokenDials.size >= HOSTS_MAX) this.#brokenDials.clear();
    this.#brokenDials.set(address, { count, lastMs: now });
    if (count >= BROKEN_DIALS_MIN) this.seen(address, reason);
  }

  seen(address: string, reason: string): void {
    const host = hostOf(address);
    const now = this.#clock.monotonicMs();
    if (now - (this.#toldMs.get(host) ?? -Infinity) < HANDSHAKE_FAILURE_EVERY_MS) return;
    if (this.#toldMs.size >= HOSTS_MAX) this.#toldMs.clear();
    this.#toldMs.set(host, now);
    this.#emit({
      type: 'refused',
      peer: null,
      what: 'peer',
      reason: `handshake with ${address} failed: ${reason}`,
    });
  }
}
