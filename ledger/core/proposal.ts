/** What a site writes into its next entry. A proposal changes nothing: it counts only if it becomes final. */
import { Draft, type Books } from './books.ts';
import { homeOf, OPERATIONS_MAX, sum } from './schema.ts';
import type { Operation, Outcome, Transfer } from './schema.ts';

/** A transfer that has no outcome yet. */
export interface Waiting {
  readonly transfer: Transfer;
  /** by peer: how many requests it had been sent when the transfer arrived */
  readonly requestsBefore: ReadonlyMap<string, number>;
}

export interface Situation {
  readonly books: Books;
  readonly site: string;
  /** the other sites that answer */
  readonly reachable: readonly string[];
  /** oldest first */
  readonly waiting: Iterable<Waiting>;
}

/** The rest of an entry is left for grants, so that a busy site still answers its peers. */
const BEFORE_GRANTS_MAX = 150;

export function propose(situation: Situation): readonly Operation[] {
  const { books, site, waiting } = situation;
  const draft = new Draft(books, site);
  const add = (operation: Operation): void => {
    if (draft.operations.length < OPERATIONS_MAX) draft.add(operation);
  };
  for (const peer of books.sites)
    for (const grant of books.channel(site, peer).grants) add({ ...grant, type: 'credit', peer });

  /** accounts whose money this site is collecting */
  const collecting = new Set<string>();
  for (const one of waiting) {
    if (draft.operations.length >= BEFORE_GRANTS_MAX) break;
    const { transfer } = one;
    if (homeOf(transfer.id) !== site) add({ ...transfer, type: 'forward' });
    else if (draft.canPay(transfer.from, transfer.amount))
      add({ ...transfer, type: 'transfer', outcome: 'settled' });
    else {
      const plan = planFor(one, draft, situation);
      if ('outcome' in plan) add({ ...transfer, type: 'transfer', ...plan });
      else {
        if (plan.amount > 0) collecting.add(transfer.from);
        for (const peer of plan.peers) {
          const number = draft.nextNumber({ type: 'request', peer });
          add({ type: 'request', peer, number, account: transfer.from, amount: plan.amount });
        }
      }
    }
  }

  for (const peer of books.sites)
    for (const { number, account, amount: wanted } of books.channel(peer, site).requests) {
      // If two sites collect the same money, the earlier one in the genesis keeps it. Else they would swap for ever.
      const keeps = collecting.has(account) && books.sites.indexOf(site) < books.sites.indexOf(peer);
      const share = draft.shareOf(account);
      // At least half, so that the peer's next payments need no request.
      const amount = keeps || wanted === 0 ? 0 : Math.min(share, Math.max(wanted, Math.floor(share / 2)));
      add({ type: 'grant', peer, number, account, amount });
    }
  return draft.operations;
}

/**
 * For a transfer that exceeds this site's share: its rejection, or whom to ask for how much. It is rejected only after
 * every reachable peer has answered a later request, because that peer may have just settled a payment to the payer.
 */
function planFor(
  { transfer: { from, amount }, requestsBefore }: Waiting,
  draft: Draft,
  { books, site, reachable }: Situation,
): { readonly outcome: Outcome } | { readonly peers: readonly string[]; readonly amount: number } {
  const heldAt = (peer: string): number => books.shareOf(peer, from) + books.inTransitTo(peer, from);
  const hasAnswered = (peer: string): boolean =>
    books.channel(site, peer).counts.grant > (requestsBefore.get(peer) ?? 0);
  const isAsked = (peer: string): boolean =>
    books.channel(site, peer).requests.some(({ account }) => account === from) ||
    draft.operations.some((one) => one.type === 'request' && one.peer === peer && one.account === from);
  const shortfall = amount - draft.shareOf(from);
  const isCovered = sum(reachable.map(heldAt)) >= shortfall;
  if (!isCovered && reachable.every(hasAnswered)) {
    const elsewhere = sum(books.sites.filter((other) => other !== site).map(heldAt));
    return { outcome: elsewhere >= shortfall ? 'funds-unreachable' : 'no-funds' };
  }
  // A payment that cannot succeed asks for nothing, so that it leaves the shares where they are.
  const peers = reachable.filter(
    (peer) => !isAsked(peer) && (isCovered ? heldAt(peer) > 0 : !hasAnswered(peer)),
  );
  return { peers, amount: isCovered ? shortfall : 0 };
}
