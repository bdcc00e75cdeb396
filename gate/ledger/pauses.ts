/** What payers feel of a failure: the times between two settlements of the steady payments at one site. */
import { CallTracker, type Op } from 'aethel-chaos/plugin';
import { partsOf, paymentOf } from './ops.ts';

export interface Pause {
  readonly from: number;
  readonly to: number;
}

export class Pauses {
  readonly #calls = new CallTracker();
  /** by site, on the history's clock */
  readonly #settledAt = new Map<string, number[]>();

  add(op: Op): void {
    const payment = paymentOf(op, this.#calls.add(op));
    if (payment?.purpose !== 'steady' || payment.outcome !== 'settled') return;
    const { site } = partsOf(payment.id);
    if (this.#settledAt.get(site)?.push(payment.endedAt) === undefined)
      this.#settledAt.set(site, [payment.endedAt]);
  }

  /** They cover the whole time. Each includes the interval between two payments. */
  within(site: string, from: number, to: number): readonly Pause[] {
    const all = this.#settledAt.get(site) ?? [];
    const ends = [...all.slice(all.findLastIndex((at) => at <= from) + 1).filter((at) => at < to), to];
    return ends.map((end, i) => ({ from: ends[i - 1] ?? from, to: end }));
  }

  longestMs(site: string, from: number, to: number): number {
    return this.within(site, from, to).reduce((most, one) => Math.max(most, one.to - one.from), 0);
  }
}
