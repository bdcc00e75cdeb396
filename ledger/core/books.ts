/**
 * The state that follows from the entries: each site's share of each account, and the outcome of each id. Only a site's
 * own chain changes its shares, so sites need no common order. Money changes sites in three steps: request, grant and
 * credit. Between the last two it is in transit.
 *
 * @see O'Neil 1986, "The escrow transactional method"; Balegas et al. 2015, arxiv.org/abs/1503.09052
 */
import assert from 'node:assert/strict';
import { homeOf, sum } from './schema.ts';
import type { Entry, Genesis, Operation, Outcome, Transfer } from './schema.ts';

/** The final outcome of an id, and the entry that has it. */
export interface Decision extends Transfer {
  readonly outcome: Outcome;
  readonly sequence: number;
  readonly hash: string;
}

/** Why an entry cannot be applied. `early`: it answers an operation of another chain that is not applied yet. */
export interface Problem {
  readonly kind: 'early' | 'overdraft' | 'repeated-id' | 'fork' | 'invalid';
  readonly detail: string;
}

interface Exchange {
  readonly number: number;
  readonly account: string;
  readonly amount: number;
}

/** The requests of one site to another. They are granted and credited in their order. */
interface Channel {
  /** how many operations of each type there have been */
  readonly counts: Record<'request' | 'grant' | 'credit', number>;
  /** not granted yet */
  readonly requests: Exchange[];
  /** not credited yet */
  readonly grants: Exchange[];
}

export class Books {
  /** in the order of the genesis */
  readonly sites: readonly string[];
  readonly #heads = new Map<string, Pick<Entry, 'sequence' | 'hash'>>();
  /** by account, in the order of the sites */
  readonly #shares: ReadonlyMap<string, number[]>;
  readonly #decisions = new Map<string, Decision>();
  readonly #channels = new Map<string, Channel>();
  readonly #genesisHash: string;

  constructor(genesis: Genesis, genesisHash: string) {
    this.sites = genesis.sites.map(({ name }) => name);
    this.#shares = new Map(genesis.accounts.map(({ name, shares }) => [name, [...shares]]));
    this.#genesisHash = genesisHash;
  }

  get accounts(): readonly string[] {
    return [...this.#shares.keys()];
  }

  hasAccount(account: string): boolean {
    return this.#shares.has(account);
  }

  /** The last applied entry; sequence 0 is the genesis. */
  headOf(site: string): Pick<Entry, 'sequence' | 'hash'> {
    return this.#heads.get(site) ?? { sequence: 0, hash: this.#genesisHash };
  }

  shareOf(site: string, account: string): number {
    return this.#shares.get(account)?.[this.sites.indexOf(site)] ?? 0;
  }

  /** What others have granted to this site, and it has not credited yet. */
  inTransitTo(site: string, account: string): number {
    const grants = this.sites.flatMap((donor) => this.channel(site, donor).grants);
    return sum(grants.map((grant) => (grant.account === account ? grant.amount : 0)));
  }

  decisionOf(id: string): Decision | undefined {
    // mutation point: ledger-id-check
    return this.#decisions.get(id);
  }

  channel(requester: string, donor: string): Channel {
    const name = `${requester} ${donor}`;
    const known = this.#channels.get(name);
    if (known !== undefined) return known;
    const channel = { counts: { request: 0, grant: 0, credit: 0 }, requests: [], grants: [] };
    this.#channels.set(name, channel);
    return channel;
  }

  /** @returns why the transfer can never be decided; null: it can */
  problemOfTransfer({ id, from, to }: Transfer): string | null {
    if (!this.sites.includes(homeOf(id))) return `the id must begin with a site: ${this.sites.join(', ')}`;
    const unknown = [from, to].find((account) => !this.hasAccount(account));
    if (unknown !== undefined) return `there is no account ${unknown}`;
    return from === to ? 'from and to are the same account' : null;
  }

  /**
   * Applies the entry that follows the head of its chain: all of it, or nothing.
   *
   * @returns its decisions, or what is wrong with it
   */
  apply({ site, sequence, hash, operations }: Entry): readonly Decision[] | Problem {
    assert.equal(sequence, this.headOf(site).sequence + 1, 'entries are applied in order');
    const draft = new Draft(this, site);
    for (const operation of operations) {
      const problem = draft.problemOf(operation);
      if (problem !== null) return problem;
      draft.add(operation);
    }
    for (const [account, share] of draft.shares)
      this.#shares.get(account)?.splice(this.sites.indexOf(site), 1, share);
    this.#heads.set(site, { sequence, hash });
    const decisions: Decision[] = [];
    for (const operation of operations) {
      if (operation.type === 'transfer') {
        const { id, from, to, amount, outcome } = operation;
        decisions.push({ id, from, to, amount, outcome, sequence, hash });
      } else if (operation.type !== 'forward') this.#exchange(site, operation);
    }
    for (const decision of decisions) this.#decisions.set(decision.id, decision);
    return decisions;
  }

  #exchange(site: string, operation: ExchangeOperation): void {
    const { counts, requests, grants } = channelOf(this, site, operation);
    counts[operation.type] += 1;
    if (operation.type === 'request') requests.push(operation);
    else if (operation.type === 'credit') grants.shift();
    else {
      requests.shift();
      grants.push(operation);
    }
  }
}

type ExchangeOperation = Extract<Operation, { readonly peer: string }>;

/** The next entry of a site, while it is written or checked. It does not change the books. */
export class Draft {
  readonly operations: Operation[] = [];
  /** the site's shares that have changed */
  readonly shares = new Map<string, number>();
  readonly #books: Books;
  readonly #site: string;
  readonly #ids = new Set<string>();
  /** the last number, by type and peer */
  readonly #numbers = new Map<string, number>();

  constructor(books: Books, site: string) {
    this.#books = books;
    this.#site = site;
  }

  shareOf(account: string): number {
    return this.shares.get(account) ?? this.#books.shareOf(this.#site, account);
  }

  canPay(account: string, amount: number): boolean {
    // mutation point: ledger-funds-check
    return amount <= this.shareOf(account);
  }

  nextNumber(operation: Pick<ExchangeOperation, 'type' | 'peer'>): number {
    const { counts } = channelOf(this.#books, this.#site, operation);
    return (this.#numbers.get(`${operation.type} ${operation.peer}`) ?? counts[operation.type]) + 1;
  }

  /** @returns null if the operation may come next */
  problemOf(operation: Operation): Problem | null {
    if ('peer' in operation) return this.#problemOfExchange(operation);
    const { id, from, amount } = operation;
    const detail = this.#books.problemOfTransfer(operation);
    if (detail !== null) return { kind: 'invalid', detail: `${id}: ${detail}` };
    if (operation.type === 'forward') return null;
    if (this.#ids.has(id) || this.#books.decisionOf(id) !== undefined)
      return { kind: 'repeated-id', detail: `${id} was decided before` };
    if (homeOf(id) !== this.#site) return { kind: 'invalid', detail: `${id} belongs to another site` };
    return operation.outcome === 'settled' ? this.#overdraft(id, from, amount) : null;
  }

  add(operation: Operation): void {
    this.operations.push(operation);
    if ('peer' in operation) this.#numbers.set(`${operation.type} ${operation.peer}`, operation.number);
    if (operation.type === 'grant') this.#change(operation.account, -operation.amount);
    // mutation point: ledger-credit
    if (operation.type === 'credit') this.#change(operation.account, operation.amount);
    if (operation.type !== 'transfer') return;
    this.#ids.add(operation.id);
    if (operation.outcome !== 'settled') return;
    this.#change(operation.from, -operation.amount);
    this.#change(operation.to, operation.amount);
  }

  #problemOfExchange(operation: ExchangeOperation): Problem | null {
    const { type, peer, number, account, amount } = operation;
    const name = `${type} ${number} with ${peer}`;
    if (peer === this.#site || !this.#books.sites.includes(peer) || !this.#books.hasAccount(account))
      return { kind: 'invalid', detail: `${name} names a wrong site or account` };
    if (number !== this.nextNumber(operation))
      return { kind: 'invalid', detail: `${name} is repeated or out of order` };
    if (type === 'request') return null;
    const { requests, grants } = channelOf(this.#books, this.#site, operation);
    const cause = (type === 'grant' ? requests : grants).find((one) => one.number === number);
    if (cause === undefined)
      return { kind: 'early', detail: `${name} answers nothing that ${peer} has written` };
    if (cause.account !== account || (type === 'credit' && cause.amount !== amount))
      return { kind: 'invalid', detail: `${name} differs from what ${peer} has written` };
    return type === 'grant' ? this.#overdraft(name, account, amount) : null;
  }

  #overdraft(name: string, account: string, amount: number): Problem | null {
    if (this.canPay(account, amount)) return null;
    return {
      kind: 'overdraft',
      detail: `${name} takes ${amount} from ${account}, whose share is ${this.shareOf(account)}`,
    };
  }

  #change(account: string, by: number): void {
    this.shares.set(account, this.shareOf(account) + by);
  }
}

function channelOf(
  books: Books,
  site: string,
  { type, peer }: Pick<ExchangeOperation, 'type' | 'peer'>,
): Channel {
  return type === 'grant' ? books.channel(peer, site) : books.channel(site, peer);
}
