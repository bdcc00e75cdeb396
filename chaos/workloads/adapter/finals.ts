/** Judges what the nodes show in the end, when all faults are gone and the clients have stopped. */
import { createFinding, requireCoverage } from '../../core/checker.ts';
import type { Finding } from '../../core/checker.ts';
import { isOnRegister, isWrite } from './adapter-lines.ts';
import type { Operation, Readback } from './adapter-lines.ts';
import type { Observed } from './observed.ts';

/** Fewer acknowledged writes prove little. */
const WRITES_MIN = 10;

/**
 * A write is lost if every node answers for its key, and none shows it. A register may show a later write instead.
 * A refused write must not be there.
 */
export function noLostWrites(observed: Observed): Finding {
  const { fates, nodes } = fatesOf(observed, ['ok']);
  const registers = unkeptRegisters(observed.operations, observed.finals);
  const lost = [
    ...fates
      .filter(({ missingOn }) => nodes > 0 && missingOn.length === nodes)
      .map(({ write: { f, key, node, endedAt } }) => ({
        what:
          f === 'add'
            ? `${node} acknowledged ${key}, but no node has it`
            : `${node} acknowledged an update of ${key}, but no node has the new value`,
        at: endedAt,
        node,
      })),
    ...registers
      .filter(({ isLost }) => isLost)
      .map(({ write: { key, value, node, endedAt } }) => ({
        what: `${node} acknowledged ${value ?? ''} for ${key}, but no node has it or a value that may be newer`,
        at: endedAt,
        node,
      })),
  ];
  const kept = fatesOf(observed, ['fail'])
    .fates.filter(({ shownOn }) => shownOn > 0)
    .map(({ write: { key, node, endedAt: at } }) => ({
      what: `${node} refused to write ${key}, but the value is there`,
      at,
      node,
    }));
  const unseen = fates.filter(({ shownOn }) => shownOn === 0).length + registers.length;
  const healedAt = observed.healedAt ?? Infinity;
  const count = fates.length;
  return requireCoverage(
    createFinding([...lost, ...kept], `${count} acknowledged keys, read from ${nodes} nodes`, {
      acknowledged: count,
      lost: lost.length,
    }),
    [unseen === 0, `${unseen} keys could not be read in the end`],
    [count >= WRITES_MIN, `only ${count} acknowledged keys were read in the end`],
    [
      fates.some(({ write }) => write.f === 'update' && write.endedAt < healedAt),
      'no update was acknowledged before the last fault ended',
    ],
  );
}

/**
 * The registers with an acknowledged write for which no node shows a value that may be the last one.
 *
 * A value cannot be the last if nobody wrote it, or if its own client went on to write another, and both were
 * acknowledged. Writes on different nodes are not compared: a store without consensus may keep either.
 *
 * @returns the last acknowledged write of each. `isLost` is false if some node gave no answer
 */
export function unkeptRegisters(
  operations: readonly Operation[],
  finals: readonly Readback[],
): readonly { readonly write: Operation; readonly isLost: boolean }[] {
  const byKey = Map.groupBy(operations.filter(isOnRegister).filter(isWrite), ({ key }) => key);
  return [...byKey].flatMap(([key, writes]) => {
    const acknowledged = writes.filter(({ outcome }) => outcome === 'ok');
    const isReplaced = ({ outcome, node, endedAt }: Operation): boolean =>
      outcome === 'ok' && acknowledged.some((later) => later.node === node && later.invokedAt > endedAt);
    const values = finals.map(({ registers }) => registers?.[key]);
    const write = acknowledged.at(-1);
    if (write === undefined || writes.some((one) => values.includes(one.value) && !isReplaced(one)))
      return [];
    return { write, isLost: values.length > 0 && !values.includes(undefined) };
  });
}

/** All nodes show the same value for each key, right or wrong, including the keys of unanswered writes. */
export function convergence(observed: Observed): Finding {
  const { fates, nodes } = fatesOf(observed, ['ok', 'info']);
  const count = fates.filter(({ write }) => write.outcome === 'ok').length;
  const finals = observed.finals;
  const apart = fates.flatMap(({ write: { key, endedAt: at }, shownOn, missingOn }) => {
    const wrongOn = (name: string): string | undefined =>
      finals.find(({ node }) => node === name)?.wrong?.[key];
    const [node] = missingOn;
    if (node === undefined) return [];
    if (shownOn > 0) return { what: `${key} is missing on ${node}, but others have it`, at, node };
    const other = missingOn.find((name) => wrongOn(name) !== wrongOn(node));
    return other === undefined ? [] : { what: `${key} differs between ${node} and ${other}`, at, node };
  });
  const [first, ...others] = finals.filter(({ registers }) => registers !== null);
  const unlike = others.flatMap(({ node, at, registers }) =>
    Object.entries(registers ?? {})
      .filter(([key, value]) => value !== first?.registers?.[key])
      .map(([key]) => ({ what: `${key} differs between ${node} and ${first?.node ?? ''}`, at, node })),
  );
  const violations = [...apart, ...unlike];
  const unread =
    fates.filter(({ shownOn, missingOn }) => shownOn + missingOn.length < nodes).length +
    finals.filter(({ registers }) => registers === null).length;
  return requireCoverage(
    createFinding(violations, `${count} acknowledged keys, read from ${nodes} nodes`),
    [unread === 0, `${unread} keys could not be read in the end`],
    [
      nodes > 0 && count >= WRITES_MIN,
      `only ${nodes === 0 ? 0 : count} acknowledged keys were read in the end`,
    ],
  );
}

function fatesOf(observed: Observed, outcomes: readonly string[]) {
  const finals = observed.finals.map(({ node, shown, missing }) => ({
    node,
    shown: new Set(shown),
    missing: new Set(missing),
  }));
  const fates = observed.operations
    .filter(({ f, outcome }) => (f === 'add' || f === 'update') && outcomes.includes(outcome))
    .map((write) => ({
      write,
      shownOn: finals.filter(({ shown }) => shown.has(write.key)).length,
      missingOn: finals.filter(({ missing }) => missing.has(write.key)).map(({ node }) => node),
    }));
  return { fates, nodes: finals.length };
}
