/**
 * Enforces the ledger's rules for transfers, for moving money between sites, and for orders. An order is a signed
 * command of the ledger's operator, such as opening accounts.
 *
 * Each site records its operations in a chain of entries, and its book is the result of applying those entries. A draft
 * is the next entry of such a chain. The site uses a draft to compose the entry (proposal.ts), and a reader uses one to
 * check the entry (book.ts). A draft depends only on that site's chain, and never modifies the book.
 *
 * Each account's money is divided among the sites. A site's part is called its share, and a site pays only from its own
 * shares. Money moves between sites in three steps: one site requests it, the other site grants it, and the first site
 * credits it to its share. Each of these steps is called an exchange. A site's channel holds the state of its exchanges
 * with one other site.
 *
 * @see O'Neil 1986, "The escrow transactional method"
 * @see Balegas et al. 2015, arxiv.org/abs/1503.09052
 */
import {
  getNamedEpoch,
  getRecoveryEpoch,
  parseDeadlineMs,
  parseDecidingSite,
  MAX_ISSUED_CENTAVOS,
  MAX_SITES,
} from './schema.ts';
import type { Decision, Exchange, Genesis, Operation, SignedOrder } from './schema.ts';
import { getChannel, MAX_OPEN_REQUESTS, type Channel, type SiteState } from './state.ts';

/** The number of accounts is limited because every checkpoint (a stored copy of a book) lists all of them. */
const MAX_ACCOUNTS = 100_000;

/** The read-only view of a site's book on which a draft builds. */
export interface DraftBase {
  /** The ledger's initial configuration, which lists the original sites. */
  readonly genesis: Genesis;
  readonly state: SiteState;
  /** The site's share of each account, in centavos, keyed by the account's name. */
  readonly shares: ReadonlyMap<string, number>;
  /** Returns whether the transfer id has an outcome, or is so old that its outcome may have been forgotten. */
  isTransferIdUsed(id: string): boolean;
}

/** The next entry of a site. Each method that checks an operation returns the rule that it breaks, or null. */
export class Draft {
  readonly operations: Operation[] = [];
  /** The new value of each share that the operations have changed, keyed by the account's name. */
  readonly changedShares = new Map<string, number>();
  /** The time of the entry, in ms since the epoch. */
  readonly time: number;
  /** The site's state after the operations that have been added so far. */
  state: SiteState;
  readonly #base: DraftBase;
  readonly #decidedIds = new Set<string>();

  constructor(base: DraftBase, time: number) {
    this.#base = base;
    this.state = base.state;
    this.time = time;
  }

  /** Returns the site's share of the account after the operations that have been added so far. */
  getShare(account: string): number {
    return this.changedShares.get(account) ?? this.#base.shares.get(account) ?? 0;
  }

  canPay(account: string, amount: number): boolean {
    // mutation point: ledger-funds-check
    return amount <= this.getShare(account);
  }

  /** Returns whether the entry's time is after the deadline that the transfer id contains. */
  isPastDeadline(id: string): boolean {
    // mutation point: ledger-deadline
    return this.time > parseDeadlineMs(id);
  }

  /**
   * Appends an operation to the draft if the rules allow it.
   *
   * @returns The reason why the operation is not allowed, or null if it was added.
   */
  add(operation: Operation): string | null {
    const problem = this.#applyOperation(operation);
    if (problem === null) this.operations.push(operation);
    return problem;
  }

  #applyOperation(operation: Operation): string | null {
    if (operation.type === 'transfer') return this.#applyDecision(operation);
    if (operation.type === 'order') return this.#applyOrder(operation);
    return this.#applyExchange(operation);
  }

  /**
   * Applies the site's decision on a transfer. Only a settled transfer moves money, but every decision uses up the id.
   */
  #applyDecision({ id, from, to, amount, outcome }: Decision): string | null {
    if (parseDecidingSite(id) !== this.state.site) return `${id} belongs to another site`;
    if (this.#decidedIds.has(id) || this.#base.isTransferIdUsed(id)) return `${id} already has an outcome`;

    if (outcome === 'settled') {
      if (this.isPastDeadline(id)) return `${id} was accepted after its deadline`;
      if (!this.canPay(from, amount))
        return `${id} overdraws ${from}, whose balance at this site is ${this.getShare(from)}`;
      this.#addToShare(from, -amount);
      this.#addToShare(to, amount);
    }

    this.#decidedIds.add(id);
    return null;
  }

  /** Applies a request, grant or credit, which are the steps that move money between this site and another site. */
  #applyExchange(exchange: Exchange): string | null {
    const { type, peer, account, amount } = exchange;
    const channel = getChannel(this.state, peer);
    const problem = this.#findExchangeProblem(exchange, channel);
    if (problem !== null) return problem;

    if (type === 'grant') this.#addToShare(account, -amount);
    // mutation point: ledger-credit
    if (type === 'credit') this.#addToShare(account, amount);

    const otherChannels = this.state.channels.filter((candidate) => candidate.peer !== peer);
    const updatedChannel = applyExchangeToChannel(channel, exchange);
    this.state = { ...this.state, channels: [...otherChannels, updatedChannel] };
    return null;
  }

  #findExchangeProblem(exchange: Exchange, channel: Channel): string | null {
    const { type, peer, number, account, amount } = exchange;
    const openRequests = channel.requests;
    const label = `${type} ${number} with ${peer}`;

    const isNextInSequence = number === getLastExchangeNumber(channel, type) + 1;
    if (peer === this.state.site || !isNextInSequence) return `${label} is repeated or out of order`;
    if (type === 'request' && openRequests.length >= MAX_OPEN_REQUESTS)
      return `${label} exceeds the limit on open requests`;
    if (type === 'credit' && openRequests[0]?.account !== account)
      return `${label} matches no open request for money`;
    if (type === 'grant' && !this.canPay(account, amount)) return `${label} overdraws ${account}`;
    return null;
  }

  /** Applies an order of the operator. schema.ts describes the types of order. */
  #applyOrder({ order, signature }: SignedOrder): string | null {
    const { state } = this;
    // `state.orders` is the number of orders that the site has applied.
    const nextOrderNumber = state.orders + 1;
    if (order.site !== state.site) return `the order is addressed to another site, ${order.site}`;
    if (order.number !== nextOrderNumber) return `the next order must have the number ${nextOrderNumber}`;

    let stateChanges: Partial<SiteState> = {};
    switch (order.type) {
      case 'open-accounts': {
        const accountCount = this.#base.shares.size + order.names.length;
        if (accountCount > MAX_ACCOUNTS) return `a site can have at most ${MAX_ACCOUNTS} accounts`;
        // Adding 0 creates the share of a new account, and leaves the share of an existing account unchanged.
        for (const name of order.names) this.#addToShare(name, 0);
        break;
      }
      case 'issue': {
        const totalIssued = state.issued + order.amount;
        if (totalIssued > MAX_ISSUED_CENTAVOS)
          return `a site can issue at most ${MAX_ISSUED_CENTAVOS} centavos in total`;
        this.#addToShare(order.account, order.amount);
        stateChanges = { issued: totalIssued };
        break;
      }
      case 'add-site': {
        const problem = this.#findAddSiteProblem(order.name);
        if (problem !== null) return problem;
        stateChanges = { added: [...state.added, { order, signature }] };
        break;
      }
      case 'recover':
        // A site's witnesses are the nodes that vote on its entries. If they are lost, this order gives the site new
        // witnesses and a new key.
        if (order.after !== state.head.hash)
          return `--after must be the last entry's hash in GET /sites, which is now entry ${state.head.sequence}`;
        if (order.public_key === state.key)
          return 'a recovery needs a new key. Create one with `keygen`, and pass it as --key';
        if (getRecoveryEpoch(order) <= state.epoch || this.#lacksEpoch(order))
          return `the order must name an epoch after ${state.epoch}`;
        // A new epoch makes the witnesses store their votes separately from the votes before the recovery.
        stateChanges = { ...toSiteConfig({ order, signature }), epoch: getRecoveryEpoch(order) };
        break;
      case 'configure':
        if ((order.epoch ?? state.epoch) !== state.epoch || this.#lacksEpoch(order))
          return `the order must name the epoch ${state.epoch}`;
        stateChanges = toSiteConfig({ order, signature });
        break;
      case 'fence': {
        const { lost_site, lost_epoch, successor_key } = order;
        if (lost_site === state.site) return 'a site cannot fence itself off';
        const otherFences = (state.fences ?? []).filter((fence) => fence.lost_site !== lost_site);
        stateChanges = { fences: [...otherFences, { lost_site, lost_epoch, successor_key }] };
        break;
      }
    }

    this.state = { ...state, ...stateChanges, orders: order.number, lastOrder: signature };
    return null;
  }

  /** Once an order has named the site's epoch, every order that assigns a key must name it. */
  #lacksEpoch(order: SignedOrder['order']): boolean {
    return getNamedEpoch(this.state.authority?.order) > 0 && getNamedEpoch(order) === 0;
  }

  #findAddSiteProblem(newSiteName: string): string | null {
    const originalSites = this.#base.genesis.sites;
    const addedSites = this.state.added.map((signedOrder) => signedOrder.order);
    const allSites = [...originalSites, ...addedSites];
    const firstSiteName = originalSites[0]?.name;

    if (this.state.site !== firstSiteName)
      return `only ${firstSiteName} can add sites. Set --at to a process of that site`;
    if (allSites.some(({ name }) => name === newSiteName))
      return `a site named ${newSiteName} already exists`;
    if (allSites.length >= MAX_SITES) return `a ledger can have at most ${MAX_SITES} sites`;
    return null;
  }

  #addToShare(account: string, amount: number): void {
    this.changedShares.set(account, this.getShare(account) + amount);
  }
}

/** A signed order that sets a site's key and its witnesses (the nodes that vote on its entries). */
type SiteConfigOrder = SignedOrder & {
  readonly order: Pick<Genesis['sites'][number], 'public_key' | 'witnesses'>;
};

/**
 * Returns the fields of a site's state that an `add-site`, `configure` or `recover` order sets. `authority` keeps the
 * signed order, which proves that the operator has chosen this key and these witnesses.
 */
export function toSiteConfig(
  signedOrder: SiteConfigOrder,
): Pick<SiteState, 'key' | 'witnesses' | 'authority'> {
  const { public_key: key, witnesses } = signedOrder.order;
  return { key, witnesses, authority: signedOrder };
}

/** Returns the number of the channel's last exchange of this type, or 0 if there has been none. */
function getLastExchangeNumber(channel: Channel, type: Exchange['type']): number {
  switch (type) {
    case 'request':
      // Every request so far has either been credited or is still open.
      return channel.credited + channel.requests.length;
    case 'credit':
      return channel.credited;
    case 'grant':
      return channel.granted;
  }
}

/** Returns a copy of the channel that includes the exchange. */
function applyExchangeToChannel(channel: Channel, exchange: Exchange): Channel {
  switch (exchange.type) {
    case 'request':
      return { ...channel, requests: [...channel.requests, exchange] };
    case 'credit':
      // A credit completes the oldest open request.
      return { ...channel, requests: channel.requests.slice(1), credited: exchange.number };
    case 'grant': {
      const recentGrants = [...channel.grants, exchange].slice(-MAX_OPEN_REQUESTS);
      return { ...channel, grants: recentGrants, granted: exchange.number };
    }
  }
}
