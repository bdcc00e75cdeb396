import * as fc from 'fast-check';
import { createSeededRandom } from '../../core/util/random.ts';
import type { AdapterOperation } from './operations.ts';
import { checkConservation, searchBankLinearization, checkLinearizableBank } from './bank.ts';
import type { Observations } from './observations.ts';

type Outcome = AdapterOperation['outcome'];

function observed(operations: readonly AdapterOperation[]): Observations {
  return { operations, readbacks: [], measurements: [], lastHealedAt: null };
}

function transfer(
  key: string,
  invokedAt: number,
  endedAt: number,
  outcome: Outcome = 'ok',
): AdapterOperation {
  return { f: 'transfer', node: 'n', key, value: null, invokedAt, endedAt, outcome };
}

function read(a: number, b: number, invokedAt: number, endedAt: number, bank = -(a + b)): AdapterOperation {
  return { ...transfer('', invokedAt, endedAt), f: 'balances', balances: { a, b, bank } };
}

it.each([
  ['a stale read', [transfer('a', 0, 1), read(0, 0, 2, 3)], 'pass'],
  ['a dirty read of a refused transfer', [transfer('a', 0, 3, 'fail'), read(1, 0, 1, 2)], 'pass'],
  ['a long fork', [transfer('a', 0, 9), transfer('b', 0, 9), read(1, 0, 1, 2), read(0, 1, 1, 2)], 'pass'],
  ['a transfer that happens twice', [transfer('a', 0, 1, 'info'), read(2, 0, 2, 3)], 'pass'],
  ['a lost update', [transfer('a', 0, 2), transfer('b', 1, 3), read(1, 1, 4, 5, -1)], 'fail'],
  ['a read between the halves of a transfer', [transfer('a', 0, 3), read(0, 0, 1, 2, -1)], 'fail'],
])('finds no order for %s', (_name, history, conserved) => {
  expect(checkLinearizableBank(observed(history)).verdict).toBe('fail');
  expect(checkConservation(observed(history)).verdict === 'fail').toBe(conserved === 'fail');
});

it('passes nothing if no money has moved', () => {
  const history = Array.from({ length: 50 }, (_, i) => read(0, 0, i, i));
  expect([
    checkConservation(observed(history)).verdict,
    checkLinearizableBank(observed(history)).verdict,
  ]).toEqual(['unknown', 'unknown']);
});

it('agrees with trying every order', async () => {
  const at = fc.nat(10);
  const took = fc.nat(6);
  const count = fc.nat(2);
  const outcome = fc.constantFrom<Outcome>('ok', 'ok', 'info', 'fail');
  const transfers = fc
    .tuple(fc.constantFrom('a', 'b'), at, took, outcome)
    .map(([key, from, ms, end]) => transfer(key, from, from + ms, end));
  const reads = fc.tuple(count, count, at, took).map(([a, b, from, ms]) => read(a, b, from, from + ms));
  const seen = new Set<boolean>();
  await fc.assert(
    fc.property(fc.array(transfers, { maxLength: 5 }), fc.array(reads, { maxLength: 2 }), (moved, shown) => {
      const isPossible = hasOrder([...moved, ...shown], { a: 0, b: 0 });
      if (shown.length === 2) seen.add(isPossible);
      expect(searchBankLinearization([...moved, ...shown]).status).toBe(
        isPossible ? 'linearizable' : 'impossible',
      );
    }),
    { numRuns: 3_000 },
  );
  expect(seen.size).toBe(2);
});

it('decides 10,000 operations, of which 500 transfers have no answer, with few states for each', () => {
  const random = createSeededRandom(3);
  const held = { a: 0, b: 0 };
  const history = Array.from({ length: 10_000 }, (_, at) => {
    const from = at - 5 * random();
    const to = at + 5 * random();
    if (random() < 0.5) return read(held.a, held.b, from, to);
    const [key, outcome] = [random() < 0.5 ? 'a' : 'b', random() < 0.1 ? 'info' : 'ok'] as const;
    if (outcome === 'ok' || random() < 0.5) held[key] += 1;
    return transfer(key, from, to, outcome);
  });
  const { status, visitedStateCount } = searchBankLinearization(history);
  expect(status).toBe('linearizable');
  expect(visitedStateCount).toBeLessThan(5 * history.length);
  expect(searchBankLinearization([...history, read(held.a - 20, held.b, 9_990, 9_991)]).status).toBe(
    'impossible',
  );
});

/** The definition itself. */
function hasOrder(left: readonly AdapterOperation[], held: Readonly<Record<string, number>>): boolean {
  const acknowledged = left.filter(({ outcome }) => outcome === 'ok');
  if (acknowledged.length === 0) return true;
  return left.some((next) => {
    if (next.outcome === 'fail' || acknowledged.some(({ endedAt }) => endedAt < next.invokedAt)) return false;
    const rest = left.filter((one) => one !== next);
    if (next.f === 'transfer') return hasOrder(rest, { ...held, [next.key]: (held[next.key] ?? 0) + 1 });
    return ['a', 'b'].every((key) => next.balances?.[key] === held[key]) && hasOrder(rest, held);
  });
}
