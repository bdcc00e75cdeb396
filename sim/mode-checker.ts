/**
 * Checks P3 from outside: compares what each host heard over each lung with the mode that it claims. A host's own
 * stalls do not count as silence. After a stall, its local health multiplier may delay a verdict, but not bring it on.
 */
import type { Input } from '../node/protocol/inputs-effects.ts';
import type { CoreOptions } from '../node/protocol/defaults.ts';
import type { LatticeEvent, LungName } from '../node/protocol/events.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import { JUMP_BACKLOG_MS } from '../node/protocol/upkeep/options.ts';
import type { Host } from './host.ts';

interface Ear {
  life: number;
  lastStepAt: number;
  /** the time without the host's stalls */
  awakeMs: number;
  /** the same, divided by its multiplier */
  scaledMs: number;
  /** `scaledMs` of the last thing heard; null if nothing was heard since the host started */
  heard: Record<LungName, number | null>;
  /** `awakeMs` of the last thing heard over P2P, by peer: a host may call a peer silent only if this is old */
  readonly p2pFrom: Map<NodeId, number>;
  /** by peer: virtual time of its last clock reading, and of its first since this host's clock was moved */
  readonly clockFrom: Map<NodeId, number>;
  readonly clockFirst: Map<NodeId, number>;
  /** virtual ms; null: no reading has arrived since the clock was moved */
  readingsCountFrom: number | null;
  /** since when P2P has been steady: no gap longer than `suspectMs`, and no connection opened or closed */
  p2pSince: number;
  /** since when the mode has been HTTP; null in any other mode */
  httpSince: number | null;
}

/** After a failover the standby lung is polled again; the answer may be held for this long, in ms. */
const ASKED_ANEW_MS = 1_500;
/**
 * How long a peer's clock reading stays valid (upkeep/options.ts), with a margin, in ms; and how many peers it takes
 * for a certain verdict.
 */
const CLOCK_FRESH_MS = 35_000;
const WITNESSES = 3;
/** Time for a host to judge its clock (at its next tick) after it has heard from all peers, in ms. */
const VERDICT_MS = 1_000;
/** A longer gap between two steps, in heartbeats, is a stall. */
const STEP_GAP_BEATS = 1.6;
/** How many ticks a verdict may lag behind the evidence, on top of the detector's own windows. */
const SLACK_TICKS = 2;
/** Margin on top of the longest failback delay, in ms. Once P2P has been steady for that long, the mode must be P2P. */
const RETURN_MARGIN_MS = 1_000;

/** Reports a host whose mode does not match what it heard. */
export class ModeChecker {
  readonly #options: CoreOptions;
  readonly #ears: Ear[] = [];

  constructor(options: CoreOptions) {
    this.#options = options;
  }

  /**
   * @param now virtual ms
   * @returns what is dishonest, or null
   */
  stepped(host: Host, input: Input, now: number): string | null {
    const ear = this.#ear(host, now);
    const { detector } = this.#options;
    const awakeMs = this.#awakeSinceStepMs(ear, now);
    ear.awakeMs += awakeMs;
    ear.scaledMs += awakeMs / host.health;
    ear.lastStepAt = now;
    // A link change restarts the steady period of P2P.
    if (input.type === 'link' && input.lung === 'p2p') ear.p2pSince = ear.scaledMs;
    if (input.type === 'peer-seen' && (input.beacon?.wallMs ?? null) !== null) {
      ear.clockFrom.set(input.peer, now);
      // Readings right after a move may have waited in a socket during a sleep, and prove nothing (ADR 8).
      ear.readingsCountFrom ??= now + JUMP_BACKLOG_MS;
      if (now >= ear.readingsCountFrom && !ear.clockFirst.has(input.peer))
        ear.clockFirst.set(input.peer, now);
    }
    const lung = lungHeard(input);
    if (lung !== null) {
      if (lung === 'p2p' && 'peer' in input) ear.p2pFrom.set(input.peer, ear.awakeMs);
      const before = ear.heard[lung];
      ear.heard[lung] = ear.scaledMs;
      if (lung === 'p2p' && (before === null || ear.scaledMs - before > detector.suspectMs))
        ear.p2pSince = ear.scaledMs;
    }
    return input.type === 'timer' && input.timer === 'tick' ? this.#judge(host, ear) : null;
  }

  /** @returns what is wrong about an accusation: a host must not take its own slowness for a peer's silence */
  accused(host: Host, event: LatticeEvent, now: number): string | null {
    if (event.type !== 'peer' || event.to !== 'dead' || event.lung !== 'p2p') return null;
    if (!event.reason.startsWith('silent')) return null;
    const ear = this.#ear(host, now);
    const { detector, policy } = this.#options;
    const silentMs = ear.awakeMs + this.#awakeSinceStepMs(ear, now) - (ear.p2pFrom.get(event.peer) ?? 0);
    // Allow 2 % for clock drift.
    if (silentMs >= 0.98 * detector.suspicionMs - policy.tickMs) return null;
    return `host ${host.number} calls a peer dead after ${Math.round(silentMs)} ms of listening`;
  }

  /**
   * Whether the host has had time to check its clock: enough peers have a valid clock reading, and each has sent one
   * since the clock was moved, more than `VERDICT_MS` ago.
   */
  hasAskedTheTime(host: Host, now: number): boolean {
    const { clockFrom, clockFirst } = this.#ear(host, now);
    const fresh = [...clockFrom].filter(([, at]) => now - at < CLOCK_FRESH_MS);
    const areTold = fresh.every(([peer]) => now - (clockFirst.get(peer) ?? now) > VERDICT_MS);
    return fresh.length >= WITNESSES && areTold;
  }

  clockMoved(host: Host, now: number): void {
    const ear = this.#ear(host, now);
    ear.clockFirst.clear();
    ear.readingsCountFrom = null;
  }

  #awakeSinceStepMs({ lastStepAt }: Ear, now: number): number {
    const { beatMs, tickMs } = this.#options.policy;
    return Math.min(now - lastStepAt, Math.max(STEP_GAP_BEATS * beatMs, 4 * tickMs));
  }

  #judge(host: Host, ear: Ear): string | null {
    const { mode, forced } = host.core.mode();
    const { detector, policy } = this.#options;
    const slackMs = SLACK_TICKS * policy.tickMs;
    const p2pMs = silence(ear, 'p2p');
    ear.httpSince = mode === 'HTTP' ? (ear.httpSince ?? ear.scaledMs) : null;
    switch (mode) {
      case 'P2P':
        if (p2pMs <= detector.suspicionMs + slackMs) return null;
        return `host ${host.number} says P2P after ${Math.round(p2pMs)} ms without a word over it`;
      case 'HTTP': {
        const httpMs = silence(ear, 'http');
        const isNew = ear.scaledMs - (ear.httpSince ?? 0) <= ASKED_ANEW_MS;
        if (httpMs > (isNew ? detector.httpWarmMs : detector.httpFreshMs + policy.eagerWaitMs) + slackMs)
          return (
            `host ${host.number} says HTTP after ${Math.round(httpMs)} ms without a word over it, ` +
            `${Math.round(p2pMs)} ms after one over P2P`
          );
        if (
          forced === null &&
          p2pMs <= policy.tickMs &&
          ear.scaledMs - ear.p2pSince > this.#options.mode.returnMaxMs + RETURN_MARGIN_MS
        )
          return (
            `host ${host.number} says HTTP although it has heard P2P for ` +
            `${Math.round(ear.scaledMs - ear.p2pSince)} ms`
          );
        return null;
      }
      case 'NONE':
        if (forced !== 'HTTP' && p2pMs <= policy.tickMs && ear.scaledMs - p2pMs > ear.p2pSince)
          return `host ${host.number} says NONE ${Math.round(p2pMs)} ms after a word over P2P`;
        return null;
    }
  }

  #ear(host: Host, now: number): Ear {
    const known = this.#ears[host.number];
    if (known !== undefined && known.life === host.life) return known;
    const ear: Ear = {
      life: host.life,
      lastStepAt: now,
      awakeMs: 0,
      scaledMs: 0,
      heard: { p2p: null, http: null },
      p2pFrom: new Map(),
      clockFrom: new Map(),
      clockFirst: new Map(),
      readingsCountFrom: 0,
      p2pSince: 0,
      httpSince: null,
    };
    this.#ears[host.number] = ear;
    return ear;
  }
}

function silence({ scaledMs, heard }: Ear, lung: LungName): number {
  const at = heard[lung];
  return at === null ? Infinity : scaledMs - at;
}

/** The lung over which this input shows that a peer is alive, or null. */
function lungHeard(input: Input): LungName | null {
  switch (input.type) {
    case 'gossip':
    case 'acknowledged':
    case 'relayed':
      return 'p2p';
    case 'peer-seen':
    case 'request-arriving':
    case 'request-received':
    case 'response-arriving':
    case 'response-received':
      return input.lung;
    case 'start':
    case 'timer':
    case 'lung':
    case 'link':
    case 'silent':
    case 'write':
    case 'request-failed':
    case 'twin':
    case 'certified':
    case 'force':
      return null;
  }
}
