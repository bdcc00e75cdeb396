/** The rows of the table: what is measured, in which part of the run, and the bar that it must clear. */
import { median } from '../measure.ts';
import type { Bar, Row } from '../suite.ts';

interface Figure extends Pick<Row, 'what' | 'unit' | 'better'> {
  /** the value of `--only` that measures it */
  readonly part: string;
  readonly bar?: Omit<Bar, 'what'>;
}

const ETCD = 'etcd';
const atLeast = (ratio: number): Omit<Bar, 'what'> => ({ against: ETCD, limit: { atLeast: ratio } });
const atMost = (limit: number): Omit<Bar, 'what'> => ({ against: null, limit: { atMost: limit } });

/** A ratio of 2 to etcd is twice as many a second, or half the time. */
export const FIGURES = {
  idlePercent: figure('idle', 'a node with nothing to do', '% of a core', 'lower', atLeast(1)),
  memoryMb: figure('idle', 'memory of a node with 1,000 keys', 'MB', 'lower', atMost(80)),
  one: figure('one', 'writes through one node, 64 clients', '1/s', 'higher', atLeast(2)),
  oneSettled: figure('one', '… until all five hold them', '1/s', 'higher'),
  oneCpuUs: figure('one', '… processor of all five, per write', 'µs', 'lower', atLeast(2)),
  spread: figure('spread', 'writes spread over all five, 64 clients', '1/s', 'higher', atLeast(3)),
  spreadSettled: figure('spread', '… spread, until all five hold them', '1/s', 'higher'),
  spreadCpuUs: figure('spread', '… spread, processor of all five, per write', 'µs', 'lower'),
  aloneP50: figure('alone', 'one client, p50', 'ms', 'lower', atLeast(2)),
  aloneP99: figure('alone', 'one client, p99', 'ms', 'lower', atLeast(2)),
  readable: figure('readable', 'sent → readable on all five, p50', 'ms', 'lower', atLeast(1)),
  overwrite: figure('overwrite', 'overwrites of 5,000 keys through one node', '1/s', 'higher'),
  overwriteCpuUs: figure('overwrite', '… processor of all five, per overwrite', 'µs', 'lower'),
  calmGap: figure('gap', 'no write acknowledged, nobody struck', 'ms', 'lower'),
  frozenGap: figure('gap', 'no write acknowledged, one node frozen', 'ms', 'lower', atMost(100)),
  busyGap: figure('gap', '… frozen, with 64 more clients', 'ms', 'lower', atMost(100)),
  killedGap: figure('gap', 'no write acknowledged, one node killed', 'ms', 'lower', atMost(100)),
} as const satisfies Readonly<Record<string, Figure>>;

function figure(
  part: string,
  what: string,
  unit: string,
  better: Row['better'],
  bar?: Omit<Bar, 'what'>,
): Figure {
  return bar === undefined ? { part, what, unit, better } : { part, what, unit, better, bar };
}

export type Figures = Readonly<Partial<Record<keyof typeof FIGURES, number>>>;

/** What each contender did in each round. */
export class Results {
  readonly #values = new Map<string, number[]>();

  add(contender: string, figures: Figures): void {
    for (const [name, value] of Object.entries(figures)) {
      const key = `${contender}/${name}`;
      this.#values.set(key, [...(this.#values.get(key) ?? []), value]);
    }
  }

  /** @param suffix distinguishes these rows from those of our other contender */
  rows(ours: string, suffix: string, peers: readonly string[]): readonly Row[] {
    return Object.entries<Figure>(FIGURES).flatMap(([name, { what, unit, better, bar }]) => {
      const value = this.#medianOf(ours, name);
      if (value === null) return [];
      const others = [ETCD, ...peers].flatMap((peer) => {
        const theirs = this.#medianOf(peer, name);
        if (theirs !== null) return [[peer, theirs] as const];
        // Without etcd, its bars cannot be checked and count as missed.
        return bar?.against === peer ? [[peer, NaN] as const] : [];
      });
      return [{ what: what + suffix, unit, better, ours: value, peers: Object.fromEntries(others) }];
    });
  }

  /** Null: not measured. */
  #medianOf(contender: string, name: string): number | null {
    const values = this.#values.get(`${contender}/${name}`);
    return values === undefined ? null : median(values);
  }
}
