/**
 * Decides which operations a ledger site puts into the next entry of its chain. site.ts calls it whenever the site
 * might have work. A proposal changes nothing by itself: it takes effect only if the site's witnesses (the nodes that
 * vote on its entries) choose it.
 *
 * A site pays only from its own share of an account. If that share is too small, the site sends a request to a peer
 * (another site), the peer responds with a grant, and the site credits the grant to its share. Each of these steps is
 * an operation in an entry. A site's channel to a peer records these steps. It numbers the requests from 1, and the
 * grant and the credit for a request have the same number.
 */
import assert from 'node:assert/strict';
import type { Book } from './book.ts';
import { Draft } from './draft.ts';
import { parseTransferName, sum } from './schema.ts';
import type { Operation, Outcome, Transfer } from './schema.ts';
import { findFence, getChannel, MAX_OPEN_REQUESTS, listGrantsInTransit } from './state.ts';

/** A transfer that has been submitted, but has no outcome yet. */
export interface PendingTransfer {
  readonly transfer: Transfer;
  /** Maps the name of each peer to the number of requests that this site had sent to it when the transfer arrived. */
  readonly requestCountsAtArrival: ReadonlyMap<string, number>;
}

/** Everything that a proposal depends on. */
export interface ProposalContext {
  /** The book of this site, which is the result of applying its chain. */
  readonly book: Book;
  /** The books of all other sites. */
  readonly peers: readonly Book[];
  /** The books of the peers that currently respond to requests. A peer that is fenced off is never among them. */
  readonly reachablePeers: readonly Book[];
  /** The transfers to decide, oldest first. The chain has used none of their ids, and settled none of their names. */
  readonly pendingTransfers: Iterable<PendingTransfer>;
  /** The time of the entry, in ms since the epoch. */
  readonly entryTimeMs: number;
}

/** The requests that the site must send before it can decide a transfer. */
interface FundsRequest {
  readonly peerNames: readonly string[];
  /** The amount to request from each peer. A request for 0 moves no money, and only makes the peer respond. */
  readonly amount: number;
}

/** An entry is stored as one value of the key-value store, which is limited to 64 KiB. */
const MAX_ENTRY_BYTES = 62_000;
/** Transfers may fill only a part of an entry, so that a busy site still has room to respond to its peers. */
const MAX_TRANSFER_BYTES = 56_000;
/** An operation is stored as a JSON string. Escaping the quotes in that string adds up to this many bytes. */
const MAX_ESCAPE_BYTES = 26;

/** Creates the draft of the site's next entry. The draft has no operations if the site has nothing to do. */
export function createProposal(context: ProposalContext): Draft {
  const builder = new DraftBuilder(new Draft(context.book, context.entryTimeMs));
  addCredits(builder, context);
  const accountsNeedingFunds = addTransfers(builder, context);
  addGrants(builder, context, accountsNeedingFunds);
  return builder.draft;
}

/** Adds operations to a draft, and keeps the draft within the size limit of an entry. */
class DraftBuilder {
  readonly draft: Draft;
  usedBytes = 0;

  constructor(draft: Draft) {
    this.draft = draft;
  }

  /** Adds the operation unless the entry is full. An operation that is left out is proposed again for a later entry. */
  addUnlessFull(operation: Operation): void {
    if (this.usedBytes > MAX_ENTRY_BYTES) return;

    this.usedBytes += JSON.stringify(operation).length + MAX_ESCAPE_BYTES;
    const problem = this.draft.add(operation);
    assert.equal(problem, null, 'a site proposes only what its rules allow');
  }
}

/** Lists the peers with which money may be exchanged. A recovery may abandon the latest entries of a fenced peer. */
function listUnfencedPeers({ book, peers }: ProposalContext): readonly Book[] {
  return peers.filter((peer) => findFence(book.state, peer.state) === undefined);
}

/** Credits the grants that peers have made to this site. */
function addCredits(builder: DraftBuilder, context: ProposalContext): void {
  const { book } = context;
  for (const peer of listUnfencedPeers(context)) {
    const peerName = peer.state.site;
    for (const grant of listGrantsInTransit(peer.state, book.state)) {
      // A grant is credited only if it belongs to the oldest open request. The request may be missing from this book,
      // because a site runs as several processes, and another process may have written the request just now.
      const [oldestRequest] = getChannel(builder.draft.state, peerName).requests;
      const matchesRequest =
        oldestRequest?.number === grant.number && oldestRequest.account === grant.account;
      if (matchesRequest) builder.addUnlessFull({ ...grant, type: 'credit', peer: peerName });
    }
  }
}

/**
 * Decides the pending transfers that can be decided now, and requests money for the others.
 *
 * @returns The accounts for which this site is collecting money from its peers.
 */
function addTransfers(builder: DraftBuilder, context: ProposalContext): ReadonlySet<string> {
  const accountsNeedingFunds = new Set<string>();
  // A book that has reached its memory limit accepts no more transfers for now.
  if (context.book.isFull(context.entryTimeMs)) return accountsNeedingFunds;

  const settledNames = new Set<string>();
  for (const pendingTransfer of context.pendingTransfers) {
    if (builder.usedBytes > MAX_TRANSFER_BYTES) break;

    const { transfer } = pendingTransfer;
    const name = parseTransferName(transfer.id);
    if (settledNames.has(name)) continue;

    const plan = planTransfer(pendingTransfer, builder.draft, context);
    if (plan === 'settled') settledNames.add(name);
    const isOutcome = typeof plan === 'string';
    if (isOutcome) {
      builder.addUnlessFull({ type: 'transfer', ...transfer, outcome: plan });
    } else {
      if (plan.amount > 0) accountsNeedingFunds.add(transfer.from);
      addRequests(builder, transfer.from, plan);
    }
  }
  return accountsNeedingFunds;
}

/** Requests money of an account from each of the peers, unless a request for that account is already open there. */
function addRequests(builder: DraftBuilder, account: string, { peerNames, amount }: FundsRequest): void {
  for (const peer of peerNames) {
    const { credited: creditedCount, requests: openRequests } = getChannel(builder.draft.state, peer);
    if (openRequests.length >= MAX_OPEN_REQUESTS) continue;
    if (openRequests.some((request) => request.account === account)) continue;

    const number = creditedCount + openRequests.length + 1;
    builder.addUnlessFull({ type: 'request', peer, number, account, amount });
  }
}

/** Responds with a grant to each request that a peer has sent to this site. */
function addGrants(
  builder: DraftBuilder,
  context: ProposalContext,
  accountsNeedingFunds: ReadonlySet<string>,
): void {
  const { draft } = builder;
  const siteName = context.book.state.site;

  for (const peer of listUnfencedPeers(context)) {
    const peerName = peer.state.site;
    for (const request of getChannel(peer.state, siteName).requests) {
      const { number, account } = request;
      // Requests are granted in order, so this check skips the requests that already have their grant.
      const nextGrantNumber = getChannel(draft.state, peerName).granted + 1;
      if (number !== nextGrantNumber) continue;

      // If two sites collect the money of the same account, the site whose name sorts first keeps its share. Otherwise
      // they would swap their shares for ever.
      const shouldKeepShare = accountsNeedingFunds.has(account) && siteName < peerName;
      const amount = shouldKeepShare ? 0 : computeGrantAmount(request.amount, draft.getShare(account));
      builder.addUnlessFull({ type: 'grant', peer: peerName, number, account, amount });
    }
  }
}

/**
 * Computes how much to grant. A peer that needs money gets at least half of the share, so that its next payments need
 * no request.
 */
function computeGrantAmount(requestedAmount: number, share: number): number {
  if (requestedAmount === 0) return 0;

  const desiredAmount = Math.max(requestedAmount, Math.floor(share / 2));
  return Math.min(share, desiredAmount);
}

/**
 * Returns the outcome of a transfer, or the requests that the site must send before it can decide the transfer.
 *
 * The payer may have just received money at a peer. So before the site rejects a transfer for lack of funds, it sends a
 * new request to every reachable peer, and waits for the responses.
 */
function planTransfer(
  pendingTransfer: PendingTransfer,
  draft: Draft,
  context: ProposalContext,
): Outcome | FundsRequest {
  const { id, from: payer, amount } = pendingTransfer.transfer;
  if (draft.isPastDeadline(id)) return 'expired';
  if (draft.canPay(payer, amount)) return 'settled';

  const computeFundsAt = (peer: Book): number => computePeerFunds(peer, payer, context);
  const hasResponded = (peer: Book): boolean => {
    const peerName = peer.state.site;
    const earlierRequestCount = pendingTransfer.requestCountsAtArrival.get(peerName) ?? 0;
    // Each response adds one credit. If there are more credits than earlier requests, the peer has responded to a
    // request that was sent after the transfer arrived.
    return getChannel(draft.state, peerName).credited > earlierRequestCount;
  };

  const shortfall = amount - draft.getShare(payer);
  const reachableFunds = sum(context.reachablePeers.map(computeFundsAt));
  if (reachableFunds >= shortfall) {
    const peersWithFunds = context.reachablePeers.filter((peer) => computeFundsAt(peer) > 0);
    return { peerNames: peersWithFunds.map((peer) => peer.state.site), amount: shortfall };
  }

  // The known funds are too small. Requesting an amount of 0 gets fresh responses without moving any money.
  const awaitedPeers = context.reachablePeers.filter((peer) => !hasResponded(peer));
  if (awaitedPeers.length > 0) return { peerNames: awaitedPeers.map((peer) => peer.state.site), amount: 0 };

  // The book of an unreachable peer is out of date, so the outcome `no-funds` might be untrue.
  const hasUnreachablePeers = context.reachablePeers.length < context.peers.length;
  return hasUnreachablePeers ? 'funds-unreachable' : 'no-funds';
}

/** Computes how much of an account's money a peer holds, including the grants that it has yet to credit. */
function computePeerFunds(peer: Book, account: string, { book, peers }: ProposalContext): number {
  const allBooks = [book, ...peers];
  const incomingGrants = allBooks.flatMap((donor) => listGrantsInTransit(donor.state, peer.state));
  const accountGrants = incomingGrants.filter((grant) => grant.account === account);
  const incomingAmount = sum(accountGrants.map((grant) => grant.amount));

  const share = peer.shares.get(account) ?? 0;
  return share + incomingAmount;
}
