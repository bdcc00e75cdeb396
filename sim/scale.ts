/** `npm run sim -- scale`: what a lattice costs at 30 to 10,000 nodes, measured in virtual time. */
import type { SimVerdict } from './run.ts';
import type { Part, ReportProgress } from './scale-part.ts';
import { rings } from './scale-rings.ts';
import { churn, partition, views } from './scale-views.ts';

/** Each part measures lattices of at most so many nodes. */
const PARTS: Readonly<Record<string, (most: number, tell: ReportProgress) => Part>> = {
  views,
  rings,
  churn,
  partition,
};

export const PART_NAMES = Object.keys(PARTS);

/** Prints a table for each part in `only`. It fails if a write was lost, or the roots differed. */
export function scale({
  only,
  most,
}: {
  readonly only: readonly string[];
  readonly most: number;
}): SimVerdict {
  let isSound = true;
  for (const [name, measure] of Object.entries(PARTS)) {
    if (!only.includes(name)) continue;
    const { text, failures } = measure(most, (progress) => console.error(`… ${name}: ${progress}`));
    console.log(`${text}\n`);
    for (const failure of failures) console.error(failure);
    isSound &&= failures.length === 0;
  }
  return isSound ? 'pass' : 'safety';
}
