/** Joins the lines of a history into writes: key and value, node, times, and outcome. */
import type { HistoryLine, LineOf } from '../../core/history/line.ts';

/** One key of a put, a delete or a batch. */
export interface Write {
  readonly key: string;
  /** its label, which no other write has; null: a delete */
  readonly value: string | null;
  readonly node: string;
  readonly invokedAt: number;
  /** Infinity: it may take effect at any later time */
  readonly endedAt: number;
  /** fail: certainly not done · info: unknown */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** the same for all writes of a batch */
  readonly call: Call;
}

/** A request and its answer. */
interface Call {
  readonly isBatch: boolean;
  readonly prefix?: string | undefined;
  readonly ttlMs?: number | undefined;
  readonly w?: 'majority' | 'all' | undefined;
  readonly expects?: string | null | undefined;
  readonly invalid?: string | undefined;
  readonly acks?: number | undefined;
  readonly status?: number | undefined;
  readonly reason?: string | undefined;
  /** an earlier try may have written too */
  readonly retried?: true | undefined;
}

type Invoke = Extract<LineOf<'invoke'>, { readonly f: 'write' | 'batch' }>;
export type End = LineOf<'ok' | 'fail' | 'info'>;

export function isEnd(line: HistoryLine): line is End {
  return line.type === 'ok' || line.type === 'fail' || line.type === 'info';
}

export class Writes {
  readonly #open = new Map<number, Invoke>();

  /** @returns the writes that this line ends: one, or all of a batch */
  take(line: HistoryLine): readonly Write[] {
    if (line.type === 'invoke' && (line.f === 'write' || line.f === 'batch')) this.#open.set(line.op, line);
    if (!isEnd(line)) return [];
    const invoke = this.#open.get(line.op);
    this.#open.delete(line.op);
    return invoke === undefined ? [] : writesOf(invoke, line);
  }

  /** Writes without an end; their outcome is unknown. */
  unended(): readonly Write[] {
    return [...this.#open.values()].flatMap((invoke) => writesOf(invoke, null));
  }
}

function writesOf(invoke: Invoke, end: End | null): readonly Write[] {
  const { at: invokedAt, node } = invoke;
  const outcome = end?.type ?? 'info';
  const endedAt = end === null || outcome === 'info' ? Infinity : end.at;
  const call: Call = { ...invoke, ...end, isBatch: invoke.f === 'batch' };
  const entries = invoke.f === 'write' ? [[invoke.key, invoke.value] as const] : invoke.entries;
  return entries.map(([key, value]) => ({ key, value, node, invokedAt, endedAt, outcome, call }));
}
