/** All knobs of this room: who may become a member, and how fast. */
import type { NodeId } from '../ids.ts';

export interface MembersKnobs {
  /**
   * `key`: a member admits whoever has the cluster's key and proved its identity. `open`: everybody who is met counts,
   * and nobody writes certificates. Default `open`, for simulations; nodes use `key`.
   */
  readonly admission: 'key' | 'open';
  /** Whose certificates alone count; null: every member's. Default null. This key lives on no node. */
  readonly operator: NodeId | null;
  /** The zone of this node, see zones.ts. Default null: it has none, and signs nothing about it. */
  readonly zone: string | null;
  /** Members on the list, this node included. Default 4096, as many as a store remembers (`contact/knobs.ts`). */
  readonly membersMax: number;
  /**
   * For so long after it met the first one, a node admits whoever it meets. Default 10000 ms: nodes that start together
   * must all count before anybody writes, or a minority could pass for a majority.
   */
  readonly foundingMs: number;
  /** But not more than this. Default 32; others admit the rest. */
  readonly foundersMax: number;
  /** Members that a node admits at once later. Default 4, a guess. */
  readonly admissionsAtOnce: number;
  /** Afterwards it admits one in this time. Default 1000 ms, a guess. */
  readonly admissionEveryMs: number;
  /** Where the list is longer, members take turns to admit a newcomer. Default 8, as many as a node watches. */
  readonly admittersMax: number;
  /** Time until the next in turn admits it. Default 500 ms: gossip takes a few. */
  readonly turnMs: number;
  /**
   * How long a newcomer that has not told the time waits for admission. Default 5000 ms, a guess. Requests of older
   * versions tell no time, and such a node behind a firewall sends nothing else. Raising this delays its admission.
   */
  readonly awaitTimeMs: number;
  /**
   * A neighbour that neither lung hears is suspected after so long, see suspicions.ts. Default 2000 ms, a guess: a
   * restart or a first contact takes about that long. Raising it delays the choice of another neighbour.
   */
  readonly suspectAfterMs: number;
  /** The same for one whose address is not known. Default 30000 ms: addresses are passed on every five seconds. */
  readonly suspectUnfoundAfterMs: number;
  /** Least time between two records with suspicions or a refutation. Default 2000 ms, a guess. */
  readonly rumourEveryMs: number;
  /**
   * The same for a refutation of one watcher alone, which convinces nobody. Default 30000 ms, a guess. Lowering it lets
   * one liar make all members write more often.
   */
  readonly refuteOneEveryMs: number;
  /** A suspected member that has not refuted within this time is down. Default 5000 ms; above `rumourEveryMs`. */
  readonly refuteWithinMs: number;
}

export const MEMBERS_DEFAULTS: MembersKnobs = {
  admission: 'open',
  operator: null,
  zone: null,
  membersMax: 4_096,
  foundingMs: 10_000,
  foundersMax: 32,
  admissionsAtOnce: 4,
  admissionEveryMs: 1_000,
  admittersMax: 8,
  turnMs: 500,
  awaitTimeMs: 5_000,
  suspectAfterMs: 2_000,
  suspectUnfoundAfterMs: 30_000,
  rumourEveryMs: 2_000,
  refuteOneEveryMs: 30_000,
  refuteWithinMs: 5_000,
};

// ── admissions.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/** Newcomers whose turn is awaited, at most. */
export const WAITING_MAX = 64;
/** For so long at least, a newcomer keeps its place among them. A guess: one behind a firewall asks every 10 s. */
export const KEPT_MS = 30_000;

// ── roster.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A member is named in a warning if it has admitted so many that nobody has heard. A guess: nodes that start together
 * admit each other, and hear each other soon.
 */
export const SUSPICIOUS_MIN = 3;
/** Least time between two events about refused newcomers, ms. */
export const TELL_EVERY_MS = 60_000;

// ── circle.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** So many times the members that are there may have been members once. More are not looked at. A guess. */
export const LEFT_TIMES = 4;

// ── outsiders.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** ms until the connections end. Gossip takes a few; the budget for a lost connection is 1.5 s. A guess. */
export const FAREWELL_MS = 300;

// ── suspicions.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/** Watchers that must agree. One alone may lie, or may have a broken path. */
export const CONFIRMATIONS = 2;
/** A member that refutes and stays silent is suspected again after twice the time, up to 2^8 times: 8.5 minutes. */
export const DOUBLINGS_MAX = 8;
