import * as fc from 'fast-check';
import { createSeededRandom } from '../../core/util/random.ts';
import { searchRegisterLinearization } from './linearizability.ts';
import type { RegisterOperation } from './linearizability.ts';
import { itInFull } from '../../test/support/volume.ts';

/** `w a 0 5`, `r - 6 7` (no value), `cas a>b 8 9`; at the end `?`: unknown, `!`: refused, `≠`: a mismatch. */
function historyOf(...lines: readonly string[]): readonly RegisterOperation[] {
  return lines.map((line) => {
    const [f = '', values = '', from, to, end] = line.split(' ');
    const [value = '', expected] = values.split('>').toReversed();
    return {
      f: { w: 'write', r: 'read' }[f] ?? f,
      value: value === '-' ? null : value,
      from: expected,
      invokedAt: Number(from),
      endedAt: Number(to),
      outcome: toOutcome(end),
      isMismatch: end === '≠',
    };
  });
}

function toOutcome(end: string | undefined): 'ok' | 'fail' | 'info' {
  if (end === undefined) return 'ok';
  return end === '?' ? 'info' : 'fail';
}

describe('histories with known verdicts', () => {
  it.each([
    ['nothing', []],
    ['a read before the first write', ['r - 0 1', 'w a 2 3', 'r a 4 5']],
    ['reads on both sides of a slow write', ['w a 0 1', 'w b 2 9', 'r a 3 4', 'r b 5 6']],
    ['an unanswered write that takes effect much later', ['w a 0 1 ?', 'w b 2 3', 'r b 4 5', 'r a 90 91']],
    ['an unanswered write that never does', ['w a 0 1', 'w b 2 3 ?', 'r a 90 91']],
    ['an unanswered write that only an unanswered swap saw', ['w a 0 1 ?', 'cas a>b 2 3 ?', 'r b 4 5']],
    ['a mismatch that only an unanswered write explains', ['w a 0 1', 'w b 2 3 ?', 'cas a>c 4 5 ≠']],
  ])('%s: linearizable', (_name, lines) => {
    expect(searchRegisterLinearization(historyOf(...lines)).status).toBe('linearizable');
  });

  it.each([
    ['a stale read', ['w a 0 1', 'w b 2 3', 'r a 4 5'], 2],
    ['a lost update: two swaps of one value succeed', ['w a 0 1', 'cas a>b 2 5', 'cas a>c 3 6'], 2],
    ['a dirty read of a refused write', ['w a 0 1', 'w b 2 5 !', 'r b 3 4'], 2],
    ['a split brain: two sides keep their values', ['w a 0 3', 'w b 1 2', 'r a 4 5', 'r b 6 7'], 3],
    ['a new value and then the old one', ['w a 0 1', 'w b 2 9', 'r b 3 4', 'r a 5 6'], 3],
    ['a mismatch although the value fits', ['w a 0 1', 'cas a>b 2 3 ≠'], 1],
    ['a value from the future', ['r a 0 1', 'w a 2 3'], 0],
    ['a value that vanishes', ['w a 0 1', 'r - 2 3'], 1],
    ['an unanswered write that takes effect twice', ['w a 0 1 ?', 'r a 2 3', 'w b 4 5', 'r a 6 7'], 3],
  ])('%s: impossible, and the search names the operation', (_name, lines, stuck) => {
    const history = historyOf(...lines);
    expect(searchRegisterLinearization(history)).toMatchObject({
      status: 'impossible',
      blockingOperation: history[stuck],
    });
  });
});

it('agrees with trying every order', async () => {
  const value = fc.constantFrom('a', 'a', 'b', 'b', 'c', 'd');
  const operation = fc
    .record({
      f: fc.constantFrom('read', 'write', 'cas'),
      value,
      from: value,
      invokedAt: fc.nat(12),
      took: fc.nat(6),
      outcome: fc.constantFrom('ok', 'ok', 'info', 'fail'),
    })
    .map(({ took, from, ...rest }) => ({
      ...rest,
      from: rest.f === 'cas' ? from : undefined,
      isMismatch: rest.f === 'cas' && rest.outcome === 'fail' && took > 0,
      endedAt: rest.invokedAt + took,
    }));
  const verdicts = new Set<boolean>();
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 7 }), (history) => {
      const isPossible = hasOrder(history, null);
      verdicts.add(isPossible);
      expect(searchRegisterLinearization(history).status).toBe(isPossible ? 'linearizable' : 'impossible');
    }),
    { numRuns: 3_000 },
  );
  expect(verdicts.size).toBe(2);
});

describe('10,000 operations of ten clients, some unanswered', () => {
  const history = honestHistory(10_000, 10);

  it('are decided with few states for each', () => {
    const { status, visitedStateCount } = searchRegisterLinearization(history);
    expect(status).toBe('linearizable');
    expect(visitedStateCount).toBeLessThan(20 * history.length);
  });

  itInFull('are impossible with one stale read near their end', () => {
    const reads = history.filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
    const early = reads[100];
    const late = reads.at(-100);
    const stale = history.map((one) => (one === late ? { ...one, value: early?.value ?? null } : one));
    expect(searchRegisterLinearization(stale)).toMatchObject({
      status: 'impossible',
      blockingOperation: { invokedAt: late?.invokedAt },
    });
  });

  it('stay undecided beyond the limit of the search', () => {
    expect(searchRegisterLinearization(history, 1_000)).toEqual({
      status: 'undecided',
      visitedStateCount: 1_000,
    });
  });
});

/** The definition itself. */
function hasOrder(left: readonly RegisterOperation[], value: string | null): boolean {
  const acknowledged = left.filter(({ outcome, isMismatch }) => outcome === 'ok' || isMismatch === true);
  if (acknowledged.length === 0) return true;
  return left.some((next) => {
    if (acknowledged.some(({ endedAt }) => endedAt < next.invokedAt)) return false;
    const rest = left.filter((one) => one !== next);
    if (next.outcome === 'fail')
      return next.isMismatch === true && next.from !== value && hasOrder(rest, value);
    const fits = next.f === 'write' || (next.f === 'read' ? next.value : next.from) === value;
    return fits && hasOrder(rest, next.value);
  });
}

/** Each operation takes effect on a real register, at a random moment while it runs. */
function honestHistory(count: number, clients: number): readonly RegisterOperation[] {
  const random = createSeededRandom(7);
  const freeAt = Array.from({ length: clients }, () => 0);
  const timed = Array.from({ length: count }, (_, i) => {
    const invokedAt = (freeAt[i % clients] ?? 0) + random();
    const endedAt = invokedAt + 10 * random();
    freeAt[i % clients] = endedAt;
    return { invokedAt, endedAt, at: invokedAt + random() * (endedAt - invokedAt) };
  });
  let held: string | null = null;
  return timed
    .toSorted((a, b) => a.at - b.at)
    .map(({ invokedAt, endedAt }, i) => {
      const outcome = random() < 0.02 ? 'info' : 'ok';
      if (random() < 0.5) return { f: 'read', value: held, invokedAt, endedAt, outcome };
      if (outcome === 'ok' || random() < 0.5) held = `v${i}`;
      return { f: 'write', value: `v${i}`, invokedAt, endedAt, outcome };
    });
}
