/**
 * P8: a root means something. The checker computes each node's final root from its live records, tombstones included.
 * The node must sign that root, report it everywhere, and list exactly those records.
 *
 * The hashes follow docs/reference/protocol.md and use none of the node's code, which would hide its own bugs.
 */
import { hash } from 'node:crypto';
import { createFinding, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, CheckerState, Finding, Op, InferOp, Violation } from 'aethel-chaos/plugin';
import { isReserved } from '../../../node/protocol/state/reserved.ts';
import { LATTICE_EVENTS } from '../../observations.ts';
import type { FinalEntry } from '../../observations.ts';

export const honestRoot: Checker = {
  name: 'honest-root',
  claim: "every node's root matches its entries",
  promises: ['P8'],
  begin: (nodes) => new HonestRoot(nodes),
};

const BUCKET_MAX = 16;
const DIGITS = '0123456789abcdef';

class HonestRoot implements CheckerState {
  readonly #unread: Set<string>;
  readonly #violations: Violation[] = [];
  /** of the node that is being read: the entries of its trie in hex, its keys with a value, and those listed wrongly */
  #leaves: string[] = [];
  #size = 0;
  #unlisted: string[] = [];
  #keys = 0;

  constructor(nodes: readonly string[]) {
    this.#unread = new Set(nodes);
  }

  add(op: Op): void {
    if (LATTICE_EVENTS.entries.is(op)) for (const entry of op.value) this.#addEntry(entry);
    if (LATTICE_EVENTS.final.is(op)) this.#judge(op);
  }

  evaluate(): Finding {
    return requireCoverage(
      createFinding(this.#violations, `roots of up to ${this.#keys} keys recomputed`),
      [this.#unread.size === 0, `no final read of ${[...this.#unread].join(', ')}`],
      [this.#keys > 0, 'a write that must survive'],
    );
  }

  #addEntry({ key, records, listed }: FinalEntry): void {
    if (records.length > 0)
      this.#leaves.push(
        leafOf(
          key,
          records.map(({ id }) => id),
        ),
      );
    // The tombstone of an expiry takes no part in a conflict.
    const shown = records.filter(({ value, expiry }) => value !== null || expiry !== true);
    const hasValue = !isReserved(key) && typeof shown[0]?.value === 'string';
    if (hasValue) this.#size += 1;
    const wanted = hasValue ? [[shown.map(({ value }) => value), shown.length > 1, versionOf(shown)]] : [];
    const found = listed.map(({ values, conflict, version }) => [values, conflict, version]);
    if (JSON.stringify(found) !== JSON.stringify(wanted)) this.#unlisted.push(key);
  }

  #judge({ node, time: at, value }: InferOp<typeof LATTICE_EVENTS.final>): void {
    const { root, size, told, counts, isSteady } = value;
    const object = (what: string): void => void this.#violations.push({ what, at, node });
    const computed = digestOf(this.#leaves.toSorted(), 0);
    // Answers from different moments cannot be compared.
    const other = [root, ...(isSteady ? told : [])].find((one) => one !== computed);
    if (other !== undefined) object(`${node} reports root ${other}, but its records have root ${computed}`);
    const wrong = [size, ...(isSteady ? counts : [])].find((count) => count !== this.#size);
    if (wrong !== undefined) object(`${node} reports ${wrong} keys, but has ${this.#size}`);
    if (isSteady) {
      for (const key of this.#unlisted.slice(0, 100))
        object(`${node} lists ${key} otherwise than its records say`);
      this.#unread.delete(node);
    }
    this.#keys = Math.max(this.#keys, this.#leaves.length);
    [this.#leaves, this.#size, this.#unlisted] = [[], 0, []];
  }
}

function leafOf(key: string, ids: readonly string[]): string {
  const count = ids.length.toString(16).padStart(4, '0');
  return hash('sha256', `aethel/path/v1\0${key}`, 'hex') + count + ids.toSorted().join('');
}

/** @param leaves sorted, with the same first `depth` digits */
function digestOf(leaves: readonly string[], depth: number): string {
  const childOf = (digit: string): string =>
    digestOf(
      leaves.filter((leaf) => leaf[depth] === digit),
      depth + 1,
    );
  // Only a key that is there many times can reach the last digit.
  const isBucket = leaves.length <= BUCKET_MAX || depth === 64;
  const text = isBucket ? `00${leaves.join('')}` : `01${Array.from(DIGITS, childOf).join('')}`;
  return hash('sha256', Buffer.from(text, 'hex'), 'hex');
}

/** The id of the only record, or a hash over all ids of a conflict. */
function versionOf(records: FinalEntry['records']): string | undefined {
  const ids = records.map(({ id }) => id).toSorted();
  return ids.length === 1 ? ids[0] : hash('sha256', `aethel/version/v1\0${ids.join('')}`, 'hex');
}
