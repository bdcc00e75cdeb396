/** All options of this module: who may become a member, and how fast. */
import type { NodeId } from '../ids.ts';

/** Who may admit members, how many and how fast, and this node’s zone. Times are ms. */
export interface MembershipOptions {
  /**
   * `key`: a member admits whoever has the cluster's key and proved its identity. `open`: every node met counts, and
   * nobody writes certificates. Default `open`, for simulations; nodes use `key`.
   */
  readonly admission: 'key' | 'open';
  /** If set, only this key's certificates count; null: every member's do. Default null. This key lives on no node. */
  readonly operator: NodeId | null;
  /** The zone of this node, see zones.ts. Default null: it has none, and signs nothing about it. */
  readonly zone: string | null;
  /** Members on the list, this node included. Default 4096, as many as a store remembers (`contact/options.ts`). */
  readonly membersMax: number;
  /**
   * For this long after its first admission, a node admits every node that it meets. Default 10000 ms: nodes that start
   * together must all count before anybody writes, or a minority could pass for a majority.
   */
  readonly foundingMs: number;
  /** The most nodes admitted during `foundingMs`. Default 32; others admit the rest. */
  readonly foundersMax: number;
  /** After `foundingMs`, the most members that a node admits in a burst. Default 4, a guess. */
  readonly admissionsAtOnce: number;
  /** After such a burst, a node admits one member per this interval. Default 1000 ms, a guess. */
  readonly admissionEveryMs: number;
  /** If the list is longer than this, members take turns to admit a newcomer. Default 8, as many as a node watches. */
  readonly admittersMax: number;
  /** Time until the next member in turn admits the newcomer. Default 500 ms: gossip takes a few. */
  readonly turnMs: number;
  /**
   * A neighbour that neither lung hears is suspected after this long, see suspicions.ts. Default 2000 ms, a guess: a
   * restart or a first contact takes about that long. Raising it delays the choice of another neighbour.
   */
  readonly suspectAfterMs: number;
  /** The same for one whose address is not known. Default 30000 ms: addresses are passed on every five seconds. */
  readonly suspectUnfoundAfterMs: number;
  /** Least time between two records with suspicions or a refutation. Default 2000 ms, a guess. */
  readonly rumourEveryMs: number;
  /**
   * The same for refuting a single watcher's suspicion, which convinces nobody. Default 30000 ms, a guess. Lowering it
   * lets one liar make all members write more often.
   */
  readonly refuteOneEveryMs: number;
  /** A suspected member that has not refuted within this time is down. Default 5000 ms; above `rumourEveryMs`. */
  readonly refuteWithinMs: number;
}

export const MEMBERS_DEFAULTS: MembershipOptions = {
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
  suspectAfterMs: 2_000,
  suspectUnfoundAfterMs: 30_000,
  rumourEveryMs: 2_000,
  refuteOneEveryMs: 30_000,
  refuteWithinMs: 5_000,
};

// ── admission-limiter.ts ─────────────────────────────────────────────────────────────────────────────────────────────

/** The most newcomers that wait for admission. */
export const WAITING_MAX = 64;
/** A waiting newcomer keeps its place for at least this long. A guess: one behind a firewall asks every 10 s. */
export const KEPT_MS = 30_000;

// ── roster.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A member is named in a warning if it has admitted this many nodes that were never heard. A guess: nodes that start
 * together admit each other, and hear each other soon.
 */
export const SUSPICIOUS_MIN = 3;
/** Least time between two events about refused newcomers, ms. */
export const TELL_EVERY_MS = 60_000;

// ── trust-closure.ts ─────────────────────────────────────────────────────────────────────────────────────────────────

/** At most this many times `membersMax` nodes are visited, including members that have left. A guess. */
export const LEFT_TIMES = 4;

// ── outsiders.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Delay before an outsider's connections are closed, ms. Gossip takes a few; the budget for a lost connection is 1.5 s.
 * A guess.
 */
export const OUTSIDER_GRACE_MS = 300;

// ── suspicions.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/** Watchers that must agree. One alone may lie, or may have a broken path. */
export const CONFIRMATIONS = 2;
/** A member that refutes and stays silent is suspected again after twice the time, up to 2^8 times: 8.5 minutes. */
export const DOUBLINGS_MAX = 8;
