/** What is measured of a cluster, and the rows that it gives. */
import { median, type Row } from '../suite.ts';
import type { Contender } from './contender.ts';

export const METRICS = {
  idlePercent: { name: 'processor time of an idle node', unit: '% of a core' },
  memoryMb: { name: 'memory of an idle node with 1,000 keys', unit: 'MB' },
  oneNodeCold: { name: 'cold: writes through one node, 64 clients', unit: '1/s' },
  spreadCold: { name: 'cold: writes spread over all five, 64 clients', unit: '1/s' },
  oneNode: { name: 'writes through one node, 64 clients', unit: '1/s' },
  oneNodeConverged: { name: '… until all five hold them', unit: '1/s' },
  oneNodeCpuUs: { name: '… processor time of all five, per write', unit: 'µs' },
  spread: { name: 'writes spread over all five, 64 clients', unit: '1/s' },
  spreadConverged: { name: '… until all five hold them', unit: '1/s' },
  spreadCpuUs: { name: '… processor time of all five, per write', unit: 'µs' },
  oneClientP50: { name: 'one client, p50', unit: 'ms' },
  oneClientP99: { name: 'one client, p99', unit: 'ms' },
  readable: { name: 'sent → readable on all five, p50', unit: 'ms' },
  overwrite: { name: 'overwrites of 5,000 keys through one node', unit: '1/s' },
  overwriteCpuUs: { name: '… processor time of all five, per overwrite', unit: 'µs' },
  healthyGap: { name: 'no write acknowledged, without a fault', unit: 'ms' },
  frozenGap: { name: 'no write acknowledged, one node frozen', unit: 'ms' },
  frozenBusyGap: { name: '… with 64 more clients', unit: 'ms' },
  killedGap: { name: 'no write acknowledged, one node killed', unit: 'ms' },
} as const satisfies Readonly<Record<string, Pick<Row, 'name' | 'unit'>>>;

/** The result of one measurement, in the units of `METRICS`. */
export type Sample = Readonly<Partial<Record<keyof typeof METRICS, number>>>;

/** The samples of all contenders and rounds. */
export class Samples {
  readonly #samples = new Map<Contender, readonly Sample[]>();

  add(contender: Contender, sample: Sample): void {
    this.#samples.set(contender, [...(this.#samples.get(contender) ?? []), sample]);
  }

  /** The medians of all that was measured of `ours`, beside those of `other`. */
  rows(ours: Contender, other: Contender | null): readonly Row[] {
    return (Object.keys(METRICS) as (keyof typeof METRICS)[]).flatMap((key): readonly Row[] => {
      const value = this.#medianOf(ours, key);
      if (value === null) return [];
      const theirs = other && this.#medianOf(other, key);
      return [
        rowOf(
          METRICS[key],
          value,
          other === null || theirs === null ? null : { name: other.name, value: theirs },
        ),
      ];
    });
  }

  /** @returns null if it was not measured */
  #medianOf(contender: Contender, key: keyof typeof METRICS): number | null {
    const values = (this.#samples.get(contender) ?? []).flatMap((sample) => sample[key] ?? []);
    return values.length === 0 ? null : median(values);
  }
}

/** @param other the same measure of another system, if there is one */
export function rowOf(
  metric: Pick<Row, 'name' | 'unit'>,
  value: number,
  other: { readonly name: string; readonly value: number } | null,
): Row {
  return { ...metric, value, ...(other && { reference: { ...other, ratio: value / other.value } }) };
}
