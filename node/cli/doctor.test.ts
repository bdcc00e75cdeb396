import type { StatusResponse } from '../http/schemas.ts';
import { checkMembers, checkClocksAndVersions, type DoctorFinding } from './doctor.ts';

type Peer = StatusResponse['peers'][number];
const link = (state: Peer['p2p']['state']): Peer['p2p'] => ({ state, last_heard_ms: 1, rtt_ms: 1 });

const peer = (p2p: Peer['p2p']['state'], http: Peer['p2p']['state']): Peer => ({
  peer_id: 'A',
  url: 'http://a:8000',
  p2p: link(p2p),
  http: link(http),
  merkle_root: 'r',
});
const status = { enabled: true, merkle_root: 'r', peers: [] };
const withPeers = (...peers: readonly Peer[]): StatusResponse =>
  ({ ...status, peers }) as unknown as StatusResponse;
const withSilent = (absent: readonly object[]): StatusResponse =>
  ({ ...withPeers(peer('dead', 'dead')), members: { absent } }) as unknown as StatusResponse;

it.each<[string, readonly DoctorFinding[], RegExp, RegExp]>([
  [
    'a member without P2P',
    checkMembers(withPeers(peer('dead', 'alive'))),
    /over HTTP only/,
    /P2P port \(9000/,
  ],
  [
    'a member without HTTP',
    checkMembers(withPeers(peer('alive', 'dead'))),
    /over P2P only/,
    /HTTP port \(8000/,
  ],
  [
    'a member that is gone',
    checkMembers(withSilent([{ peer_id: 'A' }])),
    /is unreachable/,
    /Start that member/,
  ],
  [
    'another clock',
    checkClocksAndVersions([
      { url: 'http://a', version: '1', clockOffsetMs: 100 },
      { url: 'http://b', version: '1', clockOffsetMs: -60_000 },
    ]),
    /http:\/\/b is 60 s behind/,
    /NTP/,
  ],
])('names %s, and says what to do', (_what, findings, text, advice) => {
  const [problem] = findings.filter(({ isFine }) => !isFine);
  expect(problem?.text).toMatch(text);
  expect(problem?.advice).toMatch(advice);
});

it('finds nothing wrong with members that are reached', () => {
  const findings = checkMembers(withPeers(peer('alive', 'alive'), peer('alive', 'unknown')));
  expect(findings.map(({ isFine }) => isFine)).toEqual([true]);
});

it.each([['has left', []]])('finds nothing wrong with a member that %s', (_what, absent) => {
  expect(checkMembers(withSilent(absent))).toMatchObject([
    { isFine: true, text: '0 other members are reachable' },
  ]);
});
