/**
 * Detects whether a peer that lacks many of this node's records is receiving them from another node. While it is, this
 * node does not send those records to the peer.
 *
 * The monitor follows the backlog, which is the records that the peer lacked when the monitoring began. Newer records
 * do not count, because gossip may deliver them even while the backlog does not shrink.
 *
 * The monitor is used only for peers that can send requests. Such a peer replaces a slow source by itself (see
 * donor-selector.ts).
 */
import type { VersionVector } from '../state/version-vector.ts';
import type { ExchangedDots } from './delta.ts';
import { CATCH_UP_THRESHOLDS } from './options.ts';

/** Monitors whether one peer's backlog shrinks fast enough. */
export class CatchUpMonitor {
  #backlog: VersionVector;
  /** How many records the peer must receive to pass one check. */
  readonly #recordsPerCheck: number;
  /**
   * The peer's surplus progress, measured in checks. Records arrive in bursts, so one large burst may be enough to pass
   * several checks.
   */
  #creditedChecks = 0;

  /**
   * Starts to monitor a peer.
   *
   * @param backlog The writes that this node has and the peer lacks, as a set of dots. A dot identifies one write.
   */
  constructor(backlog: VersionVector) {
    const { backlogFraction, minRecords, maxRecords } = CATCH_UP_THRESHOLDS;
    this.#backlog = backlog;
    this.#recordsPerCheck = Math.max(minRecords, Math.min(maxRecords, backlogFraction * backlog.dotCount));
  }

  /**
   * Performs one check. If the check passes, the caller waits for a while before it checks again.
   *
   * @param exchangedDots What this node knows about the writes that the peer has.
   * @returns Whether the peer has recently received enough records.
   */
  checkProgress(exchangedDots: ExchangedDots): boolean {
    const previousBacklogCount = this.#backlog.dotCount;
    this.#backlog = exchangedDots.computeMissingOnPeer(this.#backlog);
    const receivedCount = previousBacklogCount - this.#backlog.dotCount;

    const earnedChecks = receivedCount / this.#recordsPerCheck;
    const availableChecks = Math.min(
      CATCH_UP_THRESHOLDS.maxChecksPerBurst,
      this.#creditedChecks + earnedChecks,
    );
    // This check uses up one credit, and the rest carries over to the next check.
    this.#creditedChecks = Math.max(0, availableChecks - 1);
    return availableChecks >= 1;
  }
}
