import { readFileSync } from 'node:fs';
import { apiServer } from '../../test/support/api-server.ts';
import { FakeLattice } from '../../test/support/fake-lattice.ts';
import { HandClock } from '../../test/support/hand-clock.ts';
import { talk } from '../../test/support/talk.ts';
import { checkNodeConditions } from '../cli/doctor.ts';
import { HttpProblem } from '../errors.ts';
import type { StatusResponse } from '../http/schemas.ts';
import { ConditionWatch } from '../observe/condition-watch.ts';
import { Incidents } from '../observe/incidents.ts';
import { NodeMetrics } from '../observe/metrics.ts';
import type { LogFields } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { BatchThread } from '../signing/batch-thread.ts';
import { createHealthChecks, type HealthCheckDependencies } from './conditions.ts';

type Parts = ReturnType<typeof healthy>;

const PEER = 'peer' as NodeId;
const DAY_MS = 86_400_000;
const STARTED_AT = Date.now();
const set = Object.assign;
const failing = (part: keyof Parts) => (parts: Parts) => set(parts[part], { failure: 'EIO' });
const members = (report: object) => (parts: Parts) => set(parts.core.getMembersReport(), report);
const certificate = (leftMs: number) => (parts: Parts) =>
  set(parts.settings.config, {
    certificates: [{ subject: 'CN=a', fromMs: 0, untilMs: STARTED_AT + leftMs }],
  });
const refused = (what: 'peer' | 'record' | 'message', peer: NodeId | null) => (parts: Parts) =>
  parts.incidents.observe({ type: 'refused', lung: 'http', what, peer, reason: 'why' });

/** What brings each condition about. The test repeats it every 5 s. */
const CAUSES: Readonly<Record<string, (parts: Parts) => unknown>> = {
  stopping: ({ driver }) => set(driver, { isAcceptingWrites: false }),
  healing: ({ core }) => set(core, { isHealing: true }),
  store: ({ driver }) => set(driver, { failure: new Error('EIO') }),
  identity: ({ core }) => set(core, { writeStopReason: 'a copy runs' }),
  members: members({ isMember: false }),
  clock: ({ core }) => set(core.getClockReport(), { isSane: false }),
  lungs: ({ core }) => set(core.getModeReport(), { mode: 'NONE' }),
  catching_up: ({ core }) => set(core, { initialSync: 'running' }),
  recovering: ({ core }) => set(core, { countsForQuorum: false }),
  member_list: ({ core }) =>
    set(core, {
      getRecoveryReport: () => ({ stage: 'member_list', received: 0, needed: 1, awaited: [PEER] }),
    }),
  member_file: failing('memberFile'),
  memory_quota: ({ core }) => set(core.getSpaceUsage().memory, { bytes: 99 }),
  store_quota: ({ core }) => set(core.getSpaceUsage().store, { bytes: 99 }),
  disk: ({ diskReserve }) => set(diskReserve, { isNearlyFull: true }),
  missing_records: ({ core }) => set(core.getSpaceUsage(), { lacksSpace: true }),
  damaged_values: ({ core }) => set(core.damagedValues, { unreachable: 1 }),
  store_set_aside: (parts) => set(parts, { damagedStoreFiles: ['.'] }),
  member_healing: ({ core }) => set(core.getPeerReports()[0], { isHealing: true }),
  threads: failing('verifier'),
  certificate_expiring: certificate(1.5 * DAY_MS),
  certificate_invalid: certificate(-DAY_MS),
  lost_protection: ({ listLostProtections }) => set(listLostProtections(), ['TLS']),
  test_settings: ({ config }) => set(config.test, { limitsSeed: 0 }),
  reload: failing('settings'),
  second_lung: ({ lungs: { http } }) => set(http, { respondingPeers: [] }),
  discovery: failing('discovery'),
  invented_members: members({ suspects: [{ id: PEER, members: 9 }] }),
  log: failing('logger'),
  audit_log: failing('audit'),
  traces: failing('traces'),
  no_majority: members({ reachable: 1, unreachable: [PEER] }),
  absent_members: members({ counted: 3 }),
  expiry: ({ core }) => set(core, { expirySuspensionReason: 'no clock' }),
  tombstones: ({ core }) => set(core, { listMembersDelayingCollection: () => [PEER] }),
  sync: ({ core }) => set(core.getPeerReports()[0], { root: 'other' }),
  slow_disk: ({ incidents }) => incidents.observeFlush(3),
  addresses: failing('addresses'),
  restart_needed: ({ settings }) => set(settings, { namesNeedingRestart: ['AETHEL_ZONE'] }),
  refused_members: refused('peer', PEER),
  refused_strangers: refused('peer', null),
  refused_records: refused('record', PEER),
  refused_messages: refused('message', PEER),
  message_size: ({ incidents }) =>
    incidents.observe({ type: 'limited', peer: PEER, lung: 'http', bytes: 9, isRecord: true }),
  overloaded: ({ incidents }) => incidents.observeProblem(new HttpProblem('unavailable', 'Busy.')),
  refused_clients: ({ incidents }) => incidents.observeProblem(new HttpProblem('unauthorized', 'No.')),
};

it.each(createHealthChecks({} as HealthCheckDependencies))(
  '$name shows in /ready, the log, a metric, doctor and the manual',
  async (check) => {
    const { name, blocksReadiness = false } = check;
    const { clock, parts, watch, logged } = wholeTable();
    const api = set(new FakeLattice(), { listConditions: () => watch.evaluate() });
    const metrics = new NodeMetrics(
      { getStatus: () => api.getStatus(), listChecks: () => watch.checks },
      { includeProcessMetrics: false },
    );
    expect(Object.keys(CAUSES)).toContain(name);
    for (let n = 0; n < 15; n += 1) {
      CAUSES[name]?.(parts);
      clock.pass(5_000);
    }
    const server = apiServer({ api });
    const url = `http://127.0.0.1:${await server.listen()}`;
    const ready = await talk(`${url}/ready`);
    const status = await talk(`${url}/api/lattice/p2p/status`);
    await server.close();

    expect(logged.map(({ condition }) => condition)).toEqual([name]);
    const { detail, remedy } = logged[0] ?? {};
    expect([ready.status, ready.body]).toMatchObject(
      blocksReadiness
        ? [503, { reasons: [detail] }]
        : [200, { warnings: [`${String(detail)}. ${String(remedy)}`] }],
    );
    expect((await metrics.scrape()).match(/^aethel_(not_ready|degraded)\{.* 1$/gm)).toEqual([
      blocksReadiness ? `aethel_not_ready{reason="${name}"} 1` : `aethel_degraded{condition="${name}"} 1`,
    ]);
    const problems = checkNodeConditions(status.body as StatusResponse).filter(({ isFine }) => !isFine);
    expect(problems).toMatchObject([{ text: detail, advice: remedy }]);
    expect(readFileSync(new URL('../../docs/how-to/monitor.md', import.meta.url), 'utf8')).toContain(
      `\`${name}\``,
    );
  },
);

it.each([
  [null, /^Start the other members\..*AETHEL_LATTICE_NODES/],
  ['node', /^Start more replicas.*--scale.*"node" in AETHEL_DISCOVERY_DNS/],
])('advises an isolated node whose name for discovery is %s on its own settings', (discoveryDns, remedy) => {
  const { clock, parts, logged } = wholeTable();
  set(parts.config, { discoveryDns });
  set(parts.core.getModeReport(), { mode: 'NONE' });

  clock.pass(75_000);
  expect(logged).toMatchObject([{ condition: 'lungs', remedy: expect.stringMatching(remedy) }]);
});

it('a refusal is a warning only if it repeats, and ends by itself', () => {
  const { clock, parts, watch } = wholeTable();
  const counts = [0, 0, 0, 80_000].map((ms) => {
    refused('peer', null)(parts);
    clock.pass(ms);
    return watch.evaluate().length;
  });
  expect(counts).toEqual([0, 0, 1, 0]);
});

it('a refused node is no warning once it is a member', () => {
  const { parts, watch } = wholeTable();
  refused('peer', PEER)(parts);
  set(parts.core, { listCountedMembers: () => [PEER] });
  expect(watch.evaluate()).toEqual([]);
});

it('a member with another root is no warning while it confirms more records', () => {
  const { clock, parts, logged } = wholeTable();
  for (let stableSerial = 0; stableSerial < 10; stableSerial += 1) {
    set(parts.core.getPeerReports()[0], { root: 'other', stableSerial });
    clock.pass(30_000);
  }
  expect(logged).toEqual([]);
});

it('a thread that cannot start is a warning', () => {
  const logger = { error() {}, warn() {}, info() {}, debug() {} };
  const verifier = new BatchThread({ logger, program: new URL('about:blank') });
  const { texts } = watching('threads', { verifier });
  expect(texts()).toEqual([]);
  verifier.start();
  expect(texts()).toEqual([expect.stringMatching(/^a verifier thread died.* \(.*URL/)]);
});

describe('a second lung', () => {
  it.each(['this', 'other'] as const)(
    'is not expected if the %s node may only dial out',
    (dialOutOnlyNode) => {
      const { clock, logged, texts } = lungs({ p2p: false, http: true }, dialOutOnlyNode);
      clock.pass(330_000);
      expect([logged, texts()]).toEqual([[], []]);
    },
  );

  it('that reaches nobody for a while is logged once, and stays a warning until it reaches a member', () => {
    const reached = { p2p: true, http: false };
    const { clock, logged, texts } = lungs(reached);
    clock.pass(30_000);
    expect([logged, texts()]).toEqual([[], []]);
    clock.pass(300_000);
    expect(texts()).toEqual([
      expect.stringMatching(/^no other member is reachable over HTTP, .*proxy\.test:3128/),
    ]);
    reached.http = true;
    clock.pass(10_000);
    expect([logged, texts()]).toEqual([['Degraded', 'Condition ended'], []]);
  });

  it.each([
    [
      { p2p: false, http: true },
      [
        'no other member is reachable over P2P, so replication depends on HTTP alone: ' +
          'if HTTP fails too, this node will be isolated',
      ],
    ],
    [{ p2p: false, http: false }, []],
    [{ p2p: null, http: true }, []],
    [{ p2p: true, http: true }, []],
  ])('with %j gives %j', (reached, expected) => {
    const { clock, texts } = lungs(reached);
    clock.pass(60_000);
    expect(texts()).toEqual(expected);
  });

  it('that fails only briefly is not reported', () => {
    const reached = { p2p: true, http: true };
    const { clock, logged } = lungs(reached);
    for (let n = 0; n < 20; n += 1) {
      reached.http = !reached.http;
      clock.pass(20_000);
    }
    expect(logged).toEqual([]);
  });
});

function lungs(
  reached: { readonly p2p: boolean | null; readonly http: boolean },
  dialOutOnlyNode?: 'this' | 'other',
) {
  const core = {
    getMembersReport: () => ({}),
    getPeerReports: () => [{ p2p: { state: reached.p2p ? 'alive' : 'dead' } }],
  };
  const http = {
    get respondingPeers() {
      return reached.http ? ['a'] : [];
    },
    listProxiesInUse: () => ['http://proxy.test:3128'],
    isDialOutOnly: () => dialOutOnlyNode === 'other',
  };
  const config = { isDialOutOnly: dialOutOnlyNode === 'this' };
  return watching('second_lung', { config, core, lungs: { http, p2p: reached.p2p } });
}

function watching(condition: string, parts: object) {
  const clock = new HandClock();
  const logged: string[] = [];
  const log = (message: string): void => {
    logged.push(message);
  };
  const checks = createHealthChecks(parts as HealthCheckDependencies).filter(
    ({ name }) => name === condition,
  );
  const watch = new ConditionWatch(
    { clock, logger: { error: log, warn: log, info: log, debug: log } },
    checks,
  );
  watch.start();
  return { clock, logged, texts: () => watch.evaluate().map(({ text }) => text) };
}

function wholeTable() {
  const clock = new HandClock();
  const parts = healthy(clock);
  const logged: LogFields[] = [];
  const log = (_message: string, fields: LogFields = {}): void => {
    logged.push(fields);
  };
  const logger = { error: log, warn: log, info: log, debug: log };
  const watch = new ConditionWatch(
    { clock, logger },
    createHealthChecks(parts as unknown as HealthCheckDependencies),
  );
  watch.start();
  return { clock, parts, watch, logged };
}

/** The parts of a node with one other member, on which no check finds anything. */
function healthy(clock: HandClock) {
  const always =
    <T>(value: T) =>
    () =>
      value;
  const alive = { state: 'alive' };
  return {
    config: {
      latticeNodes: ['http://peer'],
      discoveryDns: null,
      stateDir: 'state',
      test: { limitsSeed: null, failpoints: false },
    },
    core: {
      writeStopReason: null,
      damagedValues: { lost: 0, unreachable: 0 },
      initialSync: 'done',
      countsForQuorum: true,
      getRecoveryReport: always(null),
      state: { getRoot: always('root') },
      getMembersReport: always({ isMember: true, counted: 2, reachable: 2, majority: 2, suspects: [] }),
      getPeerReports: always([{ id: PEER, root: 'root', stableSerial: 1, p2p: alive, http: alive }] as const),
      getClockReport: always({ isSane: true, offsetMs: 90_000, against: 'peers' }),
      getModeReport: always({ mode: 'P2P' }),
      getSpaceUsage: always({ memory: { bytes: 0, maxBytes: 100 }, store: { bytes: 0, maxBytes: 100 } }),
      getFreeSpaceAdvice: always('Delete keys.'),
      listMembersDelayingCollection: always([]),
      listCountedMembers: always([]),
    },
    driver: { isAcceptingWrites: true },
    lungs: { http: { respondingPeers: [PEER], listProxiesInUse: always([]) } },
    settings: { config: { certificates: [] }, namesNeedingRestart: [] },
    incidents: new Incidents(clock),
    damagedStoreFiles: [],
    listLostProtections: always<string[]>([]),
    stateWatch: {},
    departure: {},
    diskReserve: {},
    verifier: {},
    logger: {},
    audit: {},
    traces: {},
    discovery: {},
    addresses: {},
    memberFile: {},
  };
}
