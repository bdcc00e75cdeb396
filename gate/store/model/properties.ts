/** The properties that the model judges, and what must have happened in a run for each of them to pass. */
import type { PromiseId } from '../../promises.ts';

export const PROPERTIES = {
  'no-lost-writes': { claim: 'no acknowledged write is lost', promises: ['P1'], needs: ['write'] },
  'write-acks': {
    claim: 'a write with w= is acknowledged only when that many members have it',
    promises: ['P1'],
    needs: ['majority', 'all'],
  },
  deletes: { claim: 'a deleted value stays deleted', promises: ['P1'], needs: ['delete'] },
  'conflicts-surfaced': {
    claim: 'concurrent writes to a key are both kept, with the same winner everywhere, and reported',
    promises: ['P5'],
    needs: ['conflict'],
  },
  'no-invented-values': {
    claim: 'nodes show only what clients have written',
    promises: [],
    needs: ['write'],
  },
  'monotonic-reads': {
    claim: 'no node shows an older value after a newer one',
    promises: [],
    needs: ['overwrite'],
  },
  expiry: {
    claim: 'a value expires after its time-to-live, and not before',
    promises: [],
    needs: ['expired', 'unexpired'],
  },
  conditions: {
    claim: 'a node accepts a conditional write exactly if its condition holds there',
    promises: [],
    needs: ['swap', 'refused-swap'],
  },
  batches: {
    claim: 'a node writes all of a batch or nothing',
    promises: [],
    needs: ['batch', 'refused-batch'],
  },
  listing: {
    claim: 'a listing has the keys of its range in order, as reads show them',
    promises: [],
    needs: ['pages'],
  },
  watch: { claim: 'a watch has every change of its node', promises: [], needs: ['event', 'resumed'] },
} as const satisfies Record<
  string,
  { claim: string; promises: readonly PromiseId[]; needs: readonly Situation[] }
>;

export type Property = keyof typeof PROPERTIES;
export type Situation = keyof typeof SITUATIONS;

export const SITUATIONS = {
  write: 'a write that must survive',
  delete: 'a delete that must survive',
  majority: 'a write with w=majority',
  all: 'a write with w=all',
  conflict: 'a provably concurrent write',
  overwrite: 'a read after an overwrite',
  expired: 'a value that has expired',
  unexpired: 'a value before its expiry',
  swap: 'an accepted swap',
  'refused-swap': 'a refused condition',
  batch: 'a read of a batch',
  'refused-batch': 'a refused batch',
  pages: 'a listing of several pages',
  event: 'a write that a watch must have',
  resumed: 'a resumed watch',
} as const;
