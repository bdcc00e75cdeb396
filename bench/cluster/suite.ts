/**
 * What a replicated write costs: five nodes of ours beside five members of etcd, on this machine and by turns.
 * README.md says how it measures, and what an acknowledged write means for each.
 */
import { whole } from '../../chaos/core/util/whole-number.ts';
import { buildNode } from '../build.ts';
import type { Build } from '../nodes.ts';
import { onlyOption, type Context, type Row, type Suite } from '../suite.ts';
import { startAethel } from './aethel.ts';
import { etcdVersion, startEtcd } from './etcd.ts';
import { light } from './light.ts';
import { idle, oneClient, oneNode, outage, overwrite, readable, spread } from './measures.ts';
import { Samples } from './metrics.ts';
import { warmUp } from './warm-up.ts';

/** Measured by turns, round after round. */
const IN_ROUNDS = { 'one-node': oneNode, spread, 'one-client': oneClient, readable } as const;
const MEASURES = ['light', 'idle', ...Object.keys(IN_ROUNDS), 'overwrite', 'outage'];
/** These also run with `w=majority`, to match etcd's guarantee. The others do not depend on `w`. */
const WITH_MAJORITY: readonly string[] = ['one-node', 'spread', 'one-client'];

interface Options {
  readonly rounds: number;
  readonly only: readonly string[];
}

export const cluster: Suite<Options> = {
  name: 'cluster',
  description: 'what a replicated write costs: five nodes beside five members of etcd',
  options: [
    whole('--rounds <n>', 'turns of each cluster; the median counts', 1, 100).default(2),
    onlyOption(MEASURES),
  ],
  run,
};

async function run(options: Options, context: Context): Promise<readonly Row[]> {
  const version = etcdVersion();
  console.log(version ?? 'etcd is not installed and is left out');
  context.progress('building the node');
  const build = await buildNode(context.sandbox);
  const hasEtcd = version !== null;
  // The light load comes first, while no other cluster runs.
  const lightRows = options.only.includes('light') ? await light(build, hasEtcd, context) : [];
  if (options.only.every((name) => name === 'light')) return lightRows;
  return [...(await sideBySide(build, hasEtcd, options, context)), ...lightRows];
}

async function sideBySide(
  build: Build,
  hasEtcd: boolean,
  { rounds, only }: Options,
  { sandbox, progress }: Context,
): Promise<readonly Row[]> {
  progress('starting the clusters');
  const [ours, majority] = await startAethel(build, sandbox);
  const etcd = hasEtcd ? await startEtcd(sandbox) : null;
  const contenders = etcd === null ? [ours] : [ours, etcd];
  const samples = new Samples();
  try {
    if (only.includes('idle')) {
      progress('idle');
      const measured = await idle(contenders);
      contenders.forEach((contender, i) => samples.add(contender, measured[i] ?? {}));
    }
    const inRounds = Object.entries(IN_ROUNDS).filter(([name]) => only.includes(name));
    if (inRounds.length > 0 || only.includes('overwrite')) {
      // Ours come last, so that they do not cool down while etcd runs.
      for (const contender of contenders.toReversed())
        samples.add(contender, await warmUp(contender, progress));
    }
    for (let round = 1; round <= rounds; round += 1) {
      for (const [name, measure] of inRounds) {
        progress(`${name}, round ${round} of ${rounds}`);
        for (const contender of WITH_MAJORITY.includes(name) ? [...contenders, majority] : contenders)
          samples.add(contender, await measure(contender));
      }
    }
    // The outage comes last, because it kills a server.
    for (const [name, measure] of Object.entries({ overwrite, outage })) {
      if (!only.includes(name)) continue;
      progress(name);
      for (const contender of contenders) samples.add(contender, await measure(contender));
    }
    const majorityRows = samples
      .rows(majority, etcd)
      .map((row) => ({ ...row, name: `${row.name}, w=majority` }));
    return [...samples.rows(ours, etcd), ...majorityRows];
  } finally {
    for (const contender of [...contenders, majority]) contender.close();
  }
}
