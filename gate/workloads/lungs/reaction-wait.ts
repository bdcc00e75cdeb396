/**
 * Waits until the nodes have reacted to the active faults, or until their time limit has passed. The caller keeps the
 * faults active during this wait. A fault can therefore be short on an idle machine and longer on a busy machine, and
 * the history clearly shows a node that never reacts. The wait itself never fails, because the checkers evaluate the
 * history afterwards.
 *
 * A lung is one of a node's two transports, P2P (libp2p) or HTTP. A node's mode names the lung that carries its data,
 * or is NONE if the node reaches no other node.
 */
import { tryWaitUntil } from '../../run/best-effort-wait.ts';
import { MAX_SIZE_VALUE_SUFFIX } from '../../model/keys.ts';
import type { Member } from '../../run/member.ts';
import type { GateContext } from '../../run/context.ts';
import type { ConnectivitySnapshot } from '../../run/reachability.ts';

/** Each wait lasts this much longer than the checkers' limit, so that the history proves that the limit was missed. */
const LIMIT_MARGIN_MS = 1_000;

/** On five nodes, this is the lab's own write to each node, and two more from each node's client. */
const MIN_FACTS_DURING_FAULT = 15;
/** Slow clients prolong a fault only until it has lasted this long. */
const MAX_PROLONGED_FAULT_MS = 3_000;

/** Waits until every node reports its expected mode, and a new write of that node has reached every reachable node. */
export async function waitForNodesToReact(context: GateContext): Promise<void> {
  const waits = context.members.map((member) =>
    waitForExpectedMode(context, member).then(() => writeAndWaitForDelivery(context, member)),
  );
  await Promise.all(waits);
}

/**
 * Waits until the nodes have acknowledged enough writes under a fault. The clients slow down on a busy machine, so a
 * short fault could otherwise end before they have tested it.
 *
 * @param completeAt When the whole fault was in effect.
 */
export async function waitForWritesDuringFault(context: GateContext, completeAt: number): Promise<void> {
  const { facts, history } = context;
  const hasEnoughWrites = (): boolean =>
    facts.facts.filter(({ invokedAt }) => invokedAt > completeAt).length >= MIN_FACTS_DURING_FAULT;

  const remainingMs = completeAt + MAX_PROLONGED_FAULT_MS - history.now();
  if (remainingMs > 0) await tryWaitUntil(context, hasEnoughWrites, remainingMs);
}

async function waitForExpectedMode(context: GateContext, member: Member): Promise<void> {
  const { reachability, observer, history } = context;
  const nodeName = member.node.name;
  const findExpectedMode = () => computeCurrentConnectivity(context).findExpectedMode(nodeName);

  const expectedMode = findExpectedMode();
  // Null means that the active faults make the mode unpredictable.
  if (expectedMode === null) return;

  const isReported = (): boolean => observer.findLatest(nodeName)?.status.sync_mode === expectedMode;
  // Another fault may begin or end during the wait, after which the node need not report this mode.
  const hasExpectationChanged = (): boolean => findExpectedMode() !== expectedMode;

  const limitMs = reachability.computeModeLimitMs(nodeName, expectedMode, history.now());
  await tryWaitUntil(context, () => isReported() || hasExpectationChanged(), limitMs + LIMIT_MARGIN_MS);
}

/** Writes a new key to the member, and waits until the key is readable on every node that the member can reach. */
async function writeAndWaitForDelivery(context: GateContext, member: Member): Promise<void> {
  const { reachability, history } = context;
  const nodeName = member.node.name;
  const connectivity = computeCurrentConnectivity(context);
  const readers = connectivity.listExpectedReaders(nodeName);

  // A cut blocks one lung between two nodes. A write across a cut uses the largest possible value, to prove that the
  // remaining path carries any size. The value is generated from the label, whose suffix selects that size.
  const crossesCut = readers.some((reader) => connectivity.isCut(nodeName, reader));
  const label = context.recorder.createLabel() + (crossesCut ? MAX_SIZE_VALUE_SUFFIX : '');

  // Without readers, the write is normally skipped. But a node that reaches no other node must still accept writes, so
  // it gets the write anyway.
  const reachesNoNode = connectivity.findExpectedMode(nodeName) === 'NONE';
  const mustAcceptWriteAlone = reachesNoNode && !reachability.mayRefuseWrites(nodeName, history.now());
  if (readers.length === 0 && !mustAcceptWriteAlone) return;

  // A fact is a write to a key that is written only once. The result is null if the write was not acknowledged.
  const write = await context.facts.writeFact(member, label);
  if (write === null) return;

  const isDelivered = (): boolean => {
    const currentReaders = computeCurrentConnectivity(context).listExpectedReaders(nodeName);
    return currentReaders.every((reader) => write.seenAt.has(reader));
  };
  await tryWaitUntil(context, isDelivered, reachability.recoveryLimitMs + LIMIT_MARGIN_MS);
}

function computeCurrentConnectivity({ reachability, history }: GateContext): ConnectivitySnapshot {
  return reachability.computeSnapshot(history.now());
}
