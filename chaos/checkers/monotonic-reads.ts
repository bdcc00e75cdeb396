/**
 * No node shows an older value after a newer one. Registers count upwards, each written by one client on one node. No
 * node may show a smaller value than before. The register's own node may not show less than it last acknowledged.
 */
import { REGISTER_PREFIX } from '../history/keys.ts';
import type { HistoryLine, LineOf } from '../history/line.ts';
import { say } from '../kernel/messages/message.ts';
import { judged, unknown } from './checker.ts';
import type { Checker, Finding, Judge, Violation } from './checker.ts';
import { Writes } from './operations.ts';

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
  readonly #violations: Violation[] = [];
  #judged = 0;
  #shown = 0;

  take(line: HistoryLine): void {
    for (const { key, node, value, outcome } of this.#writes.take(line))
      if (outcome === 'ok' && key.startsWith(REGISTER_PREFIX)) this.#raise(node, key, Number(value));
    if (line.type === 'invoke' && line.f === 'read' && line.key.startsWith(REGISTER_PREFIX))
      this.#reads.set(line.op, { key: line.key, floor: this.#floorOf(line.node, line.key) });
    if (line.type === 'ok' && line.f === 'read') this.#ended(line);
    if (line.type === 'fail' || line.type === 'info') this.#reads.delete(line.op);
  }

  verdict(): Finding {
    if (this.#judged < READS_MIN) return unknown(say('monotonic-reads.too-few', { count: this.#judged }));
    return judged(this.#violations, say('monotonic-reads.seen', { count: this.#judged, value: this.#shown }));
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
