/** Who brings what, and for how long it is believed. */
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { Digest, NodeId } from '../ids.ts';
import { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { ExchangedDots } from './delta.ts';
import { ThroughputWindow } from './throughput-window.ts';
import { THROUGHPUT_WINDOW_MS, SYNC_DEFAULTS } from './options.ts';
import { DonorSelector, type RunningSession, type DonorCandidate, type SyncTask } from './donor-selector.ts';

const ROOT = 'root' as Digest;
const MISSED = 1_000;
const author = testIdentity(9).id;

function vectorOf(count: number): VersionVector {
  const vector = new VersionVector();
  for (let sequence = 1; sequence <= count; sequence += 1) vector.add({ author, sequence });
  return vector;
}

function partner(id: string, seen: VersionVector | null = vectorOf(MISSED)): DonorCandidate {
  const exchangedDots = new ExchangedDots();
  if (seen !== null) exchangedDots.onPeerVector(seen, ROOT);
  return { id: id as NodeId, root: ROOT, exchangedDots };
}

/** A session with a member that says it has everything. */
function session(peer: string, more: Partial<RunningSession> = {}): RunningSession {
  const start = {
    peer: peer as NodeId,
    lung: 'p2p',
    startedAt: 0,
    roots: { local: ROOT, remote: ROOT },
  } as const;
  return {
    start: { ...start, share: { initialVector: new VersionVector() } },
    lastResponseAt: null,
    peerRoot: null,
    incomingDots: vectorOf(MISSED),
    throughput: new ThroughputWindow(new VersionVector()),
    ...more,
  };
}

/** A node that has nothing. */
function sharesAt(
  now: number,
  sessions: readonly RunningSession[],
  seen = new VersionVector(),
  multiplier = 1,
): DonorSelector {
  const replica = { vector: seen } as unknown as Replica;
  const step = { now, health: { multiplier } } as never;
  return new DonorSelector({ step, replica, listSessions: () => sessions, getRttMs: () => 0 }, SYNC_DEFAULTS);
}

describe('records that a member brings', () => {
  it('are not asked of another one', () => {
    expect(sharesAt(0, []).chooseTask(partner('B'))).toBe('fetch');
    expect(sharesAt(0, [session('A')]).chooseTask(partner('B'))).toBe('wait');
    const { getDotsFromOtherPeers } = sharesAt(0, [session('A')]).createShare(partner('B'), 'either', false);
    expect(getDotsFromOtherPeers().dotCount).toBe(MISSED);
  });

  it('are asked of another one as soon as the first is silent', () => {
    const { donorFirstResponseTimeoutMs, donorSilenceTimeoutMs } = SYNC_DEFAULTS;
    expect(sharesAt(donorFirstResponseTimeoutMs + 1, [session('A')]).chooseTask(partner('B'))).toBe('fetch');
    const lastResponseAt = 10;
    expect(
      sharesAt(donorFirstResponseTimeoutMs + 1, [session('A', { lastResponseAt })]).chooseTask(partner('B')),
    ).toBe('wait');
    const later = lastResponseAt + donorSilenceTimeoutMs + 1;
    expect(sharesAt(later, [session('A', { lastResponseAt })]).chooseTask(partner('B'))).toBe('fetch');
  });

  it('are asked of another one if the first talks all the time and brings next to nothing', () => {
    const now = 1.4 * SYNC_DEFAULTS.fetchBaseTimeoutMs;
    const talking = session('A', { lastResponseAt: now });
    expect(sharesAt(now, [talking], vectorOf(5)).chooseTask(partner('B'))).toBe('fetch');
    expect(sharesAt(now, [talking], vectorOf(0.8 * MISSED)).chooseTask(partner('B'))).toBe('wait');
  });

  it('may take longer by the local health multiplier', () => {
    const taskAt = (now: number, multiplier: number): SyncTask =>
      sharesAt(now, [session('A', { lastResponseAt: 0 })], vectorOf(0), multiplier).chooseTask(partner('B'));
    expect([taskAt(900, 1), taskAt(900, 4), taskAt(1_001, 4)]).toEqual(['fetch', 'wait', 'fetch']);
  });

  it('need not be known, if the other one has the same root', () => {
    const asked = session('A', { incomingDots: null });
    expect(sharesAt(0, [asked]).chooseTask(partner('B', null))).toBe('wait');
    const other = { ...partner('B', null), root: 'another' as Digest };
    expect(sharesAt(0, [asked]).chooseTask(other)).toBe('either');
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
    ['is silent', { heardAt: NOW - SYNC_DEFAULTS.donorSilenceTimeoutMs - 1 }],
    ['brings too few', { records: page.slice(10) }],
    ['brought much, and now only talks', { at: NOW - THROUGHPUT_WINDOW_MS - 1 }],
    ['brings what the other member does not have', { records: page.map((_, i) => large(i + 1, 8)) }],
    ['brings dots that we had', { had: vectorOf(page.length) }],
    ['brings one dot again and again', { records: page.map(() => large(1)) }],
  ])('is late if it %s', (_how, conduct) => {
    expect(taskAfter(conduct)).toBe('fetch');
  });

  /** What to do about B, long after A was asked. A brought `records` at the time `at`. */
  function taskAfter({
    records = page,
    at = NOW,
    heardAt: lastResponseAt = NOW,
    had = new VersionVector(),
  }): SyncTask {
    const throughput = new ThroughputWindow(had);
    throughput.add(records, at);
    return sharesAt(NOW, [session('A', { lastResponseAt, throughput })], vectorOf(page.length)).chooseTask(
      partner('B'),
    );
  }
});

it('leaves much to the member that lacks it, and asks a changed one first with a page of one record', () => {
  const behind = partner('B', new VersionVector());
  expect(sharesAt(0, [], vectorOf(MISSED)).chooseTask(behind)).toBe('leave');
  const changed = { ...partner('B'), root: 'another' as Digest };
  expect(
    sharesAt(0, [session('A')])
      .createShare(changed, 'either', false)
      .getMaxPageBytes(0),
  ).toBe(0);
  expect(sharesAt(0, []).createShare(changed, 'fetch', true).getMaxPageBytes(0)).toBe(Infinity);
});
