/** Judges what the nodes show in the end, when all faults are gone and the clients have stopped. */
import { judged, unknown } from '../../checkers/checker.ts';
import type { Finding } from '../../checkers/checker.ts';
import { say } from '../../kernel/messages/message.ts';
import { linesOf } from '../history.ts';
import type { Line } from '../history.ts';

/** Fewer acknowledged writes prove little. */
const WRITES_MIN = 10;

/** A write is lost if every node says that its key has no value. */
export function noLostWrites(lines: readonly Line[]): Finding {
  const { fates, nodes } = fatesOf(lines, ['ok']);
  const lost = fates.filter(({ missingOn }) => nodes > 0 && missingOn.length === nodes);
  const unseen = fates.filter(({ shownOn }) => shownOn === 0).length;
  if (lost.length === 0 && unseen > 0) return unknown(say('target.unread', { count: unseen }));
  if (lost.length === 0 && fates.length < WRITES_MIN)
    return unknown(say('target.few-writes', { count: fates.length }));
  return judged(
    lost.map(({ write: { key, node, endedAt } }) => ({
      what: say('target.lost', { key, node }),
      at: endedAt,
      node,
    })),
    say('target.written', { count: fates.length, nodes }),
    { acknowledged: fates.length, lost: lost.length },
  );
}

/** All nodes show the same keys, including those of unanswered writes, and the same values in the registers. */
export function convergence(lines: readonly Line[]): Finding {
  const { fates, nodes } = fatesOf(lines, ['ok', 'info']);
  const count = fates.filter(({ write }) => write.outcome === 'ok').length;
  const finals = linesOf(lines, 'final');
  const apart = fates.flatMap(({ write: { key, endedAt }, shownOn, missingOn: [node] }) =>
    shownOn > 0 && node !== undefined ? { what: say('target.apart', { key, node }), at: endedAt, node } : [],
  );
  const [first, ...others] = finals.filter(({ registers }) => registers !== null);
  const unlike = others.flatMap(({ node, at, registers }) =>
    Object.entries(registers ?? {})
      .filter(([key, value]) => value !== first?.registers?.[key])
      .map(([key]) => ({ what: say('target.unlike', { key, node, other: first?.node ?? '' }), at, node })),
  );
  const violations = [...apart, ...unlike];
  const unread =
    fates.filter(({ shownOn, missingOn }) => shownOn + missingOn.length < nodes).length +
    finals.filter(({ registers }) => registers === null).length;
  if (violations.length === 0 && unread > 0) return unknown(say('target.unread', { count: unread }));
  if (violations.length === 0 && (nodes === 0 || count < WRITES_MIN))
    return unknown(say('target.few-writes', { count: nodes === 0 ? 0 : count }));
  return judged(violations, say('target.written', { count, nodes }));
}

function fatesOf(lines: readonly Line[], outcomes: readonly string[]) {
  const finals = linesOf(lines, 'final').map(({ node, shown, missing }) => ({
    node,
    shown: new Set(shown),
    missing: new Set(missing),
  }));
  const fates = linesOf(lines, 'operation')
    .filter(({ f, outcome }) => f === 'add' && outcomes.includes(outcome))
    .map((write) => ({
      write,
      shownOn: finals.filter(({ shown }) => shown.has(write.key)).length,
      missingOn: finals.filter(({ missing }) => missing.has(write.key)).map(({ node }) => node),
    }));
  return { fates, nodes: finals.length };
}
