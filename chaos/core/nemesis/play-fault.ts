/** One fault in a run: injects and heals it, and records each phase in the history, with both proofs. */
import { FAULT_LABELS } from '../../faults/labels.ts';
import { struckBy } from '../../faults/registry.ts';
import type { FaultSpec } from '../../faults/registry.ts';
import type { LineOf } from '../history/line.ts';
import { evidenceOf, FaultError, liftQuietly } from '../fault.ts';
import { blaming } from './blamed.ts';
import type { Driver, Hold } from '../driver.ts';
import type { Lab } from '../lab.ts';
import { injectAndHeal } from './inject.ts';
import type { FaultHooks } from './inject.ts';

export interface PlayedFault {
  readonly id: number;
  readonly spec: FaultSpec;
  readonly holdMs: number;
  /** see `Injection` */
  readonly isAlone: () => boolean;
  readonly probesWhenGone: () => boolean;
  /** decides how long the fault stays in force */
  readonly holdFrom: (begunAt: number) => Hold;
  readonly look?: FaultHooks['look'];
  /** The check that the fault is gone waits until this resolves. */
  readonly healed: (at: number) => Promise<void>;
}

/** Resolves when the fault is checked to be gone. A fault that fails is recorded as unproven. */
export async function playFault(lab: Lab, driver: Driver, played: PlayedFault): Promise<void> {
  const { cluster, history } = lab;
  const { id, spec, isAlone, probesWhenGone } = played;
  const nodes = struckBy(
    spec,
    cluster.nodes.map(({ name }) => name),
  );
  const mark = (phase: LineOf<'fault'>['phase'], at = history.now()): number =>
    history.add({ type: 'fault', id, phase, spec, nodes }, at);
  const fault = blaming(cluster.fault(spec));
  const named = `fault ${id}, ${FAULT_LABELS[fault.name] ?? fault.name}`;
  lab.progress(`#${id} ${fault.name}: ${fault.means}`);
  const watch = await driver.watch({ id, spec, nodes, holdMs: played.holdMs, isAlone });
  let hold: Hold | null = null;
  lab.signal.throwIfAborted();
  // An injection that fails may have affected nodes from its start.
  const injectingAt = history.now();
  let liftingAt = injectingAt;
  const gone = await injectAndHeal(
    fault,
    {
      look: played.look,
      inForce: async (injected) => {
        const begunAt = mark('begun', history.timeOf(injected.beganAt));
        const completeAt = mark('complete', history.timeOf(injected.completeAt));
        hold = played.holdFrom(begunAt);
        await watch.inForce({ begunAt, completeAt, hold });
      },
      proven: async (evidence) => {
        if (!evidence.ok) mark('unproven');
        lab.proof(`${named}: in effect`, evidence);
        await hold?.();
        liftingAt = mark('lifting');
      },
      lifted: async (epochMs) => {
        const at = mark('lifted', history.timeOf(epochMs));
        lab.progress(`#${id} ${fault.name} healed`);
        await watch.healed?.(at);
        // A restarted node runs again long before its step ends.
        await played.healed(Math.max(at, liftingAt));
      },
      failed: async (error) => {
        if (error instanceof FaultError) {
          // Play on: a violation that the other steps find still counts, though this run cannot pass any more.
          if (hold === null) mark('begun', injectingAt);
          mark('unproven');
          const evidence = evidenceOf([{ claim: error.message, holds: false }], { count: 0, bytes: 0 });
          lab.proof(`${named}: in effect`, evidence);
        }
        await liftQuietly(fault);
        if (!(error instanceof FaultError)) throw error;
        await played.healed(mark('lifted'));
      },
    },
    { probes: isAlone, probesWhenGone },
  );
  mark('gone');
  lab.proof(`${named}: gone`, gone);
}
