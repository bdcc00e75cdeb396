/** `npm run sim -- scale`: what a lattice costs at 30 to 10,000 nodes, measured in virtual time. */
import { parseArgs } from 'node:util';
import type { Part, ReportProgress } from './scale-part.ts';
import { rings } from './scale-rings.ts';
import { churn, partition, views } from './scale-views.ts';
import { subcommand, wholeNumber } from './subcommand.ts';

const HELP = `Usage: npm run sim -- scale [options]

Measures large lattices in virtual time. Each part takes minutes, and the partition of 1,000 far longer.

  views       30 to 1,000 nodes with bounded views: links, idle traffic, a write, w=majority, a death
  rings       30 to 10,000 nodes: the links that bounded views choose, and what a commit stores
  churn       100 nodes for an hour; every minute one leaves or dies, and a new one joins
  partition   1,000 nodes are cut into three, and heal

  --only A,B   these parts only
  --most N     sizes up to N only (default 10000)
  --help

Exit: 0 done, 2 a write was lost or the roots differed, 3 bad arguments.`;

/** Each part measures lattices of at most so many nodes. */
const PARTS: Readonly<Record<string, (most: number, tell: ReportProgress) => Part>> = {
  views,
  rings,
  churn,
  partition,
};

const LOST = 2;

interface Options {
  readonly only: readonly string[];
  readonly most: number;
  readonly help: boolean;
}

/** @returns the exit code */
export function scale(args: readonly string[]): number {
  return subcommand({ name: 'scale', help: HELP, parse: () => parse(args), run });
}

function parse(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', default: Object.keys(PARTS).join() },
      most: { type: 'string', default: '10000' },
      help: { type: 'boolean', default: false },
    },
  });
  const only = values.only.split(',');
  if (only.some((name) => !Object.hasOwn(PARTS, name)))
    throw new RangeError(`--only takes ${Object.keys(PARTS).join(', ')}`);
  return { only, most: wholeNumber('--most', values.most, 30, 10_000), help: values.help };
}

function run({ only, most }: Options): number {
  let isSound = true;
  for (const [name, measure] of Object.entries(PARTS)) {
    if (!only.includes(name)) continue;
    const { text, failures } = measure(most, (progress) => console.error(`… ${name}: ${progress}`));
    console.log(`${text}\n`);
    for (const failure of failures) console.error(failure);
    isSound &&= failures.length === 0;
  }
  return isSound ? 0 : LOST;
}
