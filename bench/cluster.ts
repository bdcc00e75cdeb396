/**
 * What a replicated write costs: five nodes of ours beside five members of etcd, all
 * on this machine, in turns. README.md says how it measures and what an acknowledged write means for each.
 */
import { spawnSync } from 'node:child_process';
import { listenForInterrupts } from '../chaos/kernel/interrupt.ts';
import { UsageError } from '../sim/usage-error.ts';
import { startAethel } from './cluster/aethel.ts';
import type { Contender } from './cluster/contender.ts';
import { startEtcd } from './cluster/etcd.ts';
import { Results } from './cluster/figures.ts';
import { Ground } from './cluster/ground.ts';
import { alone, gap, idle, one, overwrite, readable, spread, warmUp } from './cluster/measures.ts';
import { InterruptedError, type Row, type RunOptions, type Suite } from './suite.ts';

/** Measured in turns, round after round, by the names that `--only` takes. */
const IN_ROUNDS = { one, spread, alone, readable } as const;
const PARTS: readonly string[] = ['idle', ...Object.keys(IN_ROUNDS), 'overwrite', 'gap'];
const ALL = 'all';
const WITH_MAJORITY = ', w=majority';
/** These parts also run with `w=majority`, to match etcd's guarantee. The others do not depend on `w`. */
const MAJORITY_PARTS: readonly string[] = ['one', 'spread', 'alone'];

export const cluster: Suite = {
  name: 'cluster',
  describe: 'what a replicated write costs: five nodes beside etcd',
  packages: [],
  size: { what: 'rounds', usual: 2 },
  options: { only: { value: ALL, describe: `one part of it: ${PARTS.join(', ')}` } },
  bars: [],
  run,
};

async function run({ n, say, note, options }: RunOptions): Promise<readonly Row[]> {
  const only = options['only'] ?? ALL;
  if (![ALL, ...PARTS].includes(only))
    throw new UsageError(`--only is one of ${PARTS.join(', ')}, not ${JSON.stringify(only)}`);
  const parts = PARTS.filter((part) => only === ALL || only === part);
  const { signal, exitCode } = listenForInterrupts();
  try {
    return await compare({ parts, rounds: n, say, note, signal });
  } catch (error) {
    if (signal.aborted) throw new InterruptedError(exitCode());
    throw error;
  }
}

interface Comparison extends Pick<RunOptions, 'say' | 'note'> {
  readonly parts: readonly string[];
  readonly rounds: number;
  readonly signal: AbortSignal;
}

async function compare({ parts, rounds, say, note, signal }: Comparison): Promise<readonly Row[]> {
  const ground = new Ground(signal);
  const results = new Results();
  const contenders: Contender[] = [];
  try {
    say('starting five of each');
    const [ours, majority] = await startAethel(ground);
    contenders.push(ours);
    const version = versionOf('etcd');
    note(version ?? 'etcd is not installed and is left out');
    if (version !== null) contenders.push(await startEtcd(ground));
    const peers = contenders.slice(1).map(({ name }) => name);
    for (const { name, about } of [ours, majority, ...contenders.slice(1)]) note(`${name}: ${about}`);

    if (parts.includes('idle')) {
      say('idle');
      const figures = await idle(contenders);
      contenders.forEach(({ name }, i) => results.add(name, figures[i] ?? {}));
    }
    const inRounds = Object.entries(IN_ROUNDS).filter(([part]) => parts.includes(part));
    if (inRounds.length > 0) {
      say('warming up');
      for (const contender of contenders) await warmUp(contender);
    }
    for (let round = 1; round <= rounds && inRounds.length > 0; round += 1) {
      say(`round ${round} of ${rounds}`);
      for (const [part, measure] of inRounds) {
        for (const contender of MAJORITY_PARTS.includes(part) ? [...contenders, majority] : contenders) {
          results.add(contender.name, await measure(contender));
        }
      }
    }
    if (parts.includes('overwrite')) {
      say('overwrites');
      for (const contender of contenders) results.add(contender.name, await overwrite(contender));
    }
    if (parts.includes('gap')) {
      for (const contender of contenders) {
        say(`${contender.name}: a node is frozen, then one is killed`);
        results.add(contender.name, await gap(contender));
      }
    }
    return [...results.rows(ours.name, '', peers), ...results.rows(majority.name, WITH_MAJORITY, peers)];
  } finally {
    for (const contender of contenders) contender.close();
    await ground.close();
  }
}

/** The first line of what `--version` says; null where the program is not installed. */
function versionOf(program: string): string | null {
  const { stdout, error } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return error === undefined ? (stdout.split('\n')[0] ?? program) : null;
}
