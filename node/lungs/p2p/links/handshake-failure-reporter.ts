/**
 * Reports failed libp2p handshakes as `refused` events of the P2P transport. The reports are rate-limited per host,
 * because a node that has the key of another cluster keeps redialling forever.
 */
import type { Clock, LungEvent } from '../../../ports.ts';
import { HANDSHAKE_FAILURE_REPORT_INTERVAL_MS } from '../options.ts';
import { getMultiaddrHost } from '../peers/multiaddrs.ts';

/** The size limit of each map below. A full map is cleared, so a host may then be reported again early. */
const MAX_TRACKED_HOSTS = 256;

/**
 * The number of interrupted dials after which an address is reported. A member of the cluster that shuts down may
 * interrupt a running dial and the next dial, whereas a node without the cluster key interrupts every dial.
 */
const MIN_INTERRUPTED_DIALS = 3;

/** The count of interrupted dials starts again after a gap of this length. The value is an estimate. */
const MAX_INTERRUPTION_GAP_MS = 60_000;

/** Decides which handshake failures to report. All addresses are libp2p multiaddrs. */
export class HandshakeFailureReporter {
  readonly #clock: Clock;
  readonly #emit: (event: LungEvent) => void;
  /** The monotonic time, in ms, at which each host was last reported. */
  readonly #lastReportTimes = new Map<string, number>();
  /** For each address, the number of recently interrupted dials and the monotonic time of the latest interruption. */
  readonly #interruptedDials = new Map<string, { readonly count: number; readonly lastAtMs: number }>();

  constructor(clock: Clock, emit: (event: LungEvent) => void) {
    this.#clock = clock;
    this.#emit = emit;
  }

  /**
   * Records that the other side closed a dialled connection during the handshake. The interruption is reported only if
   * it happens repeatedly.
   */
  recordInterruptedDial(address: string, reason: string): void {
    const now = this.#clock.getMonotonicMs();
    const previous = this.#interruptedDials.get(address);
    const isRepeated = previous !== undefined && now - previous.lastAtMs <= MAX_INTERRUPTION_GAP_MS;
    const count = isRepeated ? previous.count + 1 : 1;

    if (this.#interruptedDials.size >= MAX_TRACKED_HOSTS) this.#interruptedDials.clear();
    this.#interruptedDials.set(address, { count, lastAtMs: now });

    if (count >= MIN_INTERRUPTED_DIALS) this.report(address, reason);
  }

  /** Reports a failed handshake, unless the same host was reported recently. */
  report(address: string, reason: string): void {
    const host = getMultiaddrHost(address);
    const now = this.#clock.getMonotonicMs();
    const lastReportAtMs = this.#lastReportTimes.get(host) ?? -Infinity;
    if (now - lastReportAtMs < HANDSHAKE_FAILURE_REPORT_INTERVAL_MS) return;

    if (this.#lastReportTimes.size >= MAX_TRACKED_HOSTS) this.#lastReportTimes.clear();
    this.#lastReportTimes.set(host, now);

    // `what` states that a peer was refused rather than a message. Without a handshake, the peer's id is unknown.
    this.#emit({
      type: 'refused',
      peer: null,
      what: 'peer',
      reason: `handshake with ${address} failed: ${reason}`,
    });
  }
}
