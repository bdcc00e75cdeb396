/** All knobs of this room: how often members hear from each other, and how long silence may last. */

export interface ContactKnobs {
  /**
   * Timers this late are usual where all processors are in use. Default 150 ms; 113 was the worst measured in a minute.
   * Beyond it a node polls less and suspects later. Raising it brings false suspicions on a slow machine.
   */
  readonly usualLagMs: number;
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
  /** Default 5000 ms. */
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
  readonly strayPollShare: number;
  /**
   * How long a member that gossip does not reach may hold a poll until its root changes. Default 1000 ms: evidence
   * every second.
   */
  readonly eagerWaitMs: number;
  /** Least time between two such polls of one member. Default 50 ms. */
  readonly eagerGapMs: number;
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
  readonly strayTurns: number;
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
  readonly restMs: number;
}

export const CONTACT_DEFAULTS: ContactKnobs = {
  usualLagMs: 150,
  tickMs: 100,
  wakeMs: 10,
  beatMs: 250,
  restBeatMs: 500,
  restAfterMs: 5_000,
  joinShare: 0.6,
  joinRoundTripMs: 20,
  warmPollMs: 10_000,
  strayPollShare: 4,
  eagerWaitMs: 1_000,
  eagerGapMs: 50,
  retryMinMs: 250,
  retryMaxMs: 1_000,
  pollLostMs: 10_000,
  overdueBeats: 1.5,
  muteBeats: 8,
  strayTurns: 2.5,
  watchingBeats: 3,
  doubtBeats: 12,
  visitEveryMs: 30_000,
  fullMeshMax: Infinity,
  addressWaitMs: 5_000,
  guestMs: 5_000,
  forgetMs: 600_000,
  graceMs: 7 * 86_400_000,
  absenceMs: 7 * 86_400_000,
  restMs: 30_000,
};
