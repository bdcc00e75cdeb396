/** Converts between the operations of an adapter and their two lines in a history. */
import { isAdapterLine, kindOfLine, MISMATCH } from './adapter-lines.ts';
import type { Operation } from './adapter-lines.ts';
import type { Happening } from '../../core/history/history.ts';
import type { HistoryLine } from '../../core/history/line.ts';

export type Asking = Pick<Operation, 'f' | 'node' | 'key' | 'value' | 'from'>;
export type Answer = Pick<Operation, 'outcome'> &
  Partial<Pick<Operation, 'value' | 'balances' | 'isMismatch' | 'reason'>>;

export function invokeLine(op: number, { f, node, key, value, from }: Asking): Happening {
  return { type: 'invoke', op, node, f: `adapter.${f}`, key, value, ...(from !== undefined && { from }) };
}

export function endLine(op: number, { f, node }: Asking, answer: Answer): Happening {
  const { outcome, value, balances, isMismatch, reason = isMismatch ? MISMATCH : 'refused' } = answer;
  if (outcome !== 'ok') return { type: outcome, op, node, reason };
  const read = { ...(value !== undefined && { value }), ...(balances !== undefined && { balances }) };
  return { type: 'ok', op, node, f: `adapter.${f}`, ...read };
}

export class Operations {
  readonly #open = new Map<number, Asking & Pick<Operation, 'invokedAt'>>();

  /** @returns the operation that this line ends */
  take(line: HistoryLine): Operation | null {
    if (line.type === 'invoke' && isAdapterLine(line)) {
      const { op, node, key, value, from, at: invokedAt } = line;
      this.#open.set(op, { f: kindOfLine(line), node, key, value, from, invokedAt });
    }
    if (line.type !== 'ok' && line.type !== 'fail' && line.type !== 'info') return null;
    const asked = this.#open.get(line.op);
    if (asked === undefined) return null;
    this.#open.delete(line.op);
    const ended = { ...asked, outcome: line.type, endedAt: line.at };
    if (line.type !== 'ok') {
      const isMismatch = line.type === 'fail' && line.reason === MISMATCH;
      return { ...ended, reason: line.reason, ...(isMismatch && { isMismatch }) };
    }
    if (!isAdapterLine(line)) return null;
    const { value = asked.value, balances } = line;
    return { ...ended, value, balances };
  }

  /** Operations without an end; their outcome is unknown. */
  unended(): readonly Operation[] {
    return Array.from(this.#open.values(), (asked) => ({ ...asked, outcome: 'info', endedAt: Infinity }));
  }
}
