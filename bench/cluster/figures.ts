/** The rows of the table: what is measured. */
import { median } from '../measure.ts';
import type { Row } from '../suite.ts';

type Figure = Pick<Row, 'what' | 'unit' | 'better'>;

/** A ratio of 2 to etcd is twice as many a second, or half the time. */
const FIGURES = {
  idlePercent: figure('a node with nothing to do', '% of a core', 'lower'),
  memoryMb: figure('memory of a node with 1,000 keys', 'MB', 'lower'),
  one: figure('writes through one node, 64 clients', '1/s', 'higher'),
  oneSettled: figure('… until all five hold them', '1/s', 'higher'),
  oneCpuUs: figure('… processor of all five, per write', 'µs', 'lower'),
  spread: figure('writes spread over all five, 64 clients', '1/s', 'higher'),
  spreadSettled: figure('… spread, until all five hold them', '1/s', 'higher'),
  spreadCpuUs: figure('… spread, processor of all five, per write', 'µs', 'lower'),
  aloneP50: figure('one client, p50', 'ms', 'lower'),
  aloneP99: figure('one client, p99', 'ms', 'lower'),
  readable: figure('sent → readable on all five, p50', 'ms', 'lower'),
  overwrite: figure('overwrites of 5,000 keys through one node', '1/s', 'higher'),
  overwriteCpuUs: figure('… processor of all five, per overwrite', 'µs', 'lower'),
  calmGap: figure('no write acknowledged, nobody struck', 'ms', 'lower'),
  frozenGap: figure('no write acknowledged, one node frozen', 'ms', 'lower'),
  busyGap: figure('… frozen, with 64 more clients', 'ms', 'lower'),
  killedGap: figure('no write acknowledged, one node killed', 'ms', 'lower'),
} as const satisfies Readonly<Record<string, Figure>>;

function figure(what: string, unit: string, better: Row['better']): Figure {
  return { what, unit, better };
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
    return Object.entries<Figure>(FIGURES).flatMap(([name, { what, unit, better }]) => {
      const value = this.#medianOf(ours, name);
      if (value === null) return [];
      const others = peers.flatMap((peer) => {
        const theirs = this.#medianOf(peer, name);
        return theirs === null ? [] : [[peer, theirs] as const];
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
