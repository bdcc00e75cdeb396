/** Records the writes that the proxies observe in the history, where the checker of ./repeated-writes.ts reads them. */
import type { ObservedWrites } from '../core/link.ts';
import type { RunContext } from '../core/run-context.ts';
import type { TargetWorkload, WorkloadClients } from '../core/workload.ts';
import { REPEATED_WRITES_CHECKS } from './claims.ts';
import type { TargetCluster } from './cluster.ts';
import { REPEATED_WRITES_CLAIM, WRITE_EVENT } from './repeated-writes.ts';

/** A run records at most this many writes. Ignoring the later ones can hide a duplicate, but cannot invent one. */
const MAX_RECORDED_WRITES = 50_000;
const MAX_NAME_CHARS = 500;

export const repeatedWritesWorkload: TargetWorkload = {
  ...REPEATED_WRITES_CHECKS,
  open: (context, { claims }) => (REPEATED_WRITES_CLAIM in claims ? recordWrites(context) : null),
};

function recordWrites({ cluster, history, secrets }: RunContext): WorkloadClients {
  const idsByFingerprint = new Map<string, number>();
  let writeCount = 0;
  const toSafeName = (name: string): string => secrets.redact(name).slice(0, MAX_NAME_CHARS);

  const record = (node: string, { writes, isResponseLost }: ObservedWrites): void => {
    for (const { effect, name, collection, fingerprint } of writes) {
      writeCount += 1;
      if (writeCount > MAX_RECORDED_WRITES) return;

      const contentId = idsByFingerprint.get(fingerprint) ?? idsByFingerprint.size;
      idsByFingerprint.set(fingerprint, contentId);
      const write = {
        effect,
        name: toSafeName(name),
        collection: toSafeName(collection),
        contentId,
        isResponseLost,
      };
      history.add(WRITE_EVENT.createOp(write, node));
    }
  };

  const { writeListeners } = cluster as TargetCluster;
  writeListeners.add(record);
  const stop = async (): Promise<void> => {
    writeListeners.delete(record);
  };
  return { stop, close: stop };
}
