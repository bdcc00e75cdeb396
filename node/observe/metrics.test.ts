import type { LatticeApi, NodeStatus, WriteOutcomeWithRoot } from '../ports.ts';
import type { LatticeEvent } from '../protocol/events.ts';
import type { Digest, NodeId } from '../protocol/ids.ts';
import { NodeMetrics, instrumentApi } from './metrics.ts';

const peer = '12D3KooWPeer' as NodeId;
const root = 'a'.repeat(64) as Digest;
const lung = 'http' as const;
const reason = 'any text at all';

const EVENTS: readonly LatticeEvent[] = [
  { type: 'lung', lung, state: 'up', reason },
  { type: 'mode', from: 'P2P', to: 'HTTP', reason: 'p2p_silent_http_answers' },
  { type: 'mode', from: 'HTTP', to: 'P2P', reason },
  { type: 'forced', mode: null },
  { type: 'peer', peer, lung, from: 'alive', to: 'dead', reason },
  { type: 'root', root, size: 1, cause: 'gossip' },
  { type: 'divergence', peer, lung, local: root, remote: root },
  {
    type: 'reconciliation',
    peer,
    lung,
    strategy: 'descent',
    pulled: 3,
    pushed: 2,
    roundTrips: 2,
    tookMs: 14,
    outcome: 'equal',
    reason,
  },
  { type: 'conflict', key: 'secret-ish key', siblings: 1 },
  { type: 'damaged', values: 2, unrepaired: 3 },
  { type: 'refused', peer, lung, what: 'message', reason },
];

it('counts every event, without a peer, key or reason in the labels', async () => {
  const metrics = new NodeMetrics({ getStatus: () => null }, { includeProcessMetrics: false });
  EVENTS.forEach((event, i) => metrics.observe({ id: i + 1, at: 0, event }));
  const text = await metrics.scrape();
  expect(text).toContain(
    'aethel_mode_switches_total{from="P2P",to="HTTP",reason="p2p_silent_http_answers"} 1',
  );
  expect(text).toContain('aethel_mode_switches_total{from="HTTP",to="P2P",reason="other"} 1');
  expect(text).toContain('aethel_reconciliations_total{lung="http",rung="descent",outcome="equal"} 1');
  expect(text).toContain('aethel_reconciled_records_total{lung="http",direction="pulled"} 3');
  expect(text).toContain('aethel_root_changes_total{cause="gossip"} 1');
  expect(text).toContain('aethel_refused_total{lung="http",what="message"} 1');
  expect(text).toContain('aethel_conflicts_total 1');
  expect(text).toContain('aethel_damaged_values_total 2');
  for (const unbounded of [peer, root, reason, 'secret-ish']) expect(text).not.toContain(unbounded);
});

it('reads the gauges at each scrape', async () => {
  let mode: NodeStatus['mode'] = 'P2P';
  const metrics = new NodeMetrics({ getStatus: () => statusIn(mode) }, { includeProcessMetrics: false });
  expect(await metrics.scrape()).toContain('aethel_sync_mode{mode="P2P"} 1');
  mode = 'HTTP';
  const text = await metrics.scrape();
  expect(text).toContain('aethel_sync_mode{mode="P2P"} 0');
  expect(text).toContain('aethel_sync_mode{mode="HTTP"} 1');
  expect(text).toContain('aethel_peers{lung="p2p",state="dead"} 1');
  expect(text).toContain('aethel_peers{lung="http",state="alive"} 1');
  expect(text).toContain('aethel_state_keys 7');
});

it('tells why the node is not ready, who counts, and how full the state is', async () => {
  const checks = ['store', 'clock', 'lungs', 'stopping'].map((name) => ({
    name,
    blocksReadiness: true as const,
  }));
  const conditions = checks.slice(1).map((check) => ({ ...check, text: '', remedy: '' }));
  const metrics = new NodeMetrics(
    { getStatus: () => ({ ...statusIn('NONE'), conditions }), listChecks: () => checks },
    { includeProcessMetrics: false },
  );
  const text = await metrics.scrape();
  expect(text.match(/aethel_not_ready{reason="\w+"} 1/g)).toEqual([
    'aethel_not_ready{reason="clock"} 1',
    'aethel_not_ready{reason="lungs"} 1',
    'aethel_not_ready{reason="stopping"} 1',
  ]);
  expect(text).toContain('aethel_not_ready{reason="store"} 0');
  expect(text).toContain('aethel_members{state="counted"} 2');
  expect(text).toContain('aethel_members{state="silent"} 1');
  expect(text).toContain('aethel_zone_info{zone="a"} 1');
  expect(text).toContain('aethel_zone_members{zone="b",state="counted"} 1');
  expect(text).toContain('aethel_zone_members{zone="b",state="reachable"} 0');
  expect(text).toContain('aethel_state_siblings 2');
  expect(text).toContain('aethel_state_tombstones 3');
  expect(text).toContain('aethel_unequal_peers 1');
  expect(text).toContain('aethel_confirmed_records 4');
  expect(text).toContain('aethel_state_bytes{in="store"} 6');
  expect(text).toContain('aethel_state_bytes_max{in="memory"} 9');
  expect(text).not.toContain('aethel_state_bytes_max{in="store"}');
  expect(text).toMatch(/aethel_build_info{version="\d+\.\d+\.\d+"} 1/);
});

it('reports the age of the newest evidence of each lung', async () => {
  let http: readonly (number | null)[] = [5_000, null, 1_250];
  const metrics = new NodeMetrics(
    { getStatus: () => statusIn('P2P', http) },
    { includeProcessMetrics: false },
  );
  const text = await metrics.scrape();
  expect(text).toContain('aethel_evidence_age_seconds{lung="http"} 1.25');
  expect(text).not.toContain('aethel_evidence_age_seconds{lung="p2p"}');
  http = [null];
  expect(await metrics.scrape()).not.toContain('aethel_evidence_age_seconds{');
});

it('counts the bytes of each lung by direction and kind', async () => {
  const metrics = new NodeMetrics({ getStatus: () => null }, { includeProcessMetrics: false });
  const p2p = metrics.createByteCounter('p2p');
  const overHttp = metrics.createByteCounter('http');
  p2p('out', 'beat', 72);
  p2p('out', 'beat', 72);
  overHttp('in', 'poll', 400);
  const text = await metrics.scrape();
  expect(text).toContain('aethel_lung_bytes_total{lung="p2p",direction="out",kind="beat"} 144');
  expect(text).toContain('aethel_lung_bytes_total{lung="http",direction="in",kind="poll"} 400');
});

it("measures durations in seconds, and ends every metric's name in its unit", async () => {
  const metrics = new NodeMetrics({ getStatus: () => null }, { includeProcessMetrics: false });
  metrics.observeStep(0.000_04);
  metrics.observeFlush(0.000_3);
  const text = await metrics.scrape();
  expect(text).toContain('aethel_step_duration_seconds_bucket{le="0.00005"} 1');
  expect(text).toContain('aethel_commit_duration_seconds_sum 0.0003');
  const counters = [...text.matchAll(/^# TYPE (\S+) counter$/gm)].map(([, name]) => name);
  expect(counters.length).toBeGreaterThan(5);
  for (const name of counters) expect(name).toMatch(/^aethel_\w+_total$/);
});

it('includes the metrics of the process', async () => {
  const text = await new NodeMetrics({ getStatus: () => null }).scrape();
  expect(text).toContain('process_resident_memory_bytes');
  expect(text).toContain('nodejs_eventloop_lag_seconds');
});

it('passes on the options of a read', () => {
  const metrics = new NodeMetrics({ getStatus: () => null }, { includeProcessMetrics: false });
  const echo = { read: (...given: unknown[]) => given } as unknown as LatticeApi;
  expect(instrumentApi(echo, metrics).read('k', { isForProof: true })).toEqual(['k', { isForProof: true }]);
});

it('counts writes by outcome, and passes them on unchanged', async () => {
  const metrics = new NodeMetrics({ getStatus: () => null }, { includeProcessMetrics: false });
  const outcomes: (WriteOutcomeWithRoot | Error)[] = [
    { ok: true, written: [], root, acks: 1 },
    { ok: false, reason: 'not-found', key: 'a', index: 0, winner: null, root },
    new Error('disk'),
  ];
  const api = instrumentApi(
    {
      write: async () => {
        const next = outcomes.shift();
        if (next === undefined || next instanceof Error) throw next ?? new Error('no more');
        return next;
      },
      getStatus: () => statusIn('NONE'),
    } as unknown as LatticeApi,
    metrics,
  );
  const entries = [
    { key: 'a', value: '1' },
    { key: 'b', value: '2' },
  ];
  expect(await api.write(entries, null, null)).toEqual({ ok: true, written: [], root, acks: 1 });
  expect(await api.write(entries, null, null)).toEqual({
    ok: false,
    reason: 'not-found',
    key: 'a',
    index: 0,
    winner: null,
    root,
  });
  await expect(api.write(entries, null, null)).rejects.toThrow('disk');
  expect(api.getStatus().mode).toBe('NONE');
  const text = await metrics.scrape();
  for (const outcome of ['ok', 'not-found', 'failed']) {
    expect(text).toContain(`aethel_writes_total{outcome="${outcome}"} 2`);
  }
  expect(text).toContain('aethel_write_duration_seconds_count 1');
});

const silentMember: NodeStatus['members']['absent'][number] = { id: peer, silentMs: 1, lastSeenAtMs: 1 };

function statusIn(mode: NodeStatus['mode'], heardMs: readonly (number | null)[] = [1]): NodeStatus {
  return {
    name: 'n',
    slot: null,
    zone: 'a',
    peerId: peer,
    p2p: { enabled: true, started: true, error: null, topic: 't', listenMultiaddrs: [], bootstrapPeers: [] },
    httpUrls: [],
    isDialOutOnly: false,
    addressFailures: [],
    mode,
    forcedMode: null,
    modeSince: 0,
    lastSwitch: null,
    root,
    usage: { memory: { bytes: 5, maxBytes: 9 }, store: { bytes: 6, maxBytes: Infinity } },
    size: 7,
    siblings: 2,
    tombstones: 3,
    peers: heardMs.map((timeSinceLastSeenMs) => ({
      peerId: peer,
      zone: 'b',
      url: null,
      p2p: { state: 'dead', timeSinceLastSeenMs: null, rttMs: null },
      http: { state: 'alive', timeSinceLastSeenMs, rttMs: 1 },
      root: 'b'.repeat(64) as Digest,
      isDialOutOnly: false,
      stableSerial: 4,
    })),
    members: {
      admitted: null,
      activeView: null,
      countedIds: [],
      isMember: true,
      counted: 2,
      majority: 2,
      zones: [{ name: 'b', counted: 1, reachable: 0 }],
      absent: [silentMember],
    },
    unconfirmedWrites: 3,
    localHealth: 1,
    conditions: [],
  };
}
