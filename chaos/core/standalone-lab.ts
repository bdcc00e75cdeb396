/** A lab for a caller of the nemesis outside a run, such as a benchmark. It gives no verdict. */
import type { Injector } from './fault-kind.ts';
import { History } from './history/history.ts';
import type { RunContext } from './lab.ts';
import { Secrets } from './util/secrets.ts';
import { MACHINE_TIME } from './util/time.ts';

/** @param cluster of real nodes, with its faults. @param history default: one that keeps nothing */
export function standaloneLab(
  cluster: RunContext['cluster'] & Injector,
  history = new History(null),
): RunContext {
  return {
    cluster,
    faults: cluster,
    history,
    time: MACHINE_TIME,
    random: Math.random,
    signal: new AbortController().signal,
    secrets: new Secrets(),
    progress: () => undefined,
    recordMeasurement: () => undefined,
    recordProof: () => undefined,
  };
}
