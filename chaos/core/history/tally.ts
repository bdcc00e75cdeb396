/** Counts writes by outcome, and counts faults. Each entry of a batch counts as one write. */
import { isAdapterLine, isWrite, kindOfLine } from '../../workloads/adapter/adapter-lines.ts';
import type { HistoryLine } from './line.ts';

export class Tally {
  readonly #writing = new Map<number, number>();
  readonly #faults = new Set<number>();
  readonly counts = { ok: 0, fail: 0, info: 0 };

  get faults(): number {
    return this.#faults.size;
  }

  take(line: HistoryLine): void {
    if (line.type === 'fault') this.#faults.add(line.id);
    if (line.type === 'invoke' && line.f === 'write') this.#writing.set(line.op, 1);
    if (line.type === 'invoke' && line.f === 'batch') this.#writing.set(line.op, line.entries.length);
    if (line.type === 'invoke' && isAdapterLine(line) && isWrite({ f: kindOfLine(line) }))
      this.#writing.set(line.op, 1);
    if (line.type !== 'ok' && line.type !== 'fail' && line.type !== 'info') return;
    this.counts[line.type] += this.#writing.get(line.op) ?? 0;
    this.#writing.delete(line.op);
  }
}
