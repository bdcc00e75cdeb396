/**
 * No node shows an older value after a newer one. Registers count upwards, each written by one client on one node. No
 * node may show a smaller value than before. The register's own node may not show less than it last acknowledged.
 * No node may show a value that nobody wrote, or whose write was refused.
 */
import { REGISTER_PREFIX } from '../keys.ts';
import type { HistoryLine, LineOf } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';
import { Writes } from './operations.ts';
import type { Write } from './operations.ts';

export const monotonicReads: Checker = {
  name: 'monotonic-reads',
  claim: say('claim.monotonic-reads'),
  begin: () => new MonotonicReads(),
};

/** Minimum number of reads that could have shown an older value. Fewer prove little. */
const READS_MIN = 20;

class MonotonicReads implements Judge {
  readonly #writes = new Writes();
  /** by node and key: the least value that a read may show if it begins now */
  readonly #floors = new Map<string, number>();
  /** by operation: the least value when it began */
  readonly #reads = new Map<number, { readonly key: string; readonly floor: number }>();
  /** key and value of every write that may have been done */
  readonly #written = new Set<string>();
  /** by key and value: the first read of a value whose write had not ended, in case there is no such write */
  readonly #doubts = new Map<string, Violation>();
  readonly #violations: Violation[] = [];
  #judged = 0;
  #shown = 0;

  take(line: HistoryLine): void {
    for (const write of this.#writes.take(line)) this.#wrote(write);
    if (line.type === 'invoke' && line.f === 'read' && line.key.startsWith(REGISTER_PREFIX))
      this.#reads.set(line.op, { key: line.key, floor: this.#floorOf(line.node, line.key) });
    if (line.type === 'ok' && line.f === 'read') this.#ended(line);
    if (line.type === 'fail' || line.type === 'info') this.#reads.delete(line.op);
  }

  verdict(): Finding {
    if (this.#judged < READS_MIN) return unknown(say('monotonic-reads.too-few', { count: this.#judged }));
    for (const write of this.#writes.unended()) this.#wrote(write);
    const detail = say('monotonic-reads.seen', { count: this.#judged, value: this.#shown });
    return judged([...this.#violations, ...this.#doubts.values()], detail);
  }

  #wrote({ key, node, value, outcome }: Write): void {
    if (outcome === 'fail' || !key.startsWith(REGISTER_PREFIX)) return;
    this.#written.add(`${key} ${value}`);
    this.#doubts.delete(`${key} ${value}`);
    if (outcome === 'ok') this.#raise(node, key, Number(value));
  }

  #ended({ op, node, at, found }: Extract<LineOf<'ok'>, { readonly f: 'read' }>): void {
    const read = this.#reads.get(op);
    this.#reads.delete(op);
    if (read === undefined) return;
    const value = found === null ? 0 : Number(found.value);
    const { key, floor } = read;
    if (floor > 0) this.#judged += 1;
    if (!(value >= floor))
      this.#violations.push({
        what: say('monotonic-reads.older', { node, key, value, before: floor }),
        at,
        node,
      });
    const pair = `${key} ${value}`;
    if (found !== null && !this.#written.has(pair) && !this.#doubts.has(pair))
      this.#doubts.set(pair, { what: say('monotonic-reads.unwritten', { node, key, value }), at, node });
    this.#raise(node, key, value);
  }

  #raise(node: string, key: string, value: number): void {
    if (!(value > this.#floorOf(node, key))) return;
    this.#floors.set(`${node} ${key}`, value);
    this.#shown = Math.max(this.#shown, value);
  }

  #floorOf(node: string, key: string): number {
    return this.#floors.get(`${node} ${key}`) ?? 0;
  }
}
