/**
 * Reduces the operations of a history to what the lab can vouch for (see ./folder.ts). Equal values stay equal and
 * different values stay different, so the checkers reach the same verdicts on the reduced history.
 */
import type { FaultSpec } from '../../core/fault-spec.ts';
import { FAULT_EVENT, LAB_EVENTS } from '../../core/history/events.ts';
import type { Op } from '../../core/history/op.ts';
import { mapValues } from '../../core/util/map-values.ts';
import { removeTags } from '../../core/util/mask-tags.ts';
import { isPlainName, isPlainWord, mask, maskRoute } from '../../core/util/plain-words.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import {
  CHECK_RESULT_EVENT,
  COMMAND_CALL_NAME,
  isCustomCallInput,
  ITEMS_LISTED_EVENT,
} from '../../workloads/custom/history.ts';
import { EFFECT_EVENTS } from '../../workloads/effects/history.ts';
import { RACE_EVENT } from '../../workloads/races/checker.ts';
import { withholdText } from './error-kinds.ts';

/** The events that have only the lab's own texts, masked names of requests, and names from the user's files. */
const OWN_EVENTS = [
  LAB_EVENTS.run,
  LAB_EVENTS.chapterEnd,
  LAB_EVENTS.mark,
  LAB_EVENTS.measured,
  LAB_EVENTS.unmeasured,
  ...Object.values(EFFECT_EVENTS),
  RACE_EVENT,
];
const HTTP_REQUEST_NAME = /^[A-Z]+ \/\S*$/;
const FIELD_NAME = /^[a-z][A-Za-z]{0,29}$/;
/** Matches an empty text, or the class of an HTTP status. */
const TRIVIAL_TEXT = /^(\dxx)?$/;
/** Matches an escape in a regular expression, or else captures a word. */
const WORD_IN_PATTERN = /\\.|([\p{L}\d_]{3,})/gu;

/** Reads the operations of one run in their order. */
export class HistoryReducer {
  readonly #secrets: Secrets;
  /** The names of the nodes, and the values that the lab's clients have sent. */
  readonly #ownValues: Set<string>;
  readonly #aliases = new Map<string, string>();
  /** The words that were masked in the filters of faults. The lab's descriptions of those faults repeat them. */
  readonly #maskedWords = new Set<string>();
  readonly #customCallNames = new Set<string>();

  constructor(nodeNames: readonly string[], secrets: Secrets) {
    this.#ownValues = new Set(nodeNames);
    this.#secrets = secrets;
  }

  reduce(op: Op): Op {
    const value = typeof op.process === 'number' ? this.#reduceCallValue(op) : this.#reduceEventValue(op);
    return { ...op, value, ...(op.error === undefined ? {} : { error: reduceError(op.error) }) };
  }

  /** A test may aim a fault at a value that it has received, so the filters keep only their plain words. */
  reduceSpec(spec: FaultSpec): FaultSpec {
    // The name of an HTTP request is its route, and only the filter `http` understands a mask.
    const { request, ...specWithoutRequest } = spec;
    if (typeof request === 'string' && HTTP_REQUEST_NAME.test(request) && maskRoute(request) !== request)
      return this.reduceSpec({ ...specWithoutRequest, http: request });

    const { kind, match, http, against, ...otherFields } = spec;
    return {
      kind,
      ...this.#secrets.redactJson(otherFields),
      ...(typeof match === 'string' ? { match: this.#maskPattern(match) } : {}),
      ...(typeof http === 'string' ? { http: this.#maskRoute(http) } : {}),
      ...(typeof against === 'string' ? { against: this.#maskRoute(against) } : {}),
    };
  }

  /** Reduces a description that the lab or the author of the scenario has written. */
  reduceDescription(text: string): string {
    const redactedText = this.#secrets.redact(text);
    const longestFirst = [...this.#maskedWords].toSorted((a, b) => b.length - a.length);
    return longestFirst.reduce((result, word) => result.replaceAll(word, mask(word)), redactedText);
  }

  #reduceCallValue({ type, f: callName, value }: Op): unknown {
    if (type === 'invoke') {
      // The lab classifies the result of a command itself. Other calls of users return whatever the system has sent.
      if (isCustomCallInput(value) && callName !== COMMAND_CALL_NAME) this.#customCallNames.add(callName);
      return mapStrings(value, (text) => this.#reduceInput(text));
    }
    if (this.#customCallNames.has(callName)) return null;

    // The keys of an adapter's balances come from the system.
    return this.#reduceForeignValue(value, { keepsFieldNames: callName !== 'adapter.balances' });
  }

  #reduceEventValue(op: Op): unknown {
    if (OWN_EVENTS.some((event) => event.is(op))) return op.value;

    if (FAULT_EVENT.is(op)) {
      const spec = this.reduceSpec(op.value.spec);
      return { ...op.value, spec, label: this.reduceDescription(op.value.label) };
    }
    if (LAB_EVENTS.chapter.is(op)) return { ...op.value, says: this.reduceDescription(op.value.says) };
    if (LAB_EVENTS.died.is(op)) return { ...op.value, said: withholdText(op.value.said) };
    if (LAB_EVENTS.limit.is(op)) {
      const { what, limitMs, seen } = op.value;
      return { what: this.reduceDescription(what), limitMs, seen: withholdText(seen) };
    }
    if (CHECK_RESULT_EVENT.is(op)) {
      const { name, tries, error } = op.value;
      return { name, tries, error: error === undefined ? undefined : withholdText(error) };
    }
    if (ITEMS_LISTED_EVENT.is(op)) {
      const { workload, shows, items, error } = op.value;
      return {
        workload,
        shows,
        items: items.map(([id, count]) => [this.#reduceForeignText(id), count]),
        error: error === undefined ? undefined : withholdText(error),
      };
    }
    return this.#reduceForeignValue(op.value, { keepsFieldNames: true });
  }

  #reduceInput(text: string): string {
    // A client may send a value back that it has read.
    if (this.#aliases.has(text) || this.#secrets.getAlias(text) !== text) return this.#getAlias(text);
    this.#ownValues.add(text);
    return text;
  }

  #reduceForeignValue(value: unknown, options: { readonly keepsFieldNames: boolean }): unknown {
    if (typeof value === 'string') return this.#reduceForeignText(value);
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => this.#reduceForeignValue(item, options));

    const entries = Object.entries(value).map(([key, item]) => [
      options.keepsFieldNames && FIELD_NAME.test(key) ? key : this.#reduceForeignText(key),
      this.#reduceForeignValue(item, options),
    ]);
    return Object.fromEntries(entries);
  }

  #reduceForeignText(text: string): string {
    const isVouchedFor = this.#ownValues.has(text) || isPlainWord(text) || TRIVIAL_TEXT.test(text);
    return isVouchedFor ? text : this.#getAlias(text);
  }

  #getAlias(text: string): string {
    const alias = this.#aliases.get(text) ?? `[private value ${this.#aliases.size + 1}]`;
    this.#aliases.set(text, alias);
    return alias;
  }

  /** The result still matches whatever the pattern has matched, so a replay injects the fault. */
  #maskPattern(pattern: string): string {
    return pattern.replaceAll(WORD_IN_PATTERN, (text, word: string | undefined) => {
      if (word === undefined || isPlainName(word)) return text;
      this.#maskedWords.add(word);
      return `\\S{${word.length}}`;
    });
  }

  #maskRoute(route: string): string {
    // A wildcard is no part of a value, and must keep its meaning.
    return route.replaceAll(/(?<=[/*])[^/*]+/g, (part) => {
      const word = removeTags(part);
      if (isPlainName(part) || word === mask(word)) return part;
      this.#maskedWords.add(part);
      return mask(part);
    });
  }
}

/** An error of one plain word, such as `mismatch`, is a status that checkers rely on. */
function reduceError(error: string): string {
  return isPlainWord(error) ? error : withholdText(error);
}

function mapStrings(value: unknown, convert: (text: string) => string): unknown {
  if (typeof value === 'string') return convert(value);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => mapStrings(item, convert));
  return mapValues(value as Record<string, unknown>, (item) => mapStrings(item, convert));
}
