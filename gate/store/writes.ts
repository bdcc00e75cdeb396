/** The writes of single keys that a call of the store makes. */
import type { Call } from 'aethel-chaos/plugin';
import { STORE } from './calls.ts';
import type { Acks } from './calls.ts';

/** One key of a put, a delete or a batch. */
export interface Write extends Pick<Call, 'node' | 'invokedAt' | 'outcome'> {
  readonly key: string;
  /** its label, which no other write has; null: a delete */
  readonly value: string | null;
  /** Infinity: it may take effect at any later time */
  readonly endedAt: number;
  /** the two values of its call; the same for all writes of a batch */
  readonly call: {
    readonly isBatch: boolean;
    readonly caller?: string | undefined;
    readonly prefix?: string | undefined;
    readonly ttlMs?: number | undefined;
    readonly w?: Acks | undefined;
    readonly expects?: string | null | undefined;
    readonly acks?: number | undefined;
    readonly status?: number | undefined;
    /** an earlier try may have written too */
    readonly retried?: true | undefined;
  };
}

/** @returns one, all of a batch, or none for other calls */
export function writesOf(made: Call | null): readonly Write[] {
  if (!STORE.write.is(made) && !STORE.batch.is(made)) return [];
  const { node, input, output, outcome, invokedAt } = made;
  const endedAt = outcome === 'info' ? Infinity : made.endedAt;
  const call = { ...input, ...output, isBatch: 'entries' in input };
  const entries = 'entries' in input ? input.entries : [[input.key, input.value] as const];
  return entries.map(([key, value]) => ({ key, value, node, invokedAt, endedAt, outcome, call }));
}
