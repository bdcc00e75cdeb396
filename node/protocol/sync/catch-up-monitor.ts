/**
 * Detects whether a peer that lacks many of this node's records is receiving them from another node. While it is, the
 * reconciler does not send those records to the peer.
 *
 * Only the records that the peer lacked at the start count, because gossip may deliver newer records even though the
 * backlog does not shrink. The monitor is used only for peers that can send requests, because such peers replace a slow
 * source themselves (see donor-selector.ts).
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
   * How many further checks the progress so far is enough for. Records arrive in bursts, so one large burst may count
   * for several checks.
   */
  #creditedChecks = 0;

  /** @param backlog The writes that this node has and the peer lacks. */
  constructor(backlog: VersionVector) {
    const { backlogFraction, minRecords, maxRecords } = CATCH_UP_THRESHOLDS;
    this.#backlog = backlog;
    this.#recordsPerCheck = Math.max(minRecords, Math.min(maxRecords, backlogFraction * backlog.dotCount));
  }

  /**
   * Performs one check. If the check passes, the caller waits for `peerFetchWaitMs` before it checks again.
   *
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
    this.#creditedChecks = Math.max(0, availableChecks - 1);
    return availableChecks >= 1;
  }
}
