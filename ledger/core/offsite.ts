/**
 * Decides when a process may report an outcome, and whether the receipt must say that the payment is on this site only.
 * It does no I/O: ../offsite-copier.ts copies the entries, and passes its results here.
 *
 * An entry is *off-site* if nodes outside the site have the entry and everything that a takeover needs in order to
 * reach it. An outcome waits until its entry is off-site, unless the site is cut off.
 *
 * @see docs/adr/0098-offsite-payments.md
 */
import type { Register } from './proposer.ts';
import type { Genesis } from './schema.ts';
import { getQuorumSize, type SiteState } from './state.ts';

/** Where an entry is known to be. `undecided` means that its outcomes have to wait. */
export type Placement = 'offsite' | 'site-only' | 'undecided';

// Durations are counted in ticks of 150 ms, so that a process that was frozen does not blame the network.

/** A site is cut off once a copy has been overdue, and the outside has been silent, for this long. */
const SILENCE_TICKS = 4;
/**
 * A site also counts as cut off if the outside responds, but has not stored an entry within this time. That limits the
 * pause while the disks outside are full, or while they receive the entries of a long cut.
 */
const MAX_DELAY_TICKS = 16;
/** After a cut, the site's own nodes need up to this long to receive a takeover that has happened in the meantime. */
const REJOIN_TICKS = 20;

export class OffsiteTracker {
  /** All entries up to this number have been copied to a node outside. */
  copiedSequence = 0;
  /** The newest entry that this process must get off-site, because it has written the entry or is asked about it. */
  wantedSequence = 0;
  /** The number of ticks for which the entry `#awaitedSequence` has not been copied. */
  delayTicks = 0;
  /** The entry that was wanted when the current delay began. Under load, `wantedSequence` is always ahead. */
  #awaitedSequence = 0;
  #ticksSinceSharedResponse = 0;
  /** Whether the site's own nodes are in contact with a node outside, as of their last report. */
  #doNodesReachOutside = true;
  #ticksSinceIsolation = Infinity;
  /** The last vote of each witness. */
  readonly #votes = new Map<string, NonNullable<Register['accepted']>>();
  /** The newest entry that was chosen with the vote of a witness outside. */
  #entryWithOutsideVote = { sequence: 0, hash: '' };

  get isBehind(): boolean {
    return this.copiedSequence < this.wantedSequence;
  }

  /** Whether the site has lost contact so recently that it may not have read its own takeover yet. */
  get isRejoining(): boolean {
    return this.#ticksSinceIsolation < REJOIN_TICKS;
  }

  /** Whether outcomes are reported without waiting, as being on this site only. */
  get isCutOff(): boolean {
    if (this.delayTicks >= MAX_DELAY_TICKS) return true;
    return this.delayTicks >= SILENCE_TICKS && this.isRejoining && this.isSharedWitnessSilent;
  }

  get isSharedWitnessSilent(): boolean {
    return this.#ticksSinceSharedResponse >= SILENCE_TICKS;
  }

  /** Returns the placement of a final entry of the site's chain. */
  getPlacement({ sequence, hash }: { readonly sequence: number; readonly hash: string }): Placement {
    if (sequence <= this.copiedSequence) return 'offsite';

    // A takeover finds a vote only if it has all entries before that vote.
    const followsCopies = sequence === this.copiedSequence + 1;
    if (followsCopies && this.hasOutsideVote(hash)) return 'offsite';
    return this.isCutOff ? 'site-only' : 'undecided';
  }

  /** Returns whether the entry was chosen with the vote of a witness outside, which no takeover had closed. */
  hasOutsideVote(entryHash: string): boolean {
    return this.#entryWithOutsideVote.hash === entryHash && !this.isRejoining;
  }

  want(sequence: number): void {
    if (!this.isBehind) this.#awaitedSequence = sequence;
    this.wantedSequence = Math.max(this.wantedSequence, sequence);
  }

  recordCopy(sequence: number): void {
    this.copiedSequence = Math.max(this.copiedSequence, sequence);
    if (this.copiedSequence < this.#awaitedSequence) return;

    this.#awaitedSequence = this.wantedSequence;
    this.delayTicks = 0;
  }

  /**
   * Records that a witness has stored this vote.
   *
   * A takeover keeps the vote with the highest ballot. A vote outside therefore counts only if its ballot is the ballot
   * with which the entry was chosen.
   */
  recordVote(
    witness: string,
    vote: NonNullable<Register['accepted']>,
    { witnesses }: Pick<SiteState, 'witnesses'>,
    outsideNodes: readonly string[],
  ): void {
    this.#votes.set(witness, vote);

    const { ballot, entry } = vote;
    const voters = witnesses.filter((candidate) => {
      const other = this.#votes.get(candidate);
      return other?.ballot === ballot && other.entry.hash === entry.hash;
    });
    const isChosen = voters.length >= getQuorumSize(witnesses.length);
    // A takeover looks only for votes with the site's current key, and an order may replace that key.
    const isOrder = entry.operations[0]?.type === 'order';
    const isNewer = entry.sequence > this.#entryWithOutsideVote.sequence;
    if (isChosen && isNewer && !isOrder && voters.some((voter) => outsideNodes.includes(voter)))
      this.#entryWithOutsideVote = entry;
  }

  recordSharedWitnessResponse(): void {
    this.#ticksSinceSharedResponse = 0;
  }

  recordNodeContact(doNodesReachOutside: boolean): void {
    this.#doNodesReachOutside = doNodesReachOutside;
    if (!doNodesReachOutside && this.isSharedWitnessSilent) this.#ticksSinceIsolation = 0;
  }

  /** Records that the process has read all chains at a node outside, so that it would know of a takeover. */
  recordRejoin(): void {
    this.recordSharedWitnessResponse();
    this.#ticksSinceIsolation = Infinity;
  }

  tick(): void {
    if (this.isBehind) this.delayTicks += 1;
    this.#ticksSinceSharedResponse += 1;
    if (this.#doNodesReachOutside) this.#ticksSinceIsolation += 1;
  }
}

/**
 * Lists the nodes that are known to be outside a site: the witnesses of the other sites, including the shared ones.
 *
 * After a takeover, two sites usually run on the same nodes. Of those nodes, only a witness that the original sites
 * shared is in another place.
 */
export function listOutsideNodes(
  genesis: Genesis,
  { witnesses }: Pick<SiteState, 'witnesses'>,
  otherSites: readonly Pick<SiteState, 'witnesses'>[],
): readonly string[] {
  const wasShared = (node: string): boolean =>
    genesis.sites.filter((site) => site.witnesses.includes(node)).length > 1;

  const outsideNodes = otherSites.flatMap((other) => {
    const commonCount = other.witnesses.filter((node) => witnesses.includes(node)).length;
    const isInSamePlace = commonCount >= getQuorumSize(witnesses.length);
    return isInSamePlace ? other.witnesses.filter(wasShared) : other.witnesses;
  });
  return [...new Set(outsideNodes)];
}
