/**
 * Replays the seeds of trace-hashes.json and compares their trace hashes. A change that claims
 * to leave behaviour alone must leave all of them equal. After an intended change of behaviour, update them with
 * --write and say so in the commit. Exits 1 when a hash differs or a recorded run fails, 3 on a wrong argument.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { draw, NO_WISHES, type DrawOptions } from './draw.ts';
import { run } from './run.ts';

interface Trace {
  readonly seed: number;
  /** what is not drawn by the seed; see `npm run sim -- --help` */
  readonly wishes: Partial<DrawOptions>;
  readonly verdict: string;
  readonly events: number;
  readonly hash: string;
}

const FILE = new URL('trace-hashes.json', import.meta.url);
const USAGE = 3;

function main(args: readonly string[]): number {
  if (args.includes('--help')) {
    console.log(
      'Usage: node scripts/launch.mjs sim/trace-hashes.ts [--write]\nCompares or rewrites sim/trace-hashes.json.',
    );
    return 0;
  }
  const unknown = args.find((arg) => arg !== '--write');
  if (unknown !== undefined) {
    console.error(`trace-hashes: ${unknown} is not an option; see --help`);
    return USAGE;
  }
  const recorded: readonly Trace[] = JSON.parse(readFileSync(FILE, 'utf8'));
  const replayed = recorded.map(replay);
  if (args.includes('--write')) {
    writeFileSync(FILE, `${JSON.stringify(replayed, null, 2)}\n`);
    const failed = replayed.filter(({ verdict }) => verdict !== 'pass');
    for (const { seed, verdict } of failed) console.error(`seed ${seed} breaks a promise: ${verdict}`);
    console.log(`${replayed.length} traces written`);
    return failed.length === 0 ? 0 : 1;
  }
  const differing = recorded.filter((trace, i) => trace.hash !== replayed[i]?.hash);
  for (const { seed, wishes, hash } of differing)
    console.log(`seed ${seed} ${JSON.stringify(wishes)}: no longer ${hash}`);
  console.log(`${recorded.length - differing.length} of ${recorded.length} traces are equal`);
  return differing.length === 0 ? 0 : 1;
}

function replay({ seed, wishes }: Trace): Trace {
  const { verdict, events, traceHash } = run(draw(seed, { ...NO_WISHES, ...wishes }));
  return { seed, wishes, verdict, events, hash: traceHash };
}

process.exitCode = main(process.argv.slice(2));
