/**
 * The rules for money, ids and orders. A draft is the next entry of a site, while it is written or checked. It depends
 * on that site's chain alone, and does not change its book.
 *
 * A site pays only from its own shares. Money changes sites in three steps: request, grant and credit.
 *
 * @see O'Neil 1986, "The escrow transactional method"; Balegas et al. 2015, arxiv.org/abs/1503.09052
 */
import { deadlineOf, homeOf, ISSUED_MAX, SITES_MAX } from './schema.ts';
import type { Decision, Exchange, Genesis, Operation, SignedOrder } from './schema.ts';
import { channelOf, EXCHANGES_MAX, type State } from './state.ts';

/** A checkpoint has them all, at about 25 bytes each. */
const ACCOUNTS_MAX = 100_000;

export interface Base {
  readonly genesis: Genesis;
  readonly state: State;
  readonly shares: ReadonlyMap<string, number>;
  /** Whether it has an outcome, or may have had one. */
  isUsed(id: string): boolean;
}

export class Draft {
  readonly operations: Operation[] = [];
  /** those that have changed */
  readonly shares = new Map<string, number>();
  readonly time: number;
  state: State;
  readonly #base: Base;
  readonly #ids = new Set<string>();

  constructor(base: Base, time: number) {
    [this.#base, this.state, this.time] = [base, base.state, time];
  }

  shareOf(account: string): number {
    return this.shares.get(account) ?? this.#base.shares.get(account) ?? 0;
  }

  canPay(account: string, amount: number): boolean {
    // mutation point: ledger-funds-check
    return amount <= this.shareOf(account);
  }

  isLate(id: string): boolean {
    // mutation point: ledger-deadline
    return this.time > deadlineOf(id);
  }

  /** @returns why the operation may not come next; null: it was added */
  add(operation: Operation): string | null {
    const problem =
      operation.type === 'transfer'
        ? this.#decide(operation)
        : operation.type === 'order'
          ? this.#obey(operation)
          : this.#exchange(operation);
    if (problem === null) this.operations.push(operation);
    return problem;
  }

  #decide({ id, from, to, amount, outcome }: Decision): string | null {
    if (homeOf(id) !== this.state.site) return `${id} belongs to another site`;
    if (this.#ids.has(id) || this.#base.isUsed(id)) return `${id} was decided before`;
    if (outcome === 'settled') {
      if (this.isLate(id)) return `${id} is accepted after its deadline`;
      if (!this.canPay(from, amount)) return `${id} overdraws ${from}, whose share is ${this.shareOf(from)}`;
      this.#change(from, -amount);
      this.#change(to, amount);
    }
    this.#ids.add(id);
    return null;
  }

  #exchange(operation: Exchange): string | null {
    const { type, peer, number, account, amount } = operation;
    const name = `${type} ${number} with ${peer}`;
    const channel = channelOf(this.state, peer);
    const { requests, credited, grants, granted } = channel;
    const last = { request: credited + requests.length, credit: credited, grant: granted }[type];
    if (peer === this.state.site || number !== last + 1) return `${name} is repeated or out of order`;
    if (type === 'request' && requests.length >= EXCHANGES_MAX) return `${name} is one too many`;
    if (type === 'credit' && requests[0]?.account !== account) return `${name} answers no request`;
    if (type === 'grant' && !this.canPay(account, amount)) return `${name} overdraws ${account}`;
    if (type === 'grant') this.#change(account, -amount);
    // mutation point: ledger-credit
    if (type === 'credit') this.#change(account, amount);
    const change = {
      request: () => ({ requests: [...requests, operation] }),
      credit: () => ({ requests: requests.slice(1), credited: number }),
      grant: () => ({ grants: [...grants, operation].slice(-EXCHANGES_MAX), granted: number }),
    }[type]();
    const others = this.state.channels.filter((one) => one.peer !== peer);
    this.state = { ...this.state, channels: [...others, { ...channel, ...change }] };
    return null;
  }

  #obey({ order, signature }: SignedOrder): string | null {
    const { state } = this;
    const { genesis, shares } = this.#base;
    if (order.site !== state.site) return `the order is for ${order.site}`;
    if (order.number !== state.orders + 1) return `the next order has the number ${state.orders + 1}`;
    const obeyed = (change: Partial<State>): null => {
      this.state = { ...state, ...change, orders: order.number, lastOrder: signature };
      return null;
    };
    switch (order.type) {
      case 'open-accounts':
        if (shares.size + order.names.length > ACCOUNTS_MAX)
          return `a site has at most ${ACCOUNTS_MAX} accounts`;
        for (const name of order.names) this.#change(name, 0);
        return obeyed({});
      case 'issue':
        if (state.issued + order.amount > ISSUED_MAX) return `a site issues at most ${ISSUED_MAX} centavos`;
        this.#change(order.account, order.amount);
        return obeyed({ issued: state.issued + order.amount });
      case 'add-site': {
        const sites = [...genesis.sites, ...state.added.map((one) => one.order)];
        if (state.site !== genesis.sites[0]?.name) return `only ${genesis.sites[0]?.name} adds sites`;
        if (sites.some(({ name }) => name === order.name)) return `there is a site ${order.name} already`;
        if (sites.length >= SITES_MAX) return `a ledger has at most ${SITES_MAX} sites`;
        return obeyed({ added: [...state.added, { order, signature }] });
      }
      case 'recover':
        if (order.after !== state.head.hash) return `the chain has gone on to entry ${state.head.sequence}`;
        if (order.public_key === state.key) return 'a recovery needs a new key';
        return obeyed({ ...configOf({ order, signature }), epoch: order.number });
      case 'configure':
        return obeyed(configOf({ order, signature }));
    }
  }

  #change(account: string, by: number): void {
    this.shares.set(account, this.shareOf(account) + by);
  }
}

type Naming = SignedOrder & {
  readonly order: Genesis['sites'][number] | Omit<Genesis['sites'][number], 'name'>;
};

/** @param authority an order that names the key and the witnesses of a site */
export function configOf(authority: Naming): Pick<State, 'key' | 'witnesses' | 'authority'> {
  return { key: authority.order.public_key, witnesses: authority.order.witnesses, authority };
}
