/** The properties that the model judges, and what must have happened in a run for each of them to pass. */
import type { PromiseId } from '../../kernel/promises.ts';

export const PROPERTIES = {
  'lost-writes': { promises: ['P1'], needs: ['write'] },
  'write-acks': { promises: ['P1'], needs: ['majority', 'all'] },
  deletes: { promises: ['P1'], needs: ['delete'] },
  'conflicts-surfaced': { promises: ['P5'], needs: ['conflict'] },
  'no-invented-values': { promises: [], needs: ['write'] },
  'bad-input': { promises: ['P7'], needs: ['bad-input'] },
  'monotonic-reads': { promises: [], needs: ['overwrite'] },
  expiry: { promises: [], needs: ['expired', 'unexpired'] },
  conditions: { promises: [], needs: ['swap', 'refused-swap'] },
  batches: { promises: [], needs: ['batch', 'refused-batch'] },
  listing: { promises: [], needs: ['pages'] },
  watch: { promises: [], needs: ['event'] },
} as const satisfies Record<string, { promises: readonly PromiseId[]; needs: readonly string[] }>;

export type Property = keyof typeof PROPERTIES;
export type Trial = (typeof PROPERTIES)[Property]['needs'][number];
