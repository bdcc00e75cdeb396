/**
 * Defines the options and limits of cluster membership: who may become a member, how fast members are admitted, and
 * when a member is considered to be down. A value that is described as an estimate was not derived from a measurement.
 *
 * A certificate is a signed record that admits a node. A node that cannot reach a member publishes a *suspicion*, which
 * is a record too. A member that is in fact running *refutes* the suspicion with another record.
 */
import type { NodeId } from '../ids.ts';

export interface MembershipOptions {
  /**
   * How a node becomes a member. The default is `open`, which simulations use. Real nodes use `key`.
   *
   * - `key`: A member signs a certificate for any node that has the cluster's key and has proved its identity.
   * - `open`: Every node that makes contact is a member, and nobody signs certificates.
   */
  readonly admission: 'key' | 'open';
  /**
   * The public key of the operator, who admits and revokes members. The private key is stored on no node. If the option
   * is set, only the operator's certificates count. With null, the default, every member's certificates count.
   */
  readonly operator: NodeId | null;
  /**
   * The site or rack in which this node runs (zones.ts). With null, the default, the node has no zone and publishes
   * none.
   */
  readonly zone: string | null;
  /**
   * The maximum length of the member list, including this node. The default is 4096, which matches the limit in
   * `contact/options.ts`.
   */
  readonly maxMembers: number;
  /**
   * The length of the founding period, which begins when this node first admits another node. During this period,
   * admissions are not rate-limited. The default is 10000 ms. Nodes that start together must all become members before
   * any of them accepts a write. Otherwise a minority could mistake itself for a majority.
   */
  readonly foundingPeriodMs: number;
  /** The most nodes that a node admits during the founding period. The default is 32. Other members admit the rest. */
  readonly maxFounders: number;
  /** The most nodes that a node admits in one burst after the founding period. The default of 4 is an estimate. */
  readonly admissionBurstSize: number;
  /** The interval between admissions once a burst is used up. The default of 1000 ms is an estimate. */
  readonly admissionIntervalMs: number;
  /**
   * The largest cluster in which all members may admit a newcomer at the same time. In a larger cluster, the members
   * take turns. The default is 8.
   */
  readonly maxSimultaneousAdmitters: number;
  /**
   * The length of one member's turn to admit a newcomer. The default of 500 ms leaves ample time for the certificate to
   * reach the next member, because gossip takes only a few milliseconds.
   */
  readonly turnMs: number;
  /**
   * How long a neighbour (a member that this node monitors closely) must be silent on both transports before this node
   * suspects it. The default of 2000 ms is an estimate of how long a restart or a first contact takes. With a higher
   * value, a dead neighbour is replaced later.
   */
  readonly suspectAfterMs: number;
  /**
   * The timeout that replaces `suspectAfterMs` for a neighbour whose address is unknown. The default is 30000 ms,
   * because members exchange addresses only every five seconds.
   */
  readonly suspectWithoutAddressAfterMs: number;
  /**
   * The minimum time between two records in which this node publishes its suspicions, or refutes a suspicion against
   * itself. The default of 2000 ms is an estimate.
   */
  readonly minSuspicionWriteIntervalMs: number;
  /**
   * The longer interval that replaces `minSuspicionWriteIntervalMs` if only one member suspects this node. Refuting a
   * single suspicion is not urgent, because it does not mark this node as down. The default of 30000 ms is an estimate.
   * A lower value lets one malicious member make all members write more often.
   */
  readonly refuteSingleSuspicionAfterMs: number;
  /**
   * How long a suspected member has to refute the suspicions before it is considered to be down. The default is 5000
   * ms. The value must be greater than `minSuspicionWriteIntervalMs`.
   */
  readonly refuteWithinMs: number;
}

export const MEMBERS_DEFAULTS: MembershipOptions = {
  admission: 'open',
  operator: null,
  zone: null,
  maxMembers: 4_096,
  foundingPeriodMs: 10_000,
  maxFounders: 32,
  admissionBurstSize: 4,
  admissionIntervalMs: 1_000,
  maxSimultaneousAdmitters: 8,
  turnMs: 500,
  suspectAfterMs: 2_000,
  suspectWithoutAddressAfterMs: 30_000,
  minSuspicionWriteIntervalMs: 2_000,
  refuteSingleSuspicionAfterMs: 30_000,
  refuteWithinMs: 5_000,
};

// ── admission-limiter.ts ─────────────────────────────────────────────────────────────────────────────────────────────

/** The maximum number of newcomers whose waiting time for admission is tracked. */
export const MAX_WAITING_NEWCOMERS = 64;
/**
 * A newcomer stays in the table of waiting newcomers for at least this long. The value is an estimate, based on a node
 * behind a firewall, which makes contact every 10 seconds.
 */
export const NEWCOMER_RETENTION_MS = 30_000;

// ── roster.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A malicious member may admit fake nodes, which no other member ever sees. This node warns about a member that has
 * admitted at least this many unseen nodes. The value is an estimate. A low value causes few false warnings, because
 * real nodes are seen soon after their admission.
 */
export const MIN_SUSPICIOUS_ADMISSIONS = 3;
/** The minimum time between two events that report a refused newcomer. */
export const REFUSAL_EVENT_INTERVAL_MS = 60_000;

// ── trust-closure.ts ─────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * This node finds the members by following the certificates from node to node. The search stops after visiting
 * `VISITED_NODES_FACTOR * maxMembers` nodes. The factor, an estimate, leaves room for nodes that have left the cluster.
 */
export const VISITED_NODES_FACTOR = 4;

// ── non-members.ts ───────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The delay before the connections of a revoked member are closed, during which the revocation can still reach that
 * member. The value is an estimate. It is well above the few milliseconds that gossip takes.
 */
export const NON_MEMBER_GRACE_MS = 300;

// ── suspicions.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The number of members that must suspect a member before it is considered to be down. One suspicion is not enough,
 * because its author may be malicious or may have a broken network path.
 */
export const REQUIRED_SUSPICIONS = 2;
/**
 * If a member refutes a suspicion but stays unreachable, the delay before it is suspected again doubles each time. This
 * is the maximum number of doublings, which gives 8.5 minutes with the default options.
 */
export const MAX_BACKOFF_DOUBLINGS = 8;
