import { testIdentity } from '../../../test/support/records.ts';
import { hashLeaf } from '../state/merkle.ts';
import { VersionVector } from '../state/version-vector.ts';
import { Settled } from './delta.ts';
import { Flow } from './flow.ts';

const author = testIdentity(1).id;
const KNOBS = { settleMs: 400 };

/** So many writes of one author. */
function seen(count: number): VersionVector {
  const vector = new VersionVector();
  for (let sequence = 1; sequence <= count; sequence += 1) vector.add({ author, sequence });
  return vector;
}

/** Asks at 0, 100, 200 … ms; roots differ from the start. @returns when a session is due, ms; null: not within 8 s */
function dueAt(own: (now: number) => number, theirs: (now: number) => number | null): number | null {
  const flow = new Flow();
  const settled = new Settled();
  for (let now = 0; now <= 8_000; now += 100) {
    const told = theirs(now);
    settled.hear(told === null ? null : seen(told), hashLeaf([]));
    if (!flow.carries({ ...KNOBS, now, unlikeSince: 0 }, seen(own(now)), settled)) return now;
  }
  return null;
}

describe('a flow of writes', () => {
  it('puts sessions off while the member gets what we had before', () => {
    expect(
      dueAt(
        (now) => 10 + now / 10,
        (now) => 1 + now / 10,
      ),
    ).toBeNull();
  });

  it('puts them off while we get what the member had before', () => {
    expect(
      dueAt(
        (now) => 10 + now / 10,
        (now) => 20 + now / 10,
      ),
    ).toBeNull();
  });

  it('does not hide that something is missing', () => {
    expect(
      dueAt(
        (now) => 10 + now / 10,
        () => 9,
      ),
    ).toBe(400);
    expect(
      dueAt(
        (now) => 10 + now / 10,
        (now) => (now < 1_000 ? 5 + now / 10 : 104),
      ),
    ).toBe(1_600);
  });

  it('needs one: where nothing moves, unlike roots are a difference', () => {
    expect(
      dueAt(
        () => 10,
        () => 10,
      ),
    ).toBe(400);
    expect(
      dueAt(
        (now) => 10 + now / 10,
        () => null,
      ),
    ).toBe(400);
  });
});
