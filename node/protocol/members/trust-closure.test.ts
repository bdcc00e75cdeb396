/** The list of members as each node sees it: whoever admitted each other sees the same. */
import * as fc from 'fast-check';
import type { NodeId } from '../ids.ts';
import { computeTrustClosure } from './trust-closure.ts';

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f'] as NodeId[];
const [a, b, c, d] = NAMES as [NodeId, NodeId, NodeId, NodeId];
/** who admits whom */
const pairs = fc.array(fc.tuple(fc.constantFrom(...NAMES), fc.constantFrom(...NAMES)), { maxLength: 15 });

describe('the closure of a node', () => {
  it.each([
    ['itself', [], [a]],
    [
      'whom it admitted, and whom those admitted',
      [
        [a, b],
        [b, c],
      ],
      [a, b, c],
    ],
    [
      'nobody who only admits others',
      [
        [d, a],
        [d, c],
        [a, b],
      ],
      [a, b],
    ],
  ] as const)('has %s', (_what, admitted, expected) => {
    expect([...computeTrustClosure(a, tableOf(admitted), 10)]).toEqual(expected);
  });

  it('is the same for all on it who have a way back, whatever else was certified', async () => {
    await fc.assert(
      fc.property(pairs, (admitted) => {
        const table = tableOf(admitted);
        const closure = computeTrustClosure(a, table, NAMES.length);
        for (const member of closure) {
          const other = computeTrustClosure(member, table, NAMES.length);
          expect([...other].every((id) => closure.has(id))).toBe(true);
          if (other.has(a)) expect([...other].toSorted()).toEqual([...closure].toSorted());
        }
      }),
    );
  });

  it('does not depend on the order in which certificates came', async () => {
    await fc.assert(
      fc.property(pairs, fc.integer({ min: 1, max: 6 }), (admitted, max) => {
        const reversed = tableOf(admitted.toReversed());
        expect([...computeTrustClosure(a, reversed, max)]).toEqual([
          ...computeTrustClosure(a, tableOf(admitted), max),
        ]);
      }),
    );
  });

  it('counts nobody who has left against the limit, and still has those whom they admitted', () => {
    const table = tableOf([
      [a, b],
      [b, c],
      [c, d],
    ]);
    expect([...computeTrustClosure(a, table, 3)]).toEqual([a, b, c]);
    expect([...computeTrustClosure(a, table, 3, (id) => id === b)]).toEqual([a, b, c, d]);
  });

  it('keeps those who are near when somebody admits too many', () => {
    const invented = Array.from({ length: 50 }, (_, i) => `0${i}` as NodeId);
    const table = tableOf([[a, b], [a, d], [b, c], ...invented.map((one) => [d, one] as const)]);
    const closure = computeTrustClosure(a, table, 4);
    expect(closure.size).toBe(4);
    expect([...closure]).toEqual([a, b, d, c]);
  });
});

function tableOf(pairs: readonly (readonly [NodeId, NodeId])[]): ReadonlyMap<NodeId, ReadonlySet<NodeId>> {
  const table = new Map<NodeId, Set<NodeId>>();
  for (const [admitter, member] of pairs) table.set(admitter, (table.get(admitter) ?? new Set()).add(member));
  return table;
}
