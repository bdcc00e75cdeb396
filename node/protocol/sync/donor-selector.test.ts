/** Who brings what, and for how long it is believed. */
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { Digest, NodeId } from '../ids.ts';
import { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { Exchanged } from './delta.ts';
import { ThroughputWindow } from './throughput-window.ts';
import { THROUGHPUT_WINDOW_MS, SYNC_DEFAULTS } from './options.ts';
import { DonorSelector, type Fetching, type Partner, type Task } from './donor-selector.ts';

const ROOT = 'root' as Digest;
const MISSED = 1_000;
const author = testIdentity(9).id;

function vectorOf(count: number): VersionVector {
  const vector = new VersionVector();
  for (let sequence = 1; sequence <= count; sequence += 1) vector.add({ author, sequence });
  return vector;
}

function partner(id: string, seen: VersionVector | null = vectorOf(MISSED)): Partner {
  const exchanged = new Exchanged();
  if (seen !== null) exchanged.onVector(seen, ROOT);
  return { id: id as NodeId, root: ROOT, exchanged };
}

/** A session with a member that says it has everything. */
function session(peer: string, more: Partial<Fetching> = {}): Fetching {
  const start = { peer: peer as NodeId, lung: 'p2p', at: 0, roots: { local: ROOT, remote: ROOT } } as const;
  return {
    start: { ...start, share: { vector: new VersionVector() } },
    heardAt: null,
    peerRoot: null,
    coming: vectorOf(MISSED),
    throughput: new ThroughputWindow(new VersionVector()),
    ...more,
  };
}

/** A node that has nothing. */
function sharesAt(
  now: number,
  sessions: readonly Fetching[],
  seen = new VersionVector(),
  multiplier = 1,
): DonorSelector {
  const replica = { vector: seen } as unknown as Replica;
  const step = { now, health: { multiplier } } as never;
  return new DonorSelector({ step, replica, sessions: () => sessions, rttMs: () => 0 }, SYNC_DEFAULTS);
}

describe('records that a member brings', () => {
  it('are not asked of another one', () => {
    expect(sharesAt(0, []).taskWith(partner('B'))).toBe('fetch');
    expect(sharesAt(0, [session('A')]).taskWith(partner('B'))).toBe('wait');
    const { elsewhere } = sharesAt(0, [session('A')]).shareOf(partner('B'), 'either', false);
    expect(elsewhere().count).toBe(MISSED);
  });

  it('are asked of another one as soon as the first is silent', () => {
    const { fetchSignMs, fetchSilenceMs } = SYNC_DEFAULTS;
    expect(sharesAt(fetchSignMs + 1, [session('A')]).taskWith(partner('B'))).toBe('fetch');
    const heardAt = 10;
    expect(sharesAt(fetchSignMs + 1, [session('A', { heardAt })]).taskWith(partner('B'))).toBe('wait');
    const later = heardAt + fetchSilenceMs + 1;
    expect(sharesAt(later, [session('A', { heardAt })]).taskWith(partner('B'))).toBe('fetch');
  });

  it('are asked of another one if the first talks all the time and brings next to nothing', () => {
    const now = 1.4 * SYNC_DEFAULTS.fetchPatienceMs;
    const talking = session('A', { heardAt: now });
    expect(sharesAt(now, [talking], vectorOf(5)).taskWith(partner('B'))).toBe('fetch');
    expect(sharesAt(now, [talking], vectorOf(0.8 * MISSED)).taskWith(partner('B'))).toBe('wait');
  });

  it('may take longer by the local health multiplier', () => {
    const taskAt = (now: number, multiplier: number): Task =>
      sharesAt(now, [session('A', { heardAt: 0 })], vectorOf(0), multiplier).taskWith(partner('B'));
    expect([taskAt(900, 1), taskAt(900, 4), taskAt(1_001, 4)]).toEqual(['fetch', 'wait', 'fetch']);
  });

  it('need not be known, if the other one has the same root', () => {
    const asked = session('A', { coming: null });
    expect(sharesAt(0, [asked]).taskWith(partner('B', null))).toBe('wait');
    const other = { ...partner('B', null), root: 'another' as Digest };
    expect(sharesAt(0, [asked]).taskWith(other)).toBe('either');
  });
});

describe('a member that brings large records', () => {
  const NOW = 5_000;
  const value = JSON.stringify('v'.repeat(60_000));
  const large = (sequence: number, by = 9) => testRecord({ author: testIdentity(by), sequence, value });
  /** 1.2 MB, which is 3 MB/s over `THROUGHPUT_WINDOW_MS`. */
  const page = Array.from({ length: 20 }, (_, i) => large(i + 1));

  it('is on time while enough bytes arrive', () => {
    expect(taskAfter({})).toBe('wait');
  });

  it.each([
    ['is silent', { heardAt: NOW - SYNC_DEFAULTS.fetchSilenceMs - 1 }],
    ['brings too few', { records: page.slice(10) }],
    ['brought much, and now only talks', { at: NOW - THROUGHPUT_WINDOW_MS - 1 }],
    ['brings what the other member does not have', { records: page.map((_, i) => large(i + 1, 8)) }],
    ['brings dots that we had', { had: vectorOf(page.length) }],
    ['brings one dot again and again', { records: page.map(() => large(1)) }],
  ])('is late if it %s', (_how, conduct) => {
    expect(taskAfter(conduct)).toBe('fetch');
  });

  /** What to do about B, long after A was asked. A brought `records` at the time `at`. */
  function taskAfter({ records = page, at = NOW, heardAt = NOW, had = new VersionVector() }): Task {
    const throughput = new ThroughputWindow(had);
    throughput.add(records, at);
    return sharesAt(NOW, [session('A', { heardAt, throughput })], vectorOf(page.length)).taskWith(
      partner('B'),
    );
  }
});

it('leaves much to the member that lacks it, and asks a changed one first with a page of one record', () => {
  const behind = partner('B', new VersionVector());
  expect(sharesAt(0, [], vectorOf(MISSED)).taskWith(behind)).toBe('leave');
  const changed = { ...partner('B'), root: 'another' as Digest };
  expect(
    sharesAt(0, [session('A')])
      .shareOf(changed, 'either', false)
      .pageBytes(0),
  ).toBe(0);
  expect(sharesAt(0, []).shareOf(changed, 'fetch', true).pageBytes(0)).toBe(Infinity);
});
