import { testIdentity } from '../../../test/support/records.ts';
import { hashLeaf } from '../state/merkle.ts';
import { VersionVector } from '../state/version-vector.ts';
import { CatchUpMonitor } from './catch-up-monitor.ts';
import { ExchangedDots } from './delta.ts';

const author = testIdentity(1).id;
const LACKED = 10_000;

it.each([
  ['gets a hundredth each time', 1, [100, 200, 300], [true, true, true]],
  ['gets less', 1, [99], [false]],
  ['got much and then nothing', 1, [9_000, 9_000, 9_000, 9_000], [true, true, true, false]],
  ['gets only newer records', LACKED + 1, [2 * LACKED], [false]],
])('judges a member that %s', (_how, first, lasts, verdicts) => {
  const catchUp = new CatchUpMonitor(dots(1, LACKED));
  const exchanged = new ExchangedDots();
  const look = (last: number): boolean => {
    exchanged.onPeerVector(dots(first, last), hashLeaf([]));
    return catchUp.checkProgress(exchanged);
  };
  expect(lasts.map(look)).toEqual(verdicts);
});

function dots(first: number, last: number): VersionVector {
  const vector = new VersionVector();
  for (let sequence = first; sequence <= last; sequence += 1) vector.add({ author, sequence });
  return vector;
}
