/**
 * Money neither appears nor vanishes. A transfer is one immutable record, so the balances always add up to the amount
 * that the accounts were opened with, in every read on every node. Each account is spent by one client only, which
 * never spends more than it has seen; so no account is below zero once all transfers are on all nodes.
 */
import { BANK_PREFIX } from '../keys.ts';
import { asTransfer, book } from '../transfer.ts';
import type { HistoryLine, LineOf } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';

export const conservation: Checker = {
  name: 'conservation',
  claim: say('claim.conservation'),
  begin: (nodes) => new Conservation(nodes),
};

const READS_MIN = 10;

class Conservation implements Judge {
  readonly #nodes: readonly string[];
  readonly #violations: Violation[] = [];
  readonly #final = new Set<string>();
  #balances = new Map<string, number>();
  #opened = 0;
  #reads = 0;
  #transfers = 0;
  /** Every node has the opening balances. */
  #isSteady = false;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  take(line: HistoryLine): void {
    if (line.type === 'invoke' && line.f === 'write' && line.key.startsWith(BANK_PREFIX)) {
      const transfer = asTransfer(line.value);
      if (transfer?.from === null) this.#opened += transfer.amount;
    }
    if (line.type === 'mark' && line.mark === 'steady') this.#isSteady = true;
    if (line.type === 'ok' && line.f === 'balances' && this.#isSteady) this.#balancesRead(line);
    if (line.type === 'entries') this.#entries(line);
    if (line.type === 'final') this.#ended(line);
  }

  verdict(): Finding {
    if (this.#opened === 0) return unknown(say('conservation.no-account'));
    if (this.#reads < READS_MIN) return unknown(say('conservation.too-few', { count: this.#reads }));
    const unread = this.#nodes.filter((node) => !this.#final.has(node));
    if (unread.length > 0) return unknown(say('checked.unread', { nodes: unread.join(', ') }));
    return judged(
      this.#violations,
      say('conservation.sum', { sum: this.#opened, reads: this.#reads, transfers: this.#transfers }),
    );
  }

  #balancesRead({ at, node, balances, transfers }: Extract<LineOf<'ok'>, { readonly f: 'balances' }>): void {
    this.#reads += 1;
    this.#transfers = Math.max(this.#transfers, transfers);
    this.#checkSum(Object.values(balances), at, node);
  }

  #entries({ at, node, entries }: LineOf<'entries'>): void {
    for (const { key, value } of entries) {
      if (!key.startsWith(BANK_PREFIX)) continue;
      const transfer = asTransfer(value);
      if (transfer === null)
        this.#violations.push({ what: say('conservation.no-transfer', { key, node }), at, node });
      else book(this.#balances, transfer);
    }
  }

  #ended({ at, node }: LineOf<'final'>): void {
    if (this.#opened === 0) return;
    this.#final.add(node);
    this.#checkSum([...this.#balances.values()], at, node);
    for (const [account, balance] of this.#balances) {
      if (balance < 0)
        this.#violations.push({ what: say('conservation.overdrawn', { account, balance, node }), at, node });
    }
    this.#balances = new Map();
  }

  #checkSum(balances: readonly number[], at: number, node: string): void {
    const sum = balances.reduce((total, balance) => total + balance, 0);
    if (sum !== this.#opened)
      this.#violations.push({
        what: say('conservation.other-sum', { node, sum, opened: this.#opened }),
        at,
        node,
      });
  }
}
