/** What follows from one site's chain, apart from its shares and ids. It is plain data, and a checkpoint has it all. */
import type { Exchange, Genesis, Order, SignedOrder } from './schema.ts';

/** A site has at most this many open requests to one peer. So that peer need not remember older grants. */
export const EXCHANGES_MAX = 200;

export interface State {
  readonly site: string;
  /** the last entry; sequence 0 is the genesis */
  readonly head: { readonly sequence: number; readonly hash: string };
  readonly key: string;
  readonly witnesses: readonly string[];
  /** the order that named the key; null: the genesis did */
  readonly authority: SignedOrder | null;
  /** the number of the order that last recovered the site, or 0. Each epoch has its own registers */
  readonly epoch: number;
  /** how many it has carried out */
  readonly orders: number;
  /** its signature */
  readonly lastOrder: string;
  /** centavos, by orders */
  readonly issued: number;
  readonly added: readonly (SignedOrder & { readonly order: Extract<Order, { type: 'add-site' }> })[];
  readonly channels: readonly Channel[];
  /** The entries whose ids the site remembers, oldest first. Each ends with a checkpoint. */
  readonly segments: readonly Segment[];
  /** the entries since the last checkpoint */
  readonly tail: Segment;
  /** An id with this deadline or an earlier one may have had an outcome that only the archive knows. */
  readonly forgottenUntil: number;
}

/** What this site has asked of one peer, and given to it. */
export interface Channel {
  readonly peer: string;
  /** ours that are not credited yet, in their order */
  readonly requests: readonly Exchange[];
  /** the number of our last credit */
  readonly credited: number;
  /** our last ones */
  readonly grants: readonly Exchange[];
  /** the number of our last grant */
  readonly granted: number;
}

export interface Segment {
  /** its first sequence */
  readonly from: number;
  /** its operations, and `ENTRY_WEIGHT` for each entry */
  readonly weight: number;
  /** the latest of its ids */
  readonly deadline: number;
}

export function channelOf({ channels }: State, peer: string): Channel {
  const blank = { peer, requests: [], credited: 0, grants: [], granted: 0 };
  return channels.find((one) => one.peer === peer) ?? blank;
}

/** The grants of `donor` that `requester` has not credited, as far as these two states know. */
export function inTransit(donor: State, requester: State): readonly Exchange[] {
  const { credited } = channelOf(requester, donor.site);
  return channelOf(donor, requester.site).grants.filter(({ number }) => number > credited);
}

/** The first entry that the site remembers. */
export function oldestOf({ segments, tail }: State): number {
  return (segments[0] ?? tail).from;
}

/** The incarnation in which a witness may lack a register without having lost it. '': it had never lost records. */
export function getFirstIncarnation(genesis: Genesis, { site, authority }: State, witness: string): string {
  const naming = authority?.order ?? genesis.sites.find(({ name }) => name === site);
  const incarnations = naming !== undefined && 'incarnations' in naming ? naming.incarnations : undefined;
  return incarnations?.[witness] ?? '';
}

/** Any two majorities share a witness. Those of an even number share two, and so survive one rolled-back disk. */
export function quorumOf(witnesses: number): number {
  // mutation point: ledger-quorum
  return Math.floor(witnesses / 2) + 1;
}
