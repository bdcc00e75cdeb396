/**
 * P2: the nodes converge. After the clients have stopped, all nodes have one root at the same moment, and all have the
 * same values in the same order. Later roots may differ, because each node purges tombstones by itself.
 */
import { hash } from 'node:crypto';
import { createFinding, LAB_EVENTS, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, CheckerState, Finding, Op } from 'aethel-chaos/plugin';
import { isReserved } from '../../../node/protocol/state/reserved.ts';
import { LATTICE_EVENTS } from '../../observations.ts';

export const convergence: Checker = {
  name: 'convergence',
  claim: 'all nodes end with one root and the same values',
  promises: ['P2'],
  begin: (nodes) => new Convergence(nodes),
};

class Convergence implements CheckerState {
  readonly #nodes: readonly string[];
  readonly #finals = new Map<string, { readonly root: string; readonly values: string }>();
  readonly #marks = new Set<string>();
  /** of the node that is being read */
  #values: string[] = [];

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  add(op: Op): void {
    if (LAB_EVENTS.mark.is(op)) this.#marks.add(op.value);
    for (const { key, records } of LATTICE_EVENTS.entries.is(op) ? op.value : []) {
      const ids = records
        .filter(({ value, expiry }) => value !== null && expiry !== true)
        .map(({ id }) => id);
      if (ids.length > 0 && !isReserved(key)) this.#values.push(ids.join());
    }
    if (!LATTICE_EVENTS.final.is(op)) return;
    this.#finals.set(op.node, {
      root: op.value.root,
      values: hash('sha256', this.#values.toSorted().join(' ')),
    });
    this.#values = [];
  }

  evaluate(): Finding {
    const finals = [...this.#finals.values()];
    const differ = (part: 'root' | 'values'): boolean => new Set(finals.map((one) => one[part])).size > 1;
    const isUnlike = differ('values') || (differ('root') && !this.#marks.has('converged'));
    const roots = [...this.#finals].map(([node, { root }]) => `${node} ${root.slice(0, 12)}`).join(', ');
    const violations = isUnlike
      ? [{ what: `the nodes end with different states: ${roots}`, at: null, node: null }]
      : [];
    const unread = this.#nodes.filter((node) => !this.#finals.has(node));
    return requireCoverage(
      createFinding(violations, `final states of ${finals.length} nodes compared`),
      [unread.length === 0, `no final read of ${unread.join(', ')}`],
      [this.#marks.has('recovered'), 'a recovery from a fault'],
    );
  }
}
