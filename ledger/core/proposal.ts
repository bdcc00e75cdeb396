/** What a site writes into its next entry. A proposal changes nothing: it counts only if its witnesses choose it. */
import assert from 'node:assert/strict';
import type { Book } from './book.ts';
import { Draft } from './draft.ts';
import { sum } from './schema.ts';
import type { Operation, Outcome, Transfer } from './schema.ts';
import { channelOf, EXCHANGES_MAX, inTransit } from './state.ts';

/** A transfer that has no outcome yet. */
export interface Waiting {
  readonly transfer: Transfer;
  /** by peer: how many requests it had been sent when the transfer arrived */
  readonly requestsBefore: ReadonlyMap<string, number>;
}

export interface Situation {
  readonly book: Book;
  readonly peers: readonly Book[];
  /** those that answer */
  readonly reachable: readonly Book[];
  /** oldest first; none of their ids is used */
  readonly waiting: Iterable<Waiting>;
  readonly now: number;
}

/** A value of the lattice has 64 KiB. Transfers leave a part of it, so that a busy site still answers its peers. */
const BYTES_MAX = { transfers: 56_000, entry: 62_000 };
/** An operation is stored as a string, in which its quotes are escaped. */
const ESCAPES_MAX = 26;

export function propose(situation: Situation): Draft {
  const { book, peers, waiting, now } = situation;
  const draft = new Draft(book, now);
  let bytes = 0;
  const add = (operation: Operation): void => {
    if (bytes > BYTES_MAX.entry) return;
    bytes += JSON.stringify(operation).length + ESCAPES_MAX;
    assert.equal(draft.add(operation), null, 'a site proposes only what its rules allow');
  };
  for (const { state } of peers)
    for (const grant of inTransit(state, book.state)) {
      // This process may have read the grant before the request, which a rival has written.
      const [request] = channelOf(draft.state, state.site).requests;
      if (request?.number === grant.number && request.account === grant.account)
        add({ ...grant, type: 'credit', peer: state.site });
    }

  /** accounts whose money this site is collecting */
  const collecting = new Set<string>();
  for (const one of book.isFull(now) ? [] : waiting) {
    if (bytes > BYTES_MAX.transfers) break;
    const plan = planFor(one, draft, situation);
    if (typeof plan === 'string') add({ type: 'transfer', ...one.transfer, outcome: plan });
    else {
      const { from: account } = one.transfer;
      if (plan.amount > 0) collecting.add(account);
      for (const peer of plan.peers) {
        const { credited, requests } = channelOf(draft.state, peer);
        if (requests.length < EXCHANGES_MAX && !requests.some((request) => request.account === account))
          add({
            type: 'request',
            peer,
            number: credited + requests.length + 1,
            account,
            amount: plan.amount,
          });
      }
    }
  }

  const { site } = book.state;
  for (const { state } of peers)
    for (const { number, account, amount: wanted } of channelOf(state, site).requests) {
      if (number !== channelOf(draft.state, state.site).granted + 1) continue;
      // If two sites collect the same money, the first by name keeps it. Else they would swap for ever.
      const keeps = collecting.has(account) && site < state.site;
      const share = draft.shareOf(account);
      // At least half, so that the peer's next payments need no request.
      const amount = keeps || wanted === 0 ? 0 : Math.min(share, Math.max(wanted, Math.floor(share / 2)));
      add({ type: 'grant', peer: state.site, number, account, amount });
    }
  return draft;
}

/**
 * The outcome of a transfer, or whom to ask for how much. It is rejected only after every reachable peer has answered a
 * later request, because that peer may have just settled a payment to the payer.
 */
function planFor(
  { transfer: { id, from, amount }, requestsBefore }: Waiting,
  draft: Draft,
  { book, peers, reachable }: Situation,
): Outcome | { readonly peers: readonly string[]; readonly amount: number } {
  if (draft.isLate(id)) return 'expired';
  if (draft.canPay(from, amount)) return 'settled';
  const heldAt = (peer: Book): number => {
    const coming = [book, ...peers].flatMap(({ state }) => inTransit(state, peer.state));
    return (peer.shares.get(from) ?? 0) + sum(coming.map((one) => (one.account === from ? one.amount : 0)));
  };
  const hasAnswered = ({ state: { site } }: Book): boolean =>
    channelOf(draft.state, site).credited > (requestsBefore.get(site) ?? 0);
  const shortfall = amount - draft.shareOf(from);
  const isCovered = sum(reachable.map(heldAt)) >= shortfall;
  // What we know of an unreachable peer is old, so `no-funds` might be untrue.
  if (!isCovered && reachable.every(hasAnswered))
    return reachable.length < peers.length ? 'funds-unreachable' : 'no-funds';
  // A payment that cannot succeed asks for nothing, so that it leaves the shares where they are.
  const asked = reachable.filter((peer) => (isCovered ? heldAt(peer) > 0 : !hasAnswered(peer)));
  return { peers: asked.map(({ state }) => state.site), amount: isCovered ? shortfall : 0 };
}
