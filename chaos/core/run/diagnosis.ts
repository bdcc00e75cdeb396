/**
 * Why a run went as it did: what each node has logged since the first fault and never before it, and why calls failed.
 * No verdict depends on it. Lines are of one kind if they differ only in words with digits.
 */
import type { Cluster } from '../cluster.ts';
import { FAULT_EVENT, LAB_EVENTS } from '../history/events.ts';
import type { Op } from '../history/op.ts';
import type { Diagnosis } from './results.ts';

const LINES_SHOWN = 3;
const LAST_WORDS = 4;
const KINDS_MAX = 2_000;
const LINE_CHARS_MAX = 300;
const ERROR = /error|exception|fatal|panic|fail|refused|time[d ]*out|\b(emerg|crit)\b/i;

type Said = Diagnosis['failedCalls'][number];

export class Diagnosing {
  readonly #failedCalls = new Map<string, Said>();
  readonly #deaths: string[] = [];
  readonly #faults: { readonly from: readonly string[] | null; readonly to: readonly string[] }[] = [];
  readonly #victims = new Set<string>();
  #faultAt = Infinity;

  add(op: Op): void {
    if (typeof op.process === 'number' && op.error !== undefined && op.time >= this.#faultAt)
      count(this.#failedCalls, `${op.f}: ${op.error}`, op.time);
    if (LAB_EVENTS.died.is(op)) this.#deaths.push(op.node);
    if (!FAULT_EVENT.is(op) || op.value.phase !== 'begun') return;
    const { spec, nodes } = op.value;
    this.#faultAt = Math.min(this.#faultAt, op.time);
    if (spec.kind === 'link')
      this.#faults.push({ from: (spec['from'] as string[] | undefined) ?? null, to: nodes });
    else for (const node of spec.isolated ?? nodes) this.#victims.add(node);
  }

  /**
   * @param logs by node, with a time stamp before each line as the engine writes it
   * @param timeOf turns ms since the epoch into the history's time
   */
  end(
    logs: ReadonlyMap<string, string>,
    known: Cluster['dependencies'],
    timeOf: (ms: number) => number,
  ): Diagnosis {
    const named = this.#faults.flatMap(
      ({ from, to }) => from?.flatMap((one) => to.map((other) => [one, other])) ?? [],
    );
    const links = new Map(
      [...(known ?? []), ...named].map(([from = '', to = '']) => [`${from} ${to}`, { from, to }]),
    );
    return {
      nodes: Array.from(logs, ([node, log]) => ({
        node,
        isVictim: this.#victims.has(node),
        deaths: this.#deaths.filter((one) => one === node).length,
        ...this.#newIn(log, timeOf),
      })),
      links: Array.from(links.values(), (link) => ({
        ...link,
        isBroken: this.#faults.some(
          ({ from, to }) => to.includes(link.to) && (from?.includes(link.from) ?? true),
        ),
      })),
      failedCalls: commonest(this.#failedCalls),
    };
  }

  #newIn(
    log: string,
    timeOf: (ms: number) => number,
  ): Pick<Diagnosis['nodes'][number], 'firstError' | 'lines'> {
    const [old, fresh] = [new Set<string>(), new Map<string, Said>()];
    for (const { text, epochMs } of linesOf(log)) {
      const at = timeOf(epochMs);
      // A shared project has lines of earlier runs, also with their errors.
      if (at < this.#faultAt && old.size < KINDS_MAX && (at >= 0 || !ERROR.test(text))) old.add(kindOf(text));
      if (at >= this.#faultAt && !old.has(kindOf(text))) count(fresh, text, at);
    }
    const firstError = [...fresh.values()].find(({ text }) => ERROR.test(text)) ?? null;
    fresh.delete(kindOf(firstError?.text ?? ''));
    return { firstError, lines: commonest(fresh) };
  }
}

/** The last lines of a log that are no part of a stack trace or of a dumped object. */
export function lastWordsIn(log: string): string {
  const lines = linesOf(log.slice(-200_000)).slice(-LAST_WORDS);
  return lines.map(({ text }) => text.slice(0, LINE_CHARS_MAX)).join('\n');
}

export function kindOf(text: string): string {
  const words = text.slice(0, LINE_CHARS_MAX).split(/[^\w.:-]+/);
  return words.filter((word) => !/\d/.test(word)).join(' ');
}

/** Leaves out indented lines, and those without a word. */
function linesOf(log: string): readonly { readonly text: string; readonly epochMs: number }[] {
  return Array.from(log.matchAll(/^(\d{4}-\S+Z) (\S.*)/gm))
    .map(([, stamp = '', text = '']) => ({ text, epochMs: Date.parse(stamp) }))
    .filter(({ text, epochMs }) => /\p{L}{2}/u.test(text) && Number.isFinite(epochMs));
}

function count(kinds: Map<string, Said>, text: string, at: number): void {
  const kind = kindOf(text);
  const first = kinds.get(kind) ?? {
    text: text.replaceAll(/\s+/g, ' ').slice(0, LINE_CHARS_MAX),
    at,
    times: 0,
  };
  if (first.times > 0 || kinds.size < KINDS_MAX) kinds.set(kind, { ...first, times: first.times + 1 });
}

/** Errors come first. */
function commonest(kinds: ReadonlyMap<string, Said>): readonly Said[] {
  const rank = ({ text, times }: Said): number => (ERROR.test(text) ? 1e9 : 0) + times;
  return [...kinds.values()].toSorted((a, b) => rank(b) - rank(a)).slice(0, LINES_SHOWN);
}

/** For a terminal or the message of a test. */
export function diagnosisLines({ nodes, failedCalls }: Diagnosis): readonly string[] {
  const line = ({ text, times }: Said): string => `  ${times} × ${text}`;
  const ofNodes = nodes.flatMap(({ node, deaths, firstError, lines }) => {
    const ended = deaths === 0 ? '' : `, which ended by itself ${deaths === 1 ? 'once' : `${deaths} times`}`;
    const said = [firstError ?? [], lines].flat().map(line);
    return said.length + deaths === 0 ? [] : [`new in the log of ${node}${ended}:`, ...said];
  });
  return [...(failedCalls.length === 0 ? [] : ['calls that failed:', ...failedCalls.map(line)]), ...ofNodes];
}
