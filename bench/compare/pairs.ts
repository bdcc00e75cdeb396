/**
 * Paired measurements. The speed of a shared machine drifts within minutes. So each ratio comes from two turns that
 * follow each other, and the median of these ratios counts.
 */
import { formatNumber } from '../report.ts';
import { median, type Row } from '../suite.ts';

type Side = 'new' | 'old';
export type Pair<T> = Readonly<Record<Side, T>>;

/** The rows of a comparison, by the keys that their values have in a sample. */
export type Compared = Readonly<Record<string, Pick<Row, 'name' | 'unit' | 'threshold'>>>;
type Sample = Readonly<Record<string, number>>;

/** Gives each side one turn. The sides alternate in going first, so that a steady drift favours neither. */
export async function byTurns<T>(pair: number, turn: (side: Side) => Promise<T>): Promise<Pair<T>> {
  return pair % 2 === 0
    ? { old: await turn('old'), new: await turn('new') }
    : { new: await turn('new'), old: await turn('old') };
}

/** One row for each key that was measured: the median of each side, and the median of the pairs' ratios. */
export function rowsOf(compared: Compared, pairs: readonly Pair<Sample>[]): readonly Row[] {
  return Object.entries(compared).flatMap(([key, row]) => {
    if (!pairs.some((pair) => key in pair.new)) return [];
    const values = pairs.map((pair) => ({ new: pair.new[key] ?? NaN, old: pair.old[key] ?? NaN }));
    const ratios = values.map((value) => value.new / value.old);
    const reference = {
      name: 'old',
      value: median(values.map((value) => value.old)),
      ratio: ratios.some(Number.isNaN) ? NaN : median(ratios),
    };
    return [{ ...row, value: median(values.map((value) => value.new)), reference }];
  });
}

/** One line with the values that have a threshold. */
export function describePair(compared: Compared, pair: Pair<Sample>): string {
  return Object.entries(compared)
    .filter(([key, { threshold }]) => threshold !== undefined && key in pair.new)
    .map(([key]) => `${key} ${formatNumber(pair.new[key] ?? NaN)} / ${formatNumber(pair.old[key] ?? NaN)}`)
    .join('; ');
}
