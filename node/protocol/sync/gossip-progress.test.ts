import { testIdentity } from '../../../test/support/records.ts';
import { hashLeaf } from '../state/merkle.ts';
import { VersionVector } from '../state/version-vector.ts';
import { ExchangedDots } from './delta.ts';
import { GossipProgress } from './gossip-progress.ts';

const author = testIdentity(1).id;
const OPTIONS = { deliveryMs: 400 };

/** So many writes of one author. */
function seen(count: number): VersionVector {
  const vector = new VersionVector();
  for (let sequence = 1; sequence <= count; sequence += 1) vector.add({ author, sequence });
  return vector;
}

/** Asks at 0, 100, 200 … ms; roots differ from the start. @returns when a session is due, ms; null: not within 8 s */
function dueAt(own: (now: number) => number, theirs: (now: number) => number | null): number | null {
  const flow = new GossipProgress();
  const exchanged = new ExchangedDots();
  for (let now = 0; now <= 8_000; now += 100) {
    const told = theirs(now);
    exchanged.onPeerVector(told === null ? null : seen(told), hashLeaf([]));
    if (
      !flow.checkIsKeepingUp(
        { ...OPTIONS, now, beaconAt: now, rootsDifferSince: 0 },
        seen(own(now)),
        exchanged,
      )
    )
      return now;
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

it('does not conclude from an old report that the member lacks a record', () => {
  const flow = new GossipProgress();
  const exchanged = new ExchangedDots();
  exchanged.onPeerVector(seen(5), hashLeaf([]));
  const carries = (now: number, beaconAt: number): boolean =>
    flow.checkIsKeepingUp({ ...OPTIONS, now, beaconAt, rootsDifferSince: 0 }, seen(10), exchanged);
  expect([carries(0, 0), carries(450, 50), carries(500, 500)]).toEqual([true, true, false]);
});

describe('a node that is far behind', () => {
  function behind() {
    const flow = new GossipProgress();
    const exchanged = new ExchangedDots();
    const look = (now: number, own: number, theirs: number, coming = 0) => {
      exchanged.onPeerVector(seen(theirs), hashLeaf([]));
      const carries = flow.checkIsKeepingUp(
        { ...OPTIONS, now, beaconAt: now, rootsDifferSince: 0 },
        seen(own),
        exchanged,
        () => seen(coming),
      );
      if (!carries) return 'fetches';
      return flow.mayBeBehind ? 'waits' : 'may compare';
    };
    return look;
  }

  it('begins no full comparison on what it knew before it was frozen', () => {
    const look = behind();
    expect([look(0, 5, 10), look(6_000, 20, 900), look(6_400, 20, 950)]).toEqual([
      'may compare',
      'waits',
      'fetches',
    ]);
  });

  it('compares soon after a pause in which it missed nothing', () => {
    const look = behind();
    expect([look(0, 5, 10), look(6_000, 20, 25), look(6_400, 30, 35)].at(-1)).toBe('may compare');
  });

  it('leaves a member alone exactly as long as another one brings the records', () => {
    const look = behind();
    look(0, 5, 900);
    expect([look(400, 50, 950, 900), look(500, 60, 960, 900), look(600, 60, 970)]).toEqual([
      'waits',
      'waits',
      'fetches',
    ]);
  });
});
