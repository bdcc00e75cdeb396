/**
 * P5: no conflict is swallowed. Two writes to one key, made on nodes that a partition kept apart, are concurrent. In
 * the end every node has both, shows the same one as the winner, and reports the conflict. A value does not come back
 * after a later write has read and replaced it.
 */
import { SHARED_PREFIX } from '../keys.ts';
import type { HistoryLine, LineOf } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import type { Message } from '../../kernel/messages/message.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';
import { liveVersions, mayReplace, replacedBy, Writes } from './operations.ts';
import type { Write } from './operations.ts';
import { cutsLink, FaultWindows, isAnythingStarted } from '../../checkers/windows.ts';
import type { FaultWindow } from '../../checkers/windows.ts';

export const conflictsSurfaced: Checker = {
  name: 'conflicts-surfaced',
  claim: say('claim.conflicts-surfaced'),
  promises: ['P5'],
  begin: (nodes) => new ConflictsSurfaced(nodes),
};

class ConflictsSurfaced implements Judge {
  readonly #nodes: readonly string[];
  readonly #windows = new FaultWindows();
  readonly #writes = new Writes();
  readonly #byKey = new Map<string, Write[]>();
  /** by key: what the first node showed in the end */
  readonly #shown = new Map<string, string>();
  readonly #read = new Set<string>();
  readonly #violations: Violation[] = [];
  #apart = 0;
  #resolved = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  take(line: HistoryLine): void {
    this.#windows.take(line);
    for (const write of this.#writes.take(line)) {
      if (!write.key.startsWith(SHARED_PREFIX) || write.outcome === 'fail') continue;
      const known = this.#byKey.get(write.key);
      if (known === undefined) this.#byKey.set(write.key, [write]);
      else known.push(write);
    }
    if (line.type === 'entries')
      for (const entry of line.entries) if (entry.key.startsWith(SHARED_PREFIX)) this.#check(line, entry);
    if (line.type === 'final') this.#read.add(line.node);
  }

  verdict(): Finding {
    const unread = this.#nodes.filter((node) => !this.#read.has(node));
    if (unread.length > 0) return unknown(say('checked.unread', { nodes: unread.join(', ') }));
    if (this.#violations.length === 0 && this.#apart === 0) return unknown(say('conflicts.none'));
    return judged(this.#violations, say('conflicts.kept', { made: this.#apart, resolved: this.#resolved }));
  }

  #check({ at, node }: LineOf<'entries'>, entry: LineOf<'entries'>['entries'][number]): void {
    const { key, id, siblings, conflict } = entry;
    const isFirst = this.#read.size === 0;
    const live = new Set([id, ...siblings.map((sibling) => sibling.version)]);
    const object = (what: Message): void => void this.#violations.push({ what, at, node });

    const shown = `${id} over ${[...live].toSorted().join(' ')}`;
    const first = this.#shown.get(key);
    if (first === undefined) this.#shown.set(key, shown);
    else if (first !== shown) object(say('conflicts.unlike', { node, key }));
    if (live.size > 1 && !conflict) object(say('conflicts.silent', { node, count: live.size, key }));

    const writes = this.#byKey.get(key) ?? [];
    for (const write of writes) {
      for (const knew of write.outcome === 'ok' ? replacedBy(write, writes) : []) {
        if (live.has(knew)) object(say('conflicts.revived', { key, node }));
        else if (isFirst) this.#resolved += 1;
      }
    }
    const shownHere = liveVersions(entry);
    const there = writes.filter((write) =>
      shownHere.some(({ version, value }) =>
        write.version === null ? write.value === value : write.version === version,
      ),
    );
    for (const [i, one] of writes.entries()) {
      for (const other of writes.slice(i + 1)) this.#checkPair(one, other, writes, there, isFirst, object);
    }
  }

  #checkPair(
    one: Write,
    other: Write,
    writes: readonly Write[],
    there: readonly Write[],
    isFirst: boolean,
    object: (what: Message) => void,
  ): void {
    if (!this.#areApart(one, other)) return;
    if (isFirst) this.#apart += 1;
    for (const [mine, theirs] of [
      [one, other],
      [other, one],
    ] as const) {
      // The write that replaced it may have been replaced as well; one of them is there in the end.
      const isReplaced = there.some((third) =>
        mayReplace(third, mine, writes, (a, b) => this.#areApart(a, b)),
      );
      if (!there.includes(mine) && !isReplaced)
        object(say('conflicts.gone', { key: mine.key, node: mine.node, other: theirs.node }));
    }
  }

  /** One partition separated their nodes on both lungs from before the first write began until both had ended. */
  #areApart(one: Write, other: Write): boolean {
    // A write with an unknown outcome may have been done at any later time.
    if (one.outcome !== 'ok' || other.outcome !== 'ok') return false;
    const from = Math.min(one.invokedAt, other.invokedAt);
    const to = Math.max(one.endedAt, other.endedAt);
    if (isAnythingStarted(this.#windows.all, from, to)) return false;
    return this.#windows.all.some(
      (window) =>
        window.isProven &&
        window.completeAt < from &&
        window.liftingAt > to &&
        this.#separates(window, one.node, other.node),
    );
  }

  /** True if no path joins the two nodes, not even through other nodes. */
  #separates(window: FaultWindow, a: string, b: string): boolean {
    const reached = new Set([a]);
    for (const from of reached) {
      for (const to of this.#nodes) {
        const isClosed = cutsLink(window, from, to, 'p2p') && cutsLink(window, from, to, 'http');
        if (!isClosed) reached.add(to);
      }
    }
    return !reached.has(b);
  }
}
