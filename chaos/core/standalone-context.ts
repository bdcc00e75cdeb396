/**
 * Creates a `RunContext` for code that injects faults outside a normal run, such as a benchmark. The context discards
 * progress lines, measurements and evidence, and no checker evaluates the result.
 */
import type { Injector } from './fault-kind.ts';
import { History } from './history/history.ts';
import type { RunContext } from './run-context.ts';
import { Secrets } from './util/secrets.ts';
import { MACHINE_TIME } from './util/time.ts';

/**
 * Creates the context for a cluster.
 *
 * @param cluster A cluster of real nodes. It must also be an `Injector`, the object that creates the faults for a
 *   cluster.
 * @param history Records what happens. The default history has no file (null), so nothing is stored.
 */
export function createStandaloneContext(
  cluster: RunContext['cluster'] & Injector,
  history = new History(null),
): RunContext {
  return {
    cluster,
    faults: cluster,
    history,
    time: MACHINE_TIME,
    random: Math.random,
    // Nothing ever aborts this signal.
    signal: new AbortController().signal,
    secrets: new Secrets(),
    reportProgress: () => undefined,
    recordMeasurement: () => undefined,
    recordProof: () => undefined,
  };
}
