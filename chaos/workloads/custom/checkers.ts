/**
 * Judges the items that a user's workloads have submitted and listed, and the results of a user's checks.
 *
 * @see Jepsen, total-queue in src/jepsen/checker.clj
 */
import { z } from 'zod';
import { createFinding, requireCoverage, createUnknownFinding } from '../../core/checker.ts';
import type { Checker, Finding } from '../../core/checker.ts';
import { CallTracker } from '../../core/history/call.ts';
import type { Op } from '../../core/history/op.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import { Budget } from '../../core/util/files.ts';
import { CHECKED, isCustom, LISTED } from './history.ts';
import type { CustomCall } from './history.ts';

/** @param listed for each time that the item is listed: how often it was processed. @returns what is wrong with it */
type Rule = (isAccepted: boolean, listed: readonly number[]) => string | null;

export const ITEM_RULES: Readonly<Record<string, readonly [claim: string, Rule]>> = {
  'no-lost-items': [
    'nothing that was accepted is lost',
    (isAccepted, listed) => (isAccepted && listed.length === 0 ? 'was accepted, but is not listed' : null),
  ],
  'no-duplicates': [
    'nothing takes effect twice',
    (_isAccepted, [processed = 0, ...more]) => {
      if (more.length > 0) return `is listed ${more.length + 1} times`;
      return processed > 1 ? `was processed ${processed} times` : null;
    },
  ],
  'all-processed': [
    'everything that was accepted is processed in the end',
    (isAccepted, listed) =>
      isAccepted && listed.length > 0 && listed.every((count) => count === 0) ? 'was never processed' : null,
  ],
};

export const ITEM_CLAIMS = {
  'no-lost-items': z.boolean().optional(),
  'no-duplicates': z.boolean().optional(),
  'all-processed': Budget.describe('how long items may take after the clients have stopped'),
};

const NO_COUNT = 'list gives no count in `processed`, so a second effect on one item would not show';
/** By claim and kind of list: what a pass does not mean. */
const UNSEEN: Readonly<Record<string, readonly string[]>> = {
  'no-duplicates ids': [NO_COUNT],
  'no-duplicates flags': [NO_COUNT],
  'all-processed ids': ['list gives bare ids, so each listed item counts as processed'],
};

/** Fewer accepted items prove little. */
const ITEMS_MIN = 10;

export function itemCheckers(claims: RunClaims): readonly Checker[] {
  return Object.entries(ITEM_RULES)
    .filter(([name]) => name in claims)
    .map(([name, [claim, rule]]) => ({
      name,
      claim,
      category: name === 'all-processed' ? 'calls' : 'safety',
      begin: (_nodes, share) => {
        const items = share(Items);
        return { add: () => undefined, evaluate: () => items.judge(name, rule) };
      },
    }));
}

/** The checker of a user's check. It repeats what the check said at its last try. */
export function checkerOf(name: string): Checker {
  return {
    name,
    claim: name,
    begin: () => {
      let finding = createUnknownFinding('the check has not run');
      const add = (op: Op): void => {
        if (!CHECKED.is(op) || op.value.name !== name) return;
        const { error, tries } = op.value;
        const violations = error === undefined ? [] : [{ what: error, at: op.time, node: null }];
        finding = {
          ...createFinding(violations, ''),
          detail:
            error === undefined
              ? `held at try ${tries}`
              : `failed in all ${tries} tries; the last error follows`,
        };
      };
      return { add, evaluate: () => finding };
    },
  };
}

class Items {
  readonly #pairing = new CallTracker();
  readonly #submitted: CustomCall[] = [];
  readonly #listed = new Map<string, readonly number[]>();
  /** the calls `submit` of the workloads that have a final list */
  readonly #complete = new Set<string>();
  #shows: 'ids' | 'flags' | undefined;
  #error: string | undefined;

  add(op: Op): void {
    const call = this.#pairing.add(op);
    if (isCustom(call) && call.f.endsWith('.submit')) this.#submitted.push({ ...call, output: null });
    if (!LISTED.is(op)) return;
    const { workload, items, shows, error } = op.value;
    this.#shows ??= shows;
    this.#error ??= error;
    if (error === undefined) this.#complete.add(`${workload}.submit`);
    for (const [id, count] of items) this.#listed.set(id, [...(this.#listed.get(id) ?? []), count]);
  }

  judge(name: string, rule: Rule): Finding {
    if (this.#complete.size === 0 && this.#error === undefined)
      return createUnknownFinding('the run ended before the final list');
    const calls = this.#submitted.filter(({ f }) => this.#complete.has(f));
    const violations = calls.flatMap(({ input: { id }, outcome, node, invokedAt: at }) => {
      const wrong = rule(outcome === 'ok', this.#listed.get(id) ?? []);
      return wrong === null
        ? []
        : { what: `${id}, submitted at ${(at / 1000).toFixed(1)} s, ${wrong}`, at, node };
    });
    const accepted = calls.filter(({ outcome }) => outcome === 'ok').length;
    const counted =
      violations.length === 0
        ? `true of all ${accepted} accepted items`
        : `NOT true of ${violations.length} of ${calls.length} items`;
    const detail = [counted, ...((violations.length === 0 && UNSEEN[`${name} ${this.#shows}`]) || [])].join(
      '; ',
    );
    return requireCoverage(
      { ...createFinding(violations, '', { accepted }), detail },
      [this.#error === undefined, `list failed in the end: ${this.#error}`],
      [this.#error !== undefined || accepted >= ITEMS_MIN, `only ${accepted} items were accepted and listed`],
    );
  }
}
