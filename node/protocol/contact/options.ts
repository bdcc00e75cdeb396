/** All options of this module: how often members hear from each other, and how long silence may last. */

/** The pace of ticks, heartbeats and polls, and the limits on peers. Each field gives its default and its cost. */
export interface ContactOptions {
  /**
   * How often health is judged while something happens. Default 100 ms, a tenth of `suspicionMs`; a tick costs about 20
   * µs.
   */
  readonly tickMs: number;
  /** How soon the first tick after idleness comes, once for all that happens in a moment. Default 10 ms, a guess. */
  readonly wakeMs: number;
  /**
   * Heartbeat interval of a P2P link. Default 250 ms; measured: a black hole is noticed in 1.01–1.05 s with
   * `suspicionMs` 1000.
   */
  readonly beatMs: number;
  /**
   * Heartbeat interval after `restAfterMs` without an event. Default 500 ms. A heartbeat and its answer cost about 0.6
   * ms of a core, most of what an idle node costs. Two must fit into `suspicionMs`, or one late heartbeat would be a
   * verdict.
   */
  readonly restBeatMs: number;
  /**
   * A node rests after this long without an event. Default 5000 ms, a guess. Raising it keeps the fast heartbeats, and
   * their cost, for longer.
   */
  readonly restAfterMs: number;
  /**
   * A resting node joins another's heartbeat if at most this share of its own interval is left. Default 0.6; must be
   * above a half, or two nodes would keep taking turns.
   */
  readonly joinShare: number;
  /**
   * It joins only members whose round trip is at most this long. Default 20 ms, a tenth of the shortest interval that
   * joining allows.
   */
  readonly joinRoundTripMs: number;
  /**
   * HTTP poll between two members that gossip connects, to keep the lung warm. They take turns. Default 10000 ms, ±10
   * %.
   */
  readonly warmPollMs: number;
  /**
   * Polls of neighbours for each poll of a non-neighbour. Default 4. An HTTP poll costs an idle node 2 to 4 ms there
   * and back, and nothing that carries data asks how a non-neighbour's HTTP is. Raising it makes the status of such
   * members older.
   */
  readonly nonNeighbourPollShare: number;
  /**
   * How long a member that gossip does not reach may hold a poll until its root changes. Default 1000 ms: evidence
   * every second.
   */
  readonly eagerWaitMs: number;
  /** Least time between two such polls of one member. Default 50 ms, a guess. Raising it delays records over HTTP. */
  readonly eagerGapMs: number;
  /**
   * The gap is so much longer while authors send their records to this node themselves, so that polls only find what
   * got lost. Default 450 ms, below `eagerWaitMs`. Raising it delays lost records.
   */
  readonly pushedDelayMs: number;
  /**
   * First delay after a failed poll, doubling to `retryMaxMs`, ±20 %. Default 250 … 1000 ms: the recovery budget is 2
   * s.
   */
  readonly retryMinMs: number;
  readonly retryMaxMs: number;
  /**
   * The driver has lost a poll that neither answered nor failed for `eagerWaitMs` and this. Default 10000 ms, above
   * every lung's limit.
   */
  readonly pollLostMs: number;
  /**
   * After this many heartbeats of silence a session prefers HTTP. Default 1.5, a guess: the next heartbeat is late by
   * half an interval.
   */
  readonly overdueBeats: number;
  /**
   * A new link may stay mute for this many heartbeats before it is reset. Default 8, i.e. 2 s: both ends must subscribe
   * first.
   */
  readonly muteBeats: number;
  /** A member that is not a neighbour may miss this many turns before it is suspected. Default 2.5, a guess. */
  readonly nonNeighbourTurns: number;
  /**
   * A member that says it watches us is a neighbour for this many slow heartbeats. Default 3: longer than it may be
   * silent.
   */
  readonly watchingBeats: number;
  /**
   * A member that left a P2P question unanswered is a neighbour for this many heartbeats. Default 12: enough to notice
   * its silence.
   */
  readonly doubtBeats: number;
  /**
   * A node watches one more member, of another zone or of its passive view, at most this often, for `doubtBeats`, if
   * their roots differ. Default 30000 ms, a guess: a tenth of a link. Raising it delays the repair where no neighbour
   * carries.
   */
  readonly visitEveryMs: number;
  /**
   * Up to so many members, this one included, all link with all. Beyond, a node keeps a bounded view (view.ts). Default
   * Infinity, for simulations; nodes use 16 (ADR 67). Raising it shortens the way of a write, and makes joining dearer.
   */
  readonly fullMeshMax: number;
  /**
   * How long a node waits for the address of a neighbour before it also links with others. Default 5000 ms: a calm node
   * has asked all addresses by then. Lowering it costs links that are soon closed again.
   */
  readonly addressWaitMs: number;
  /**
   * A passive member that was in contact is let go after this silence. Default 5000 ms, above every exchange's limit.
   */
  readonly guestMs: number;
  /** A member silent on both lungs for this long is forgotten until it is met again. Default 600000 ms (10 min). */
  readonly forgetMs: number;
  /**
   * A member silent for this long does not delay the collection of tombstones, in waking time. Default 7 days;
   * Cassandra's grace is 10.
   */
  readonly graceMs: number;
  /**
   * A member silent for this long does not count for `w=`, in waking time. Default 7 days. Must be longer than any
   * partition to be survived: after a longer one each side has a majority of its own.
   */
  readonly absenceMs: number;
  /**
   * The same for a member that signed that it stops. Default 30000 ms: most restarts take less, and a cluster that was
   * made smaller must have its majority back within a minute.
   */
  readonly stoppedMs: number;
}

export const CONTACT_DEFAULTS: ContactOptions = {
  tickMs: 100,
  wakeMs: 10,
  beatMs: 250,
  restBeatMs: 500,
  restAfterMs: 5_000,
  joinShare: 0.6,
  joinRoundTripMs: 20,
  warmPollMs: 10_000,
  nonNeighbourPollShare: 4,
  eagerWaitMs: 1_000,
  eagerGapMs: 50,
  pushedDelayMs: 450,
  retryMinMs: 250,
  retryMaxMs: 1_000,
  pollLostMs: 10_000,
  overdueBeats: 1.5,
  muteBeats: 8,
  nonNeighbourTurns: 2.5,
  watchingBeats: 3,
  doubtBeats: 12,
  visitEveryMs: 30_000,
  fullMeshMax: Infinity,
  addressWaitMs: 5_000,
  guestMs: 5_000,
  forgetMs: 600_000,
  graceMs: 7 * 86_400_000,
  absenceMs: 7 * 86_400_000,
  stoppedMs: 30_000,
};

// ── detector.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** How much silence makes a link suspect, and then dead, on a healthy node. These times decide the failover. */
export interface DetectorOptions {
  /**
   * Silence after which a P2P link is dead, in ms. Default 1000, four heartbeats. Measured: no false
   * alarm with both cores saturated (longest gap 363 ms). Raising it delays failover one to one.
   */
  readonly suspicionMs: number;
  /**
   * Silence after which a P2P link is suspect, in ms. Default 600: two heartbeats lost. A suspect is asked over HTTP at
   * once, so that this lung is warm when the verdict comes. Between the heartbeat interval and `suspicionMs`.
   */
  readonly suspectMs: number;
  /** The same for a resting member, in ms. Default 700: one heartbeat of 500 ms, 200 ms late. */
  readonly restingSuspectMs: number;
  /**
   * How long an HTTP answer proves a member alive that gossip does not reach, in ms. Default 3000: three held polls.
   */
  readonly httpFreshMs: number;
  /** The same for a member that gossip reaches, in ms. Default 25000: two and a half warm polls. */
  readonly httpWarmMs: number;
}

export const DETECTOR_DEFAULTS: DetectorOptions = {
  suspicionMs: 1_000,
  suspectMs: 600,
  restingSuspectMs: 700,
  httpFreshMs: 3 * CONTACT_DEFAULTS.eagerWaitMs,
  httpWarmMs: 25_000,
};

/** Failed polls in a row after which a link is dead. One failure may be a connection that was just closed. */
export const FAILURES_TO_DEAD = 2;
/** A distant member may answer this many times later than its usual round trip. A guess. */
export const ROUND_TRIPS_FOR_AN_ANSWER = 3;
/**
 * Round trips remembered per member. A guess: enough to bridge the sessions after a heal, few enough to follow a new
 * route.
 */
export const ROUND_TRIPS_KEPT = 8;

// ── neighbours.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/** A node watches two neighbours on each ring. Each further ring costs it the heartbeats of two members. */
export const RINGS = 3;
/** With this many other members or fewer, everybody watches everybody, which finds a returning member soonest. */
export const EVERYBODY_MAX = 8;

// ── bridges.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** Pairs between two zones. With two, one failure or one liar leaves a bridge. Each costs up to 8 beats a second. */
export const BRIDGES = 2;

// ── peers.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Names remembered to which no lung has a way. Default 256: members that only ask us, from behind a firewall. Whoever
 * has the cluster key can invent names, and each costs some KiB and a line of the status.
 */
export const STRANGERS_MAX = 256;

// ── members.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Longest time between two steps during which the node counts as awake, ms. One minute, above the longest heartbeat
 * interval that can be configured.
 */
export const AWAKE_STEP_MAX_MS = 60_000;
/** Least time between two looks at silence, ms. A guess: a second is nothing among minutes. */
export const SWEEP_EVERY_MS = 1_000;
/**
 * Least time between two reports of silence to the store, ms: one flush a minute, and only while a member is silent. A
 * restart forgets at most this much silence.
 */
export const PERSIST_EVERY_MS = 60_000;
/**
 * Members remembered, silent ones included: as many as a store keeps (metadata.ts), 16 times the largest cluster
 * tried.
 */
export const MEMBERS_MAX = 4_096;

// ── polls.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Two members that gossip connects take turns: each polls an interval after it heard the other over HTTP, and waits so
 * many times as long after its own poll. Above the jitter of both.
 */
export const OTHERS_TURN = 1.25;
/** Doublings after which the delay of a retry is beyond any maximum. */
export const DOUBLINGS_MAX = 16;
/** By this share of its interval a poll comes earlier or later: a warm one, that of a member in turn, and a retry. */
export const WARM_JITTER = 0.1;
export const NON_NEIGHBOUR_JITTER = 0.1;
export const RETRY_JITTER = 0.2;
