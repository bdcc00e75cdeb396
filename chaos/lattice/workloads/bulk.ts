/**
 * Many unique facts in batches, each batch accepted as a whole or not at all. This makes a large state in little time.
 */
import { looping } from './workload.ts';
import type { Workload, WorkloadModules } from './workload.ts';

interface BulkOptions {
  /** between two batches to one node */
  readonly everyMs: number;
  /** entries of a batch */
  readonly size: number;
}

export function bulk({ members, recorder, time }: WorkloadModules, { everyMs, size }: BulkOptions): Workload {
  let batches = 0;
  return looping(time, (loops) =>
    loops.everyMember(members, everyMs, (member) => {
      batches += 1;
      const batch = String(batches).padStart(8, '0');
      const entries = Array.from(
        { length: size },
        (_, i) => [`bulk/${member.node.name}/${batch}/${i}`, `${batch}.${i}`] as const,
      );
      return recorder.batch(member, entries);
    }),
  );
}
