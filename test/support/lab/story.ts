/** Made-up histories for the tests of the checkers, told step by step: as they should be, and then spoiled. */
import type { SyncMode } from '../../../node/protocol/events.ts';
import type { FaultSpec } from '../../../chaos/faults/registry.ts';
import type { HistoryLine, LineOf } from '../../../chaos/core/history/line.ts';

export const NODES = ['a', 'b', 'c'];
const ANSWER_MS = 5;

type Fields<Line> = Line extends unknown ? Omit<Line, 'at' | 'op' | 'node'> : never;
type Invoke<Line = LineOf<'invoke'>> = Line extends unknown ? Omit<Fields<Line>, 'type'> : never;
export type End = Fields<LineOf<'ok' | 'fail' | 'info'>>;

export class Story {
  readonly lines: HistoryLine[] = [];
  #op = 0;
  #faults = 0;

  call(node: string, at: number, invoke: Invoke, end: End, tookMs = ANSWER_MS): void {
    this.#op += 1;
    this.lines.push({ type: 'invoke', at, op: this.#op, node, ...invoke });
    this.lines.push({ at: at + tookMs, op: this.#op, node, ...end });
  }

  /** @param value null: a delete */
  write(
    node: string,
    at: number,
    key: string,
    value: string | number | null,
    options: Omit<Extract<Invoke, { f: 'write' }>, 'f' | 'key' | 'value'> = {},
    end: End = { type: 'ok', f: 'write', acks: options.w === undefined ? 1 : NODES.length },
  ): void {
    this.call(node, at, { f: 'write', key, value: value === null ? null : String(value), ...options }, end);
  }

  /** @param values the winner and its siblings */
  read(node: string, at: number, key: string, values: readonly string[], tookMs = ANSWER_MS): void {
    const found = { values, conflict: values.length > 1 };
    this.call(node, at, { f: 'read', key }, { type: 'ok', f: 'read', found }, tookMs);
  }

  seen(node: string, at: number, key: string): void {
    this.lines.push({ type: 'seen', at, node, key });
  }

  status(node: string, at: number, mode: SyncMode, p2pUp: number, httpUp: number): void {
    this.lines.push({ type: 'status', at, node, mode, forced: null, p2pUp, httpUp });
  }

  mark(mark: LineOf<'mark'>['mark'], at: number): void {
    this.lines.push({ type: 'mark', at, mark, node: '' });
  }

  fault(spec: FaultSpec, at: number, liftedAt: number, nodes: readonly string[] = []): void {
    const id = this.#faults++;
    const phase = (phaseOf: LineOf<'fault'>['phase'], time: number): void =>
      void this.lines.push({ type: 'fault', at: time, id, phase: phaseOf, spec, nodes });
    phase('begun', at);
    phase('complete', at + 50);
    phase('lifted', liftedAt);
    phase('gone', liftedAt + 50);
  }

  /** The final reads: these nodes have these values. Their roots mean nothing. */
  finish(at: number, state: Readonly<Record<string, readonly (string | null)[]>>, nodes = NODES): void {
    const entries = Object.entries(state).map(([key, values]) => ({
      key,
      records: values.map((value) => ({ id: `${key} ${value}`, value })),
      listed: [],
    }));
    for (const node of nodes) {
      this.lines.push({ type: 'entries', at, node, entries });
      this.lines.push({
        type: 'final',
        at,
        node,
        root: 'root',
        size: 0,
        told: [],
        counts: [],
        isSteady: true,
      });
    }
  }

  /** The lines, one type of them changed or left out. */
  changed<T extends HistoryLine['type']>(
    type: T,
    change: (line: LineOf<T>) => HistoryLine | null,
  ): readonly HistoryLine[] {
    return this.lines.flatMap((line) => (line.type === type ? (change(line as LineOf<T>) ?? []) : line));
  }

  inOrder(): readonly HistoryLine[] {
    return this.lines.toSorted((a, b) => a.at - b.at);
  }
}
