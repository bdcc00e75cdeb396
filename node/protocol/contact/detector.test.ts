import type { NodeId } from '../ids.ts';
import { LocalHealth } from '../local-health.ts';
import { FailureDetector } from './detector.ts';
import { PeerTable } from './peers.ts';

const PEER = 'peer' as NodeId;
const OPTIONS = {
  suspicionMs: 1_000,
  suspectMs: 600,
  idleSuspectMs: 700,
  httpSuspectMs: 3_000,
  httpDeadMs: 25_000,
  beatMs: 250,
  idleHeartbeatMs: 500,
  overdueAfterHeartbeats: 1.5,
  resetSilentLinkAfterHeartbeats: 8,
};

let local: LocalHealth;
beforeEach(() => {
  local = new LocalHealth();
});

describe('the detector over P2P', () => {
  it('knows nothing of a peer that was never heard', () => {
    const detector = newDetector();
    expect(detector.getLinkHealth(PEER, 'p2p').state).toBe('unknown');
    expect(detector.countReachedPeers('p2p')).toBe(0);
    expect(detector.checkTimeouts()).toEqual([]);
  });

  it('suspects after 600 ms of silence, and gives up after 1000 ms', () => {
    const detector = heardAt(0);
    const seen = silence(detector, 0, 1_200, 100);
    expect(seen.map(({ at, to }) => ({ at, to }))).toEqual([
      { at: 600, to: 'suspect' },
      { at: 1_000, to: 'dead' },
    ]);
    expect(detector.countReachedPeers('p2p')).toBe(0);
  });

  it('calls a heartbeat overdue after one and a half of its intervals', () => {
    const detector = heardAt(0);
    expect([375, 376].map((now) => detector.isHeartbeatOverdue(PEER, now))).toEqual([false, true]);
    detector.setIdle(PEER, true);
    expect([750, 751].map((now) => detector.isHeartbeatOverdue(PEER, now))).toEqual([false, true]);
  });

  it('calls a connection mute that carries nothing for eight heartbeats', () => {
    const peers = new PeerTable();
    peers.add(PEER, 0);
    peers.markLinkUp(PEER, 'p2p', 0);
    const detector = new FailureDetector(peers, local, OPTIONS);
    expect([2_000, 2_001].map((now) => detector.isConnectedButSilent(PEER, now))).toEqual([false, true]);
    local.advance(2_001, 1_901);
    expect(detector.isConnectedButSilent(PEER, 2_001)).toBe(false);
    detector.recordMessage(PEER, 'p2p', 2_001, null);
    expect(detector.isConnectedButSilent(PEER, 9_000)).toBe(false);
  });

  it('counts a suspect as reached, and any word clears the suspicion', () => {
    const detector = heardAt(0);
    silence(detector, 0, 700, 100);
    expect(detector.countReachedPeers('p2p')).toBe(1);
    expect(detector.recordMessage(PEER, 'p2p', 750, 2)).toMatchObject({ from: 'suspect', to: 'alive' });
  });

  it('counts a member that was forgotten no more, and again once it is heard', () => {
    const peers = new PeerTable();
    for (const id of [PEER, 'other' as NodeId]) peers.add(id, 0);
    const detector = new FailureDetector(peers, local, OPTIONS);
    detector.recordMessage(PEER, 'p2p', 0, 1);
    detector.recordMessage('other' as NodeId, 'p2p', 0, 1);
    detector.recordMessage(PEER, 'http', 0, 1);
    detector.forget(PEER);
    expect([detector.countReachedPeers('p2p'), detector.countReachedPeers('http')]).toEqual([1, 0]);
    detector.forget(PEER);
    peers.add(PEER, 10);
    detector.recordMessage(PEER, 'p2p', 10, 1);
    detector.recordMessage(PEER, 'p2p', 20, 1);
    expect(detector.countReachedPeers('p2p')).toBe(2);
  });

  it.each([
    { lateMs: 150, suspectAt: 800, deadAt: 1_200 },
    { lateMs: 350, suspectAt: 1_200, deadAt: 2_000 },
  ])('waits longer only while its timers are later than usual: %j', ({ lateMs, suspectAt, deadAt }) => {
    const detector = heardAt(0);
    const seen = [400, 800, 1_200, 1_600, 2_000].flatMap((at) => {
      local.advance(at, at - lateMs);
      return detector.checkTimeouts().map(({ to }) => [to, at]);
    });
    expect(Object.fromEntries(seen)).toEqual({ suspect: suspectAt, dead: deadAt });
  });

  it('does not accuse a peer of our own stall, but notices its silence afterwards', () => {
    const detector = heardAt(0);
    local.advance(60_000, 100);
    expect(detector.checkTimeouts()).toEqual([]);
    expect(silence(detector, 60_000, 61_000, 100)).toEqual([]);
    expect(silence(detector, 61_000, 65_000, 100).map(({ to }) => to)).toEqual(['suspect', 'dead']);
  });

  it('takes a closed connection for certain at once', () => {
    const detector = heardAt(0);
    expect(detector.recordLinkLost(PEER, 'p2p', 'reset')).toMatchObject({
      from: 'alive',
      to: 'dead',
      reason: 'reset',
    });
    expect(detector.recordLinkLost(PEER, 'p2p', 'reset')).toBeNull();
  });
});

describe('the detector over HTTP', () => {
  it('keeps warm evidence for 25 s, and asks for fresh evidence where gossip does not reach', () => {
    const detector = newDetector();
    local.advance(0, 0);
    detector.recordMessage(PEER, 'http', 0, null);
    expect(silence(detector, 0, 10_000, 100)).toEqual([]);
    detector.setServedByHttp(PEER, true);
    expect(detector.checkTimeouts()).toMatchObject([{ lung: 'http', to: 'suspect' }]);
    expect(detector.countReachedPeers('http')).toBe(0);
    expect(silence(detector, 10_000, 25_100, 100)).toMatchObject([{ to: 'dead' }]);
  });

  it('doubts a member that gossip does not reach as soon as a question has stayed without a word', () => {
    const detector = newDetector();
    local.advance(0, 0);
    detector.recordMessage(PEER, 'http', 0, 10);
    detector.setServedByHttp(PEER, true);
    detector.recordPollSent(PEER, 0);
    expect(silence(detector, 0, 300, 100)).toEqual([]);
    expect(detector.recordMessage(PEER, 'http', 300, null)).toBeNull();
    expect(silence(detector, 300, 1_000, 100)).toEqual([]);
    detector.recordPollSent(PEER, 1_000);
    expect(silence(detector, 1_000, 3_000, 100)).toMatchObject([{ at: 2_400, to: 'suspect' }]);
    expect(detector.countReachedPeers('http')).toBe(0);
  });

  it('counts from the oldest question without a word, and gives a far member three round trips', () => {
    const detector = newDetector();
    local.advance(0, 0);
    detector.recordMessage(PEER, 'http', 0, 300);
    detector.setServedByHttp(PEER, true);
    detector.recordPollSent(PEER, 0);
    local.advance(100, 100);
    detector.recordPollSent(PEER, 1_000);
    expect(silence(detector, 100, 2_000, 100)).toMatchObject([{ at: 900, to: 'suspect' }]);
  });

  it('gives a near member no more time because one answer took long', () => {
    const detector = newDetector();
    local.advance(0, 0);
    detector.recordMessage(PEER, 'http', 0, 4);
    detector.recordMessage(PEER, 'http', 0, 700);
    expect(detector.getLinkHealth(PEER, 'http').rttMs).toBe(700);
    detector.setServedByHttp(PEER, true);
    detector.recordPollSent(PEER, 0);
    expect(silence(detector, 0, 2_000, 100)).toMatchObject([{ at: 400, to: 'suspect' }]);
  });

  it('asks no more of one that is only kept warm', () => {
    const detector = newDetector();
    local.advance(0, 0);
    detector.recordMessage(PEER, 'http', 0, null);
    detector.recordPollSent(PEER, 0);
    expect(silence(detector, 0, 2_000, 100)).toEqual([]);
  });

  it('counts a new neighbour that gossip has not reached only if it was heard of late', () => {
    const detector = newDetector();
    local.advance(0, 0);
    detector.setNeighbour(PEER, false);
    detector.setNonNeighbourGrace({ p2p: 60_000, http: 60_000 });
    detector.recordMessage(PEER, 'p2p', 0, null);
    detector.recordMessage(PEER, 'http', 0, null);
    silence(detector, 0, 12_000, 100);
    detector.setNeighbour(PEER, true);
    expect(detector.getLinkHealth(PEER, 'p2p').state).toBe('alive');
    expect(detector.countReachedPeers('p2p')).toBe(0);
    expect(detector.countReachedPeers('http')).toBe(0);
    detector.recordMessage(PEER, 'http', 12_000, null);
    expect(detector.countReachedPeers('http')).toBe(1);
    detector.recordMessage(PEER, 'p2p', 12_000, null);
    silence(detector, 12_000, 12_500, 100);
    expect([detector.countReachedPeers('p2p'), detector.countReachedPeers('http')]).toEqual([1, 1]);
  });

  it('forgives one failed poll, not two', () => {
    const detector = newDetector();
    detector.recordMessage(PEER, 'http', 0, null);
    expect(detector.recordPollFailure(PEER, 'http', 'timeout')).toBeNull();
    expect(detector.countReachedPeers('http')).toBe(1);
    expect(detector.recordPollFailure(PEER, 'http', 'timeout')).toMatchObject({ from: 'alive', to: 'dead' });
    expect(detector.recordMessage(PEER, 'http', 10, null)).toMatchObject({ to: 'alive' });
    expect(detector.recordPollFailure(PEER, 'http', 'timeout')).toBeNull();
  });
});

function newDetector(): FailureDetector {
  const peers = new PeerTable();
  peers.add(PEER, 0);
  return new FailureDetector(peers, local, OPTIONS);
}

function heardAt(now: number): FailureDetector {
  const detector = newDetector();
  local.advance(now, now);
  detector.recordMessage(PEER, 'p2p', now, null);
  return detector;
}

/** Sweeps every `step` ms and hears nothing. */
function silence(detector: FailureDetector, from: number, to: number, step: number) {
  const seen: { at: number; to: string }[] = [];
  for (let now = from + step; now <= to; now += step) {
    local.advance(now, now);
    for (const transition of detector.checkTimeouts()) seen.push({ at: now, ...transition });
  }
  return seen;
}
