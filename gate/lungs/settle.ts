/**
 * Keeps a fault in force until the nodes have reacted to it, or their limit is over. So a fault can be short on a quiet
 * machine, a busy one gets its time, and a node that never reacts is seen not to. The checkers judge afterwards.
 */
import { tryWaitUntil } from '../best-effort-wait.ts';
import { MAX_SIZE_VALUE_SUFFIX } from '../keys.ts';
import type { Member } from '../member.ts';
import type { GateContext } from '../context.ts';

/** The wait outlasts the limit by this, so that a miss shows in the history. */
const MARGIN_MS = 1_000;

/** Waits until every node reports the mode that it should, and a new write of each has reached all that it can. */
export async function settle(context: GateContext): Promise<void> {
  const { members, reachability, observer, history, facts } = context;
  const wait = (limitMs: number, isDone: () => boolean): Promise<unknown> =>
    tryWaitUntil(context, isDone, limitMs + MARGIN_MS);
  const now = () => reachability.computeSnapshot(history.now());
  const untilReported = async ({ node: { name } }: Member): Promise<void> => {
    const mode = now().findExpectedMode(name);
    if (mode === null) return;
    const isReported = (): boolean => observer.findLatest(name)?.status.sync_mode === mode;
    await wait(
      reachability.computeModeLimitMs(name, mode, history.now()),
      () => isReported() || now().findExpectedMode(name) !== mode,
    );
  };
  const untilCarried = async (member: Member): Promise<void> => {
    const readers = (): readonly string[] => now().listExpectedReaders(member.node.name);
    // One lung must be enough for a value of any size.
    const isCut = readers().some((reader) => now().isCut(member.node.name, reader));
    const label = context.recorder.label() + (isCut ? MAX_SIZE_VALUE_SUFFIX : '');
    // A node that is alone must answer too, so the cut lasts until it has.
    const isAlone = now().findExpectedMode(member.node.name) === 'NONE';
    const mustServe =
      readers().length > 0 || (isAlone && !reachability.mayRefuseWrites(member.node.name, history.now()));
    const fact = mustServe ? await facts.writeOne(member, {}, label) : null;
    if (fact !== null)
      await wait(reachability.recoveryLimitMs, () => readers().every((one) => fact.seenAt.has(one)));
  };
  await Promise.all(members.map((member) => untilReported(member).then(() => untilCarried(member))));
}
