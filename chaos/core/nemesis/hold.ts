/**
 * A fault that stays in force until the caller ends it, for a person in the control room or a later step of a tour. As
 * always, the fault is proven before it is lifted and checked to be gone.
 */
import type { Evidence, EvidenceOptions, Fault, Injected } from '../fault.ts';
import { injectAndHeal } from './inject.ts';

export interface Held {
  readonly injected: Injected;
  /** Lifts the fault and checks that it is gone. May be called again when it threw. */
  readonly end: () => Promise<Ended>;
}

interface Ended {
  /** ms since the epoch */
  readonly liftedAt: number;
  /** that the fault is gone */
  readonly evidence: Evidence;
}

/**
 * Resolves when the fault is in force. Throws FaultError.
 *
 * @param proven gets the evidence that was gathered just before the fault is lifted
 */
export async function hold(
  fault: Fault,
  proven: (evidence: Evidence) => void,
  options: EvidenceOptions = {},
): Promise<Held> {
  const began = Promise.withResolvers<Injected>();
  const ending = Promise.withResolvers<void>();
  const gone = injectAndHeal(
    fault,
    {
      inForce: (injected) => {
        began.resolve(injected);
        return ending.promise;
      },
      proven,
      lifted: () => undefined,
    },
    options,
  );
  gone.catch(began.reject);
  return {
    injected: await began.promise,
    end: async () => {
      ending.resolve();
      const evidence = await gone.catch(() => fault.heal(options));
      return { liftedAt: await fault.lift(), evidence };
    },
  };
}
