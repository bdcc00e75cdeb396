/**
 * Defines the state of one site of the ledger (a payment system), and helpers that read it. The state results from
 * applying the site's chain of entries. Balances and transfer ids are not part of it, and are kept in book.ts. A
 * checkpoint (a periodic snapshot) stores the state as JSON, so its field names must not change.
 *
 * An order is a signed administrative command of the ledger's operator. An `Exchange` is a numbered request or grant of
 * money between two sites.
 */
import type { Exchange, Fence, Genesis, Order, SignedOrder } from './schema.ts';

/**
 * A site may have at most this many open requests for money to one peer (another site). The peer therefore needs to
 * remember only this many of its most recent grants.
 */
export const MAX_OPEN_REQUESTS = 200;

/** An order of the operator that has added a site to the ledger. */
type SignedAddSiteOrder = SignedOrder & { readonly order: Extract<Order, { type: 'add-site' }> };

export interface SiteState {
  /** The name of the site. */
  readonly site: string;
  /** The last entry of the chain. Sequence 0 stands for the genesis, which is the ledger's initial configuration. */
  readonly head: { readonly sequence: number; readonly hash: string };
  /** The public key with which the site signs its entries. */
  readonly key: string;
  /** The peer ids of the nodes that vote on the site's entries. */
  readonly witnesses: readonly string[];
  /** The operator's order that has set the key and the witnesses, or null if they come from the genesis. */
  readonly authority: SignedOrder | null;
  /**
   * A number that grows with each `recover` order, and is 0 if the site has never been recovered. The witnesses store
   * the votes of each epoch separately.
   */
  readonly epoch: number;
  /** The number of orders that the site has executed. */
  readonly orders: number;
  /** The signature of the last executed order, or an empty string if there was none. */
  readonly lastOrder: string;
  /** The total amount, in centavos, that `issue` orders have created at this site. */
  readonly issued: number;
  /** The `add-site` orders that this site has executed. */
  readonly added: readonly SignedAddSiteOrder[];
  /** The latest `fence` order against each other site. The field is missing until the first such order. */
  readonly fences?: readonly Fence[];
  readonly channels: readonly Channel[];
  /** The earlier segments whose transfer ids the site still remembers, oldest first. See `Segment`. */
  readonly segments: readonly Segment[];
  /** The open segment, which has the entries since the last checkpoint. */
  readonly tail: Segment;
  /**
   * The latest deadline of any transfer that the site has forgotten, in ms since the epoch. A transfer with this
   * deadline or an earlier one may have an outcome that is recorded only in the archive.
   */
  readonly forgottenUntil: number;
}

/**
 * This site's record of the money that it exchanges with one peer. Money moves in three steps: one site requests it,
 * the other site grants it, and the first site credits it. Each kind of step is numbered from 1.
 */
export interface Channel {
  readonly peer: string;
  /** This site's requests that it has not credited yet, oldest first. */
  readonly requests: readonly Exchange[];
  /** The number of this site's last credit. */
  readonly credited: number;
  /** This site's most recent grants to the peer, oldest first. */
  readonly grants: readonly Exchange[];
  /** The number of this site's last grant. */
  readonly granted: number;
}

/** A summary of the consecutive entries between two checkpoints. */
export interface Segment {
  /** The sequence number of the segment's first entry. */
  readonly from: number;
  /** The size of the segment. Each operation counts as 1, and each entry adds `ENTRY_WEIGHT` (see book.ts). */
  readonly weight: number;
  /** The latest deadline of any transfer in the segment, in ms since the epoch. */
  readonly deadline: number;
}

/** Returns the site's channel with a peer. The channel is empty if the two sites have exchanged nothing yet. */
export function getChannel({ channels }: SiteState, peer: string): Channel {
  const emptyChannel = { peer, requests: [], credited: 0, grants: [], granted: 0 };
  return channels.find((channel) => channel.peer === peer) ?? emptyChannel;
}

/** Lists the grants from `donor` to `requester` that the requester has not credited, according to these two states. */
export function listGrantsInTransit(donor: SiteState, requester: SiteState): readonly Exchange[] {
  const lastCreditedNumber = getChannel(requester, donor.site).credited;
  const { grants } = getChannel(donor, requester.site);
  return grants.filter((grant) => grant.number > lastCreditedNumber);
}

/** Finds the order with which a site has fenced off the lost site. A fence ends when the lost site is recovered. */
export function findFence(
  { fences = [] }: { readonly fences?: readonly Fence[] | undefined },
  lostSite: Pick<SiteState, 'site' | 'epoch'>,
): Fence | undefined {
  return fences.find((fence) => fence.lost_site === lostSite.site && fence.lost_epoch >= lostSite.epoch);
}

/**
 * Returns whether a site's chain has every step on which the peer's chain builds: the grants that the peer has
 * credited, and the requests that the peer has granted. Continuing a chain that lacks one would create or destroy
 * money.
 */
export function hasAllExchangesOfPeer(state: SiteState, peerState: SiteState): boolean {
  const ownChannel = getChannel(state, peerState.site);
  const peerChannel = getChannel(peerState, state.site);
  const requestCount = ownChannel.credited + ownChannel.requests.length;
  return peerChannel.credited <= ownChannel.granted && peerChannel.granted <= requestCount;
}

/** Returns the sequence number of the oldest entry that the site still remembers. */
export function getOldestRetainedSequence({ segments, tail }: SiteState): number {
  const oldestSegment = segments[0] ?? tail;
  return oldestSegment.from;
}

/**
 * Returns the incarnation that a node's store had when the node became a witness. An incarnation is a random name that
 * changes whenever the store loses records. If the node's current incarnation is still this one, it has lost no votes.
 *
 * @returns The incarnation, or an empty string if none was recorded for the witness.
 */
export function getFirstIncarnation(
  genesis: Genesis,
  { site, authority }: SiteState,
  witness: string,
): string {
  // The witnesses were set by the order in `authority`, or else by the genesis.
  const siteDefinition = authority?.order ?? genesis.sites.find(({ name }) => name === site);
  if (siteDefinition === undefined || !('incarnations' in siteDefinition)) return '';
  return siteDefinition.incarnations?.[witness] ?? '';
}

/**
 * Returns the size of a majority of the witnesses. Any two majorities have a witness in common. If the number of
 * witnesses is even, they have two in common, so the site stays safe even if the disk of one witness is rolled back.
 */
export function getQuorumSize(witnessCount: number): number {
  // mutation point: ledger-quorum
  return Math.floor(witnessCount / 2) + 1;
}
