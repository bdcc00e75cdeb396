/**
 * The options of the contact module (contact.ts): how often nodes send heartbeats and polls to each other, and how long
 * a peer may be silent before it counts as failed.
 *
 * The comments use these terms:
 * - A lung is one of the node's two transports. A node sends heartbeats over P2P (libp2p), and polls over HTTP.
 * - A silent link first becomes suspect, and then dead.
 * - A neighbour is a peer that gets every heartbeat. The other peers get heartbeats in rotation.
 * - A node's active view is the set of members with which it keeps links in a large cluster (view.ts).
 * - Gossip sends new records to all members over P2P.
 * - A keep-alive poll is an occasional poll of a peer that gossip reaches. It keeps the HTTP lung ready for failover.
 * - A long poll goes to a peer that gossip does not reach. The peer delays its response until its state changes.
 * - A tick is the periodic step in which the node checks its timeouts and does background work.
 *
 * Several comments refer to `suspicionMs` of `DetectorOptions`. It is the silence after which a P2P link is dead, and
 * its default is 1000 ms.
 */

const DAY_MS = 86_400_000;

/** The intervals of ticks, heartbeats and polls, and the time limits for peers. */
export interface ContactOptions {
  /**
   * The interval between ticks while the node is busy. The default of 100 ms is a tenth of `suspicionMs`. A tick costs
   * about 20 µs.
   */
  readonly tickMs: number;
  /**
   * The delay of the first tick after an idle period. One tick then handles all events that occur within this delay.
   * The default of 10 ms is an estimate.
   */
  readonly wakeUpTickDelayMs: number;
  /**
   * The heartbeat interval of a P2P link. The default is 250 ms. In a measurement with the defaults, a node detected a
   * link that silently dropped all packets after 1.01 to 1.05 seconds.
   */
  readonly beatMs: number;
  /**
   * The heartbeat interval of an idle node. The default is 500 ms. A heartbeat and its response take about 0.6 ms of
   * processor time, which is most of the cost of an idle node. Two intervals must fit into `suspicionMs`, because
   * otherwise one late heartbeat would make the link count as dead.
   */
  readonly idleHeartbeatMs: number;
  /**
   * A node becomes idle after this long without activity. The default of 5000 ms is an estimate. Raising it keeps the
   * frequent heartbeats, and their cost, for longer.
   */
  readonly idleAfterMs: number;
  /**
   * Idle nodes align their heartbeats, so that each node wakes up only once per interval. When a peer's heartbeat
   * arrives, an idle node sends its own heartbeat early if at most this fraction of its interval remains. The default
   * is 0.6. The value must exceed 0.5. Otherwise two nodes that are half an interval apart would never align.
   */
  readonly maxAlignmentFraction: number;
  /**
   * A node aligns its heartbeats only with peers whose round-trip time is at most this long. The default is 20 ms,
   * which is small compared with a heartbeat interval.
   */
  readonly maxAlignmentRttMs: number;
  /**
   * The interval of keep-alive polls between two peers, which take turns in polling each other. The default is 10000
   * ms, with a jitter of ±10 %.
   */
  readonly keepAlivePollMs: number;
  /**
   * The ratio of the polls that go to neighbours to the polls that go to all other peers. With the default of 4,
   * neighbours get four of every five polls. The other peers are polled rarely, because each poll costs an idle node 2
   * to 4 ms and only updates the peer's reported status.
   */
  readonly neighbourPollRatio: number;
  /**
   * The longest time for which a peer may delay its response to a long poll. The default of 1000 ms yields a sign of
   * life every second.
   */
  readonly longPollWaitMs: number;
  /**
   * The minimum pause between two long polls of one peer. The default of 50 ms is an estimate. Raising it delays
   * records that travel over HTTP.
   */
  readonly longPollPauseMs: number;
  /**
   * This time is added to `longPollPauseMs` while the authors of new records send them to this node directly. Long
   * polls then only have to find the records that were lost on the way. The default is 450 ms, which is below
   * `longPollWaitMs`. Raising it delays the lost records.
   */
  readonly extraLongPollPauseMs: number;
  /**
   * The delay after the first failed poll. It doubles with each further failure, and has a jitter of ±20 %. The default
   * is 250 ms.
   */
  readonly minPollRetryDelayMs: number;
  /**
   * The limit of that doubling. The default is 1000 ms, because a node must notice a recovered link within 2 seconds.
   */
  readonly maxPollRetryDelayMs: number;
  /**
   * A poll is presumed lost if it has neither succeeded nor failed after `longPollWaitMs` plus this time. The default
   * of 10000 ms exceeds the request timeout of every lung.
   */
  readonly lostPollTimeoutMs: number;
  /**
   * After a silence of this many heartbeat intervals, requests to the peer prefer HTTP. The default of 1.5 is an
   * estimate, and means that the next heartbeat is late by half an interval.
   */
  readonly overdueAfterHeartbeats: number;
  /**
   * A new P2P link is reset if it carries no message for this many heartbeat intervals. The default of 8 (2 seconds)
   * gives both ends time to set up the link.
   */
  readonly resetSilentLinkAfterHeartbeats: number;
  /**
   * A non-neighbour may miss this many of its turns in the rotation before it becomes suspect. The default of 2.5 is an
   * estimate.
   */
  readonly maxMissedTurns: number;
  /**
   * When a peer reports that it treats this node as a neighbour, this node treats the peer as a neighbour too. That
   * lasts for this many times `idleHeartbeatMs`. The default of 3 (1500 ms) is longer than `suspicionMs`.
   */
  readonly mutualMonitoringHeartbeats: number;
  /**
   * A peer that has not responded to a P2P request is treated as a neighbour for this many heartbeat intervals. The
   * default of 12 is enough to detect its silence.
   */
  readonly temporaryMonitoringHeartbeats: number;
  /**
   * The minimum time between two spot checks. In a spot check, the node briefly treats one more member as a neighbour,
   * so that the two repair a difference between their states. It picks a member at another site or outside the active
   * view.
   *
   * The default of 30000 ms is an estimate. Raising it delays the repair if no neighbour has the missing records.
   */
  readonly spotCheckIntervalMs: number;
  /**
   * The largest cluster, including this node, in which every member links with every other member. In a larger cluster,
   * a node links only with its active view. The default of Infinity is for simulations, and real nodes use 16 (decision
   * record 67 in docs/adr/). Raising it lets writes reach the members in fewer hops, but makes joining the cluster more
   * expensive.
   */
  readonly fullMeshMax: number;
  /**
   * How long a node waits to learn the address of a neighbour before it also links with other members. The default is
   * 5000 ms. By then, a node that is not overloaded has tried all addresses that it knows. Lowering it creates links
   * that are soon closed again.
   */
  readonly addressWaitMs: number;
  /**
   * A temporary contact with a member outside the active view ends after this much silence. The default of 5000 ms
   * exceeds the timeout of every request.
   */
  readonly temporaryContactTimeoutMs: number;
  /**
   * A peer that is silent on both lungs for this long is forgotten until the next contact. The default is 600000 ms (10
   * minutes).
   */
  readonly forgetMs: number;
  /**
   * A member that is silent for this long no longer delays the garbage collection of tombstones (the records of
   * deletes). Only the time during which this node runs is counted. The default is 7 days. For comparison, Cassandra
   * uses 10 days.
   */
  readonly graceMs: number;
}

/** The default options. The comments of `ContactOptions` explain each value. */
export const CONTACT_DEFAULTS: ContactOptions = {
  tickMs: 100,
  wakeUpTickDelayMs: 10,
  beatMs: 250,
  idleHeartbeatMs: 500,
  idleAfterMs: 5_000,
  maxAlignmentFraction: 0.6,
  maxAlignmentRttMs: 20,
  keepAlivePollMs: 10_000,
  neighbourPollRatio: 4,
  longPollWaitMs: 1_000,
  longPollPauseMs: 50,
  extraLongPollPauseMs: 450,
  minPollRetryDelayMs: 250,
  maxPollRetryDelayMs: 1_000,
  lostPollTimeoutMs: 10_000,
  overdueAfterHeartbeats: 1.5,
  resetSilentLinkAfterHeartbeats: 8,
  maxMissedTurns: 2.5,
  mutualMonitoringHeartbeats: 3,
  temporaryMonitoringHeartbeats: 12,
  spotCheckIntervalMs: 30_000,
  fullMeshMax: Infinity,
  addressWaitMs: 5_000,
  temporaryContactTimeoutMs: 5_000,
  forgetMs: 600_000,
  graceMs: 7 * DAY_MS,
};

// ── detector.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How much silence makes a link suspect, and then dead. These times determine how fast a node fails over to HTTP. An
 * overloaded node lengthens them.
 */
export interface DetectorOptions {
  /**
   * The silence after which a P2P link is dead. The default of 1000 ms is four heartbeat intervals. It caused no false
   * alarm in a measurement with both processor cores saturated, in which the longest gap was 363 ms. Raising it delays
   * the failover by the same amount.
   */
  readonly suspicionMs: number;
  /**
   * The silence after which a P2P link is suspect but not yet dead. The default of 600 ms means that two heartbeats
   * were lost. A suspect peer is polled over HTTP at once, so that HTTP is ready if the link is declared dead. The
   * value must lie between `beatMs` and `suspicionMs`.
   */
  readonly suspectMs: number;
  /**
   * Replaces `suspectMs` for an idle peer. The default of 700 ms lets a heartbeat with an interval of 500 ms be 200 ms
   * late.
   */
  readonly idleSuspectMs: number;
  /**
   * The silence after which the HTTP link of a peer that gets long polls is suspect. The default of 3000 ms is three
   * long polls.
   */
  readonly httpSuspectMs: number;
  /**
   * The silence after which an HTTP link is dead. This is the only limit for a peer that gets keep-alive polls. The
   * default of 25000 ms is two and a half of those polls.
   */
  readonly httpDeadMs: number;
}

export const DETECTOR_DEFAULTS: DetectorOptions = {
  suspicionMs: 1_000,
  suspectMs: 600,
  idleSuspectMs: 700,
  httpSuspectMs: 3 * CONTACT_DEFAULTS.longPollWaitMs,
  httpDeadMs: 25_000,
};

/** The number of consecutive failed polls that make a link dead. One failure may just be a closed connection. */
export const POLL_FAILURES_UNTIL_DEAD = 2;

/** A distant peer may take this many times its usual round-trip time to respond. The value is an estimate. */
export const RESPONSE_TIMEOUT_RTT_FACTOR = 3;

/**
 * The number of recent round-trip times that are remembered for each peer. The value is an estimate. With fewer, a
 * burst of slow responses would replace them all. With more, the node would adapt slowly to a new route.
 */
export const RTT_HISTORY_LENGTH = 8;

// ── neighbours.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The number of hash rings that select neighbours. Each ring arranges all members in a different order, and a node's
 * neighbours are the two members next to it on each ring. Each additional ring therefore costs the heartbeats of two
 * more peers.
 */
export const RING_COUNT = 3;

/** With this many peers or fewer, every peer is a neighbour. A returning member is then detected fastest. */
export const MAX_PEERS_FOR_FULL_MONITORING = 8;

// ── bridges.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A bridge is a pair of neighbours in different zones, and a zone is a site or rack. This many bridges connect any two
 * zones. With two bridges, one remains if a member fails or is malicious. Each bridge costs up to 8 heartbeats per
 * second.
 */
export const BRIDGES_PER_ZONE_PAIR = 2;

// ── peers.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The maximum number of remembered peers to which neither lung has a link. Such peers can only send requests to this
 * node, for example from behind a firewall. The number is limited because anyone with the cluster key can invent node
 * ids, and each id costs a few KiB and a line in the status report.
 */
export const MAX_UNLINKED_PEERS = 256;

// ── members.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The most time between two steps of the protocol that counts towards a member's silence. A longer gap means that this
 * node's own process was not running. One minute exceeds the longest heartbeat interval that can be configured.
 */
export const MAX_RUNNING_TIME_PER_STEP_MS = 60_000;

/**
 * The minimum time between two checks for silent members. The value is an estimate: one second is negligible compared
 * with time limits of minutes.
 */
export const SILENCE_CHECK_INTERVAL_MS = 1_000;

/**
 * The node saves how long each member has been silent, and this is the minimum time between two saves. Saving causes
 * one flush per minute, and only while a member is silent. A restart forgets at most this much silence.
 */
export const SILENCE_PERSIST_INTERVAL_MS = 60_000;

/**
 * The maximum number of members. It equals the number that the store can save
 * (state/metadata.ts), and is 16 times the size of the largest cluster that was tested.
 */
export const MAX_KNOWN_MEMBERS = 4_096;

// ── polls.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Makes two peers take turns in sending keep-alive polls. A node normally polls one interval after the peer's last HTTP
 * message. After its own poll, it waits this many intervals instead, so that the peer polls first. The extra quarter of
 * an interval exceeds the jitter of both nodes together.
 */
export const INTERVALS_AFTER_OWN_POLL = 1.25;

/** After this many doublings, the delay of a retry exceeds any configured maximum. */
export const MAX_POLL_RETRY_DOUBLINGS = 16;

// Each of these values is the fraction of its interval by which a poll may be randomly earlier or later.
export const KEEP_ALIVE_JITTER = 0.1;
export const NON_NEIGHBOUR_JITTER = 0.1;
export const RETRY_JITTER = 0.2;
