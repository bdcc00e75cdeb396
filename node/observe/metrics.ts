/**
 * Defines the node's Prometheus metrics, in a registry that belongs to this node alone. Counters are incremented by
 * events, gauges are read from the node's status at each scrape, and durations are reported by the code that measures
 * them. Each label has a few fixed values, and never contains a peer id, a key or free text.
 *
 * Some terms that the metrics use:
 * - A lung is one of the node's two transports, P2P or HTTP. The sync mode is the lung that currently carries data.
 * - The core is the node's protocol logic, which handles one input in each step.
 * - A reconciliation is a session in which two nodes compare their states and repair the difference. The label `rung`
 *   is the strategy that the session used.
 * - The Merkle root is a hash of a node's whole state, so two nodes with the same root have the same records.
 * - A commit is a flush of changes to the disk.
 */
import { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from 'prom-client';
import type { ProblemSlug } from '../errors.ts';
import type { TrafficCounter, LatticeApi, Logger, NodeStatus, OperatorAction } from '../ports.ts';
import type { HealthCheck } from './condition-watch.ts';
import { guardObserver } from './guard.ts';
import type { DroppedLines } from './logger.ts';
import type { WriteOutcome } from '../protocol/inputs-effects.ts';
import type { TimestampedEvent, LinkState, LungName, SyncMode } from '../protocol/events.ts';
import { VERSION } from '../version.ts';
import type { Traces } from './traces.ts';

export interface MetricsDependencies {
  /** Returns the node's current status, or null while the node is still being assembled. */
  readonly getStatus: () => NodeStatus | null;
  /** Returns all health checks, so that a check that finds no problem can be reported as 0. */
  readonly listChecks?: () => readonly Pick<HealthCheck, 'name' | 'blocksReadiness'>[];
  /** Returns the TLS certificates that are in use, each with the name of its setting and its expiry time. */
  readonly listCertificates?: () => readonly { readonly setting: string; readonly untilMs: number }[];
  /** Returns how many log lines have been lost since the start. */
  readonly listDroppedLines?: () => readonly DroppedLines[];
  /** Receives an error when a metric rejects a value. Without a logger, such a value is dropped silently. */
  readonly logger?: Pick<Logger, 'error'>;
}

export interface MetricsOptions {
  /**
   * Whether to include the process's metrics for CPU, memory, the event loop and garbage collection. The default is
   * true.
   */
  readonly includeProcessMetrics?: boolean;
}

/** The outcome of a write. `failed` means that the write ended with an error and was not acknowledged. */
type WriteResult = 'ok' | Extract<WriteOutcome, { ok: false }>['reason'] | 'failed';

const SYNC_MODES: readonly SyncMode[] = ['P2P', 'HTTP', 'NONE'];

/** The known reasons for a change of the sync mode. Any other reason is counted as `other`. */
const MODE_CHANGE_REASONS = [
  'p2p_reaches_members',
  'p2p_silent_http_answers',
  'both_lungs_silent',
  'forced_p2p',
  'forced_http',
  'forced_p2p_reaches_nobody',
  'forced_http_reaches_nobody',
];

const LUNGS: readonly LungName[] = ['p2p', 'http'];
const LINK_STATES: readonly LinkState[] = ['unknown', 'alive', 'suspect', 'dead'];

/** A step of the core normally takes microseconds. A step that takes more than 10 ms delays heartbeats. */
const STEP_BUCKETS_SECONDS = [0.000_01, 0.000_05, 0.000_1, 0.000_5, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5];

/** A flush to disk takes 0.2–0.3 ms on the machine that runs the project's benchmarks. */
const COMMIT_BUCKETS_SECONDS = [0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 2];

const RECONCILIATION_BUCKETS_SECONDS = [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5];

/** How often the event loop's delay is sampled. The default of 10 ms would wake an idle node 100 times a second. */
const EVENT_LOOP_SAMPLE_INTERVAL_MS = 1_000;

/**
 * Holds the metrics of one node. docs/reference/metrics.md lists them. Users depend on their names, which therefore
 * must not change.
 */
export class NodeMetrics {
  readonly #registry = new Registry();
  readonly #dependencies: MetricsDependencies;

  readonly #modeChanges = this.#createCounter(
    'aethel_mode_switches_total',
    'Changes of the sync mode, which is the transport that carries the data',
    ['from', 'to', 'reason'],
  );
  readonly #rootChanges = this.#createCounter(
    'aethel_root_changes_total',
    'Changes of the Merkle root, by the source of the records',
    ['cause'],
  );
  readonly #peerHealthChanges = this.#createCounter(
    'aethel_peer_changes_total',
    'Changes of a peer’s health (alive, suspect or dead), by transport',
    ['lung', 'to'],
  );
  readonly #lungChanges = this.#createCounter(
    'aethel_lung_changes_total',
    'Times that a transport (lung) came up or went down',
    ['lung', 'state'],
  );
  readonly #divergences = this.#createCounter(
    'aethel_divergences_total',
    'Times that a peer was found to have a different Merkle root',
    ['lung'],
  );
  readonly #reconciliations = this.#createCounter(
    'aethel_reconciliations_total',
    'Finished reconciliations, in which this node and a peer compare and repair their data',
    ['lung', 'rung', 'outcome'],
  );
  readonly #reconciliationStrategies = this.#createCounter(
    'aethel_reconciliation_rungs_total',
    'Strategies that reconciliations used; the label rung is the strategy',
    ['lung', 'rung', 'reason'],
  );
  readonly #recordsPushedOverHttp = this.#createCounter(
    'aethel_hedged_records_total',
    'New records sent over HTTP, in P2P mode, to members that gossip did not reach in time; counted for each member',
    [],
  );
  readonly #reconciledRecords = this.#createCounter(
    'aethel_reconciled_records_total',
    'Records sent or received during reconciliations',
    ['lung', 'direction'],
  );
  readonly #conflicts = this.#createCounter(
    'aethel_conflicts_total',
    'Keys found with concurrent writes',
    [],
  );
  readonly #disputedValues = this.#createCounter(
    'aethel_disputed_values_total',
    'Values that a member reported as replaced or deleted without a signed record as proof. This node kept them',
    [],
  );
  readonly #damagedValues = this.#createCounter(
    'aethel_damaged_values_total',
    'Large values that a read or the background check found damaged in the store',
    [],
  );
  readonly #refusals = this.#createCounter('aethel_refused_total', 'Peers and messages that were refused', [
    'lung',
    'what',
  ]);
  readonly #httpProblems = this.#createCounter(
    'aethel_http_problems_total',
    'Client requests that ended with an error response, by problem type',
    ['problem'],
  );
  readonly #lungBytes = this.#createCounter(
    'aethel_lung_bytes_total',
    'Bytes exchanged with members. HTTP counts all socket bytes inside TLS. P2P counts only payloads, and ' +
      'leaves out relayed gossip',
    ['lung', 'direction', 'kind'],
  );
  readonly #droppedLogLines = this.#createCounter(
    'aethel_log_lines_dropped_total',
    'Log lines that were not written',
    ['sink', 'reason'],
  );
  readonly #auditEvents = this.#createCounter('aethel_audit_events_total', 'Lines added to the audit log', [
    'action',
  ]);
  readonly #writtenEntries = this.#createCounter(
    'aethel_writes_total',
    'Entries that clients sent to this node for writing',
    ['outcome'],
  );

  readonly #stepDuration = this.#createHistogram(
    'aethel_step_duration_seconds',
    'Time that the replication protocol takes to process one input',
    STEP_BUCKETS_SECONDS,
  );
  readonly #commitDuration = this.#createHistogram(
    'aethel_commit_duration_seconds',
    'Time from the request of a commit until it is durable',
    COMMIT_BUCKETS_SECONDS,
  );
  readonly #writeDuration = this.#createHistogram(
    'aethel_write_duration_seconds',
    'Time from the request of a write until it is acknowledged',
    COMMIT_BUCKETS_SECONDS,
  );
  readonly #reconciliationDuration = this.#createHistogram(
    'aethel_reconciliation_duration_seconds',
    'Duration of one reconciliation with a peer',
    RECONCILIATION_BUCKETS_SECONDS,
  );

  readonly #syncMode = this.#createGauge('aethel_sync_mode', '1 for the node’s current sync mode', ['mode']);
  readonly #notReadyReasons = this.#createGauge(
    'aethel_not_ready',
    '1 for each reason why the node is not ready',
    ['reason'],
  );
  readonly #memberCounts = this.#createGauge(
    'aethel_members',
    'Members that count for write quorums (w=), and members that have stopped responding',
    ['state'],
  );
  readonly #unconfirmedWrites = this.#createGauge(
    'aethel_unconfirmed_writes',
    'Keys written or deleted at this node that are not yet known to be on a majority of the members',
    [],
  );
  readonly #zoneInfo = this.#createGauge('aethel_zone_info', 'Always 1; the label is the zone of this node', [
    'zone',
  ]);
  readonly #zoneMemberCounts = this.#createGauge(
    'aethel_zone_members',
    'Members in each zone that count for write quorums (w=), and how many of them are reachable now',
    ['zone', 'state'],
  );
  readonly #warningCount = this.#createGauge(
    'aethel_warnings',
    'Number of active warnings; /ready lists them',
    [],
  );
  readonly #degradedConditions = this.#createGauge(
    'aethel_degraded',
    '1 for each warning that the node has',
    ['condition'],
  );
  readonly #certificateExpiry = this.#createGauge(
    'aethel_certificate_expiry_timestamp_seconds',
    'Unix time at which the first TLS certificate in the file of this setting expires',
    ['setting'],
  );
  readonly #keyCount = this.#createGauge('aethel_state_keys', 'Keys that have a value', []);
  readonly #siblingCount = this.#createGauge(
    'aethel_state_siblings',
    'Values that lost a write conflict, and are kept until the next write of their key',
    [],
  );
  readonly #tombstoneCount = this.#createGauge(
    'aethel_state_tombstones',
    'Records of deletes (tombstones) that have not been purged yet',
    [],
  );
  readonly #stateBytes = this.#createGauge('aethel_state_bytes', 'Approximate size of the records', ['in']);
  readonly #maxStateBytes = this.#createGauge(
    'aethel_state_bytes_max',
    'Limit on the size of the records; absent if there is no limit',
    ['in'],
  );
  readonly #peerCounts = this.#createGauge('aethel_peers', 'Peers by transport and health', [
    'lung',
    'state',
  ]);
  readonly #divergedPeerCount = this.#createGauge(
    'aethel_unequal_peers',
    'Peers whose Merkle root differed from this node’s root when they were last seen',
    [],
  );
  readonly #confirmedRecords = this.#createGauge(
    'aethel_confirmed_records',
    "The position in this node's store up to which even the slowest peer has confirmed all records",
    [],
  );
  readonly #lastSeenAge = this.#createGauge(
    'aethel_evidence_age_seconds',
    'Time since the last sign of life from any peer, by transport; absent if there has been none',
    ['lung'],
  );

  constructor(dependencies: MetricsDependencies, options: MetricsOptions = {}) {
    this.#dependencies = dependencies;

    const buildInfo = this.#createGauge('aethel_build_info', 'Always 1; the label is the version', [
      'version',
    ]);
    buildInfo.set({ version: VERSION }, 1);

    const { includeProcessMetrics = true } = options;
    if (includeProcessMetrics) {
      collectDefaultMetrics({
        register: this.#registry,
        eventLoopMonitoringPrecision: EVENT_LOOP_SAMPLE_INTERVAL_MS,
      });
    }
  }

  /** Updates the counters for an event of the core. */
  observe({ event }: TimestampedEvent): void {
    switch (event.type) {
      case 'mode':
        this.#modeChanges.inc({
          from: event.from,
          to: event.to,
          reason: MODE_CHANGE_REASONS.includes(event.reason) ? event.reason : 'other',
        });
        return;
      case 'lung':
        this.#lungChanges.inc({ lung: event.lung, state: event.state });
        return;
      case 'peer':
        this.#peerHealthChanges.inc({ lung: event.lung, to: event.to });
        return;
      case 'root':
        this.#rootChanges.inc({ cause: event.cause });
        return;
      case 'divergence':
        this.#divergences.inc({ lung: event.lung });
        return;
      case 'reconciliation':
        this.#reconciliations.inc({ lung: event.lung, rung: event.strategy, outcome: event.outcome });
        this.#reconciledRecords.inc({ lung: event.lung, direction: 'pulled' }, event.pulled);
        this.#reconciledRecords.inc({ lung: event.lung, direction: 'pushed' }, event.pushed);
        this.#reconciliationDuration.observe(event.tookMs / 1000);
        return;
      case 'hedged':
        // To hedge is to send new records over HTTP as well, in case gossip does not deliver them.
        this.#recordsPushedOverHttp.inc(event.records);
        return;
      case 'strategy':
        this.#reconciliationStrategies.inc({ lung: event.lung, rung: event.strategy, reason: event.reason });
        return;
      case 'damaged':
        this.#damagedValues.inc(event.values);
        return;
      case 'disputed':
        this.#disputedValues.inc(event.records);
        return;
      case 'conflict':
        this.#conflicts.inc();
        return;
      case 'refused':
        this.#refusals.inc({ lung: event.lung, what: event.what });
        return;
      // The remaining events have no metric.
      case 'forced':
      case 'limited':
      case 'crowded':
      case 'equivocation':
      case 'caught_up':
      case 'recovered':
      case 'restored':
      case 'member':
      case 'collected':
      case 'deleted_again':
      case 'clock':
      case 'stamps':
      case 'twin':
        return;
    }
  }

  observeAudit({ action }: OperatorAction): void {
    this.#auditEvents.inc({ action });
  }

  observeProblem(problem: ProblemSlug): void {
    this.#httpProblems.inc({ problem });
  }

  observeStep(seconds: number): void {
    this.#stepDuration.observe(seconds);
  }

  observeFlush(seconds: number): void {
    this.#commitDuration.observe(seconds);
  }

  observeWrite(outcome: WriteResult, entryCount: number, seconds: number): void {
    this.#writtenEntries.inc({ outcome }, entryCount);
    if (outcome === 'ok') this.#writeDuration.observe(seconds);
  }

  /** Returns the function with which a lung reports the bytes that it sends and receives. */
  createByteCounter(lung: LungName): TrafficCounter {
    return (direction, kind, bytes) => this.#lungBytes.inc({ lung, direction, kind }, bytes);
  }

  /** Updates the gauges, and returns all metrics in version 0.0.4 of Prometheus's text format. */
  scrape(): Promise<string> {
    this.#updateGauges();

    // The logger keeps the totals itself. A counter cannot be set, so it is reset and then incremented by each total.
    this.#droppedLogLines.reset();
    const droppedLines = this.#dependencies.listDroppedLines?.() ?? [];
    for (const { sink, reason, lines } of droppedLines) this.#droppedLogLines.inc({ sink, reason }, lines);

    return this.#registry.metrics();
  }

  /**
   * Returns the definitions of all registered metrics, for the generated documentation. They are typed as plain objects
   * because prom-client's type is wrong: it omits `labelNames`, and declares `type` as a number.
   */
  listDefinitions(): readonly object[] {
    return this.#registry.getMetricsAsArray();
  }

  #updateGauges(): void {
    const status = this.#dependencies.getStatus();
    if (status === null) return;

    this.#keyCount.set(status.size);
    this.#siblingCount.set(status.siblings);
    this.#tombstoneCount.set(status.tombstones);
    this.#updateReplicationGauges(status);
    this.#updateConditionGauges(status);
    this.#updateCertificateGauges();
    this.#updateMemberGauges(status);
    this.#updateZoneGauges(status);
    this.#updateUsageGauges(status);
    for (const mode of SYNC_MODES) this.#syncMode.set({ mode }, status.mode === mode ? 1 : 0);
    for (const lung of LUNGS) this.#updateLungGauges(status, lung);
  }

  /** Reports how far the peers are in sync with this node. A peer's `root` is null until the peer has reported one. */
  #updateReplicationGauges(status: NodeStatus): void {
    const peersWithKnownRoot = status.peers.filter((peer) => peer.root !== null);
    const divergedPeers = peersWithKnownRoot.filter((peer) => peer.root !== status.root);
    this.#divergedPeerCount.set(divergedPeers.length);

    // In a large cluster, the node stays in contact with only some of the members, its `activeView`. In a small cluster
    // there is no such list, and all peers count.
    const { activeView } = status.members;
    const peersInView = peersWithKnownRoot.filter((peer) => activeView?.includes(peer.peerId) ?? true);
    // A peer's `stableSerial` is the position in this node's store up to which the peer has all records.
    const confirmedPositions = peersInView.map((peer) => peer.stableSerial);
    this.#confirmedRecords.set(confirmedPositions.length === 0 ? 0 : Math.min(...confirmedPositions));
  }

  /** Reports the conditions, which are the problems that the health checks have found. */
  #updateConditionGauges({ conditions }: NodeStatus): void {
    const warnings = conditions.filter((condition) => !condition.blocksReadiness);
    this.#warningCount.set(warnings.length);

    const healthChecks = this.#dependencies.listChecks?.() ?? [];
    for (const { name, blocksReadiness } of healthChecks) {
      const gauge: Gauge = blocksReadiness ? this.#notReadyReasons : this.#degradedConditions;
      const hasCondition = conditions.some((condition) => condition.name === name);
      gauge.labels(name).set(hasCondition ? 1 : 0);
    }
  }

  #updateCertificateGauges(): void {
    const tlsCertificates = this.#dependencies.listCertificates?.() ?? [];
    // One setting may name several certificates. The earliest expiry is set last, so it overwrites the others.
    const latestExpiryFirst = tlsCertificates.toSorted((a, b) => b.untilMs - a.untilMs);
    for (const { setting, untilMs } of latestExpiryFirst)
      this.#certificateExpiry.set({ setting }, untilMs / 1000);
  }

  /** Reports the number of members, how many of them are silent, and how many writes wait for a majority of them. */
  #updateMemberGauges({ members, unconfirmedWrites }: NodeStatus): void {
    this.#memberCounts.set({ state: 'counted' }, members.counted);
    this.#memberCounts.set({ state: 'silent' }, members.absent.length);
    this.#unconfirmedWrites.set(unconfirmedWrites);
  }

  /** Reports the zones, which are the sites or racks over which the members are spread. */
  #updateZoneGauges({ zone, members }: NodeStatus): void {
    if (zone !== null) this.#zoneInfo.set({ zone }, 1);

    // The members choose the names of their zones. The reset removes the series of zones that no longer exist.
    this.#zoneMemberCounts.reset();
    for (const { name, counted, reachable } of members.zones) {
      this.#zoneMemberCounts.set({ zone: name, state: 'counted' }, counted);
      this.#zoneMemberCounts.set({ zone: name, state: 'reachable' }, reachable);
    }
  }

  #updateUsageGauges({ usage }: NodeStatus): void {
    for (const location of ['memory', 'store'] as const) {
      const { bytes, maxBytes } = usage[location];
      this.#stateBytes.set({ in: location }, bytes);
      if (Number.isFinite(maxBytes)) this.#maxStateBytes.set({ in: location }, maxBytes);
    }
  }

  /** Reports the health of the peers on one lung, and how long ago any peer was last seen there. */
  #updateLungGauges({ peers }: NodeStatus, lung: LungName): void {
    const lastSeenAgesMs = peers
      .map((peer) => peer[lung].timeSinceLastSeenMs)
      .filter((ageMs) => ageMs !== null);
    if (lastSeenAgesMs.length === 0) this.#lastSeenAge.remove({ lung });
    else this.#lastSeenAge.set({ lung }, Math.min(...lastSeenAgesMs) / 1000);

    for (const state of LINK_STATES) {
      const peersInState = peers.filter((peer) => peer[lung].state === state);
      this.#peerCounts.set({ lung, state }, peersInState.length);
    }
  }

  #createCounter<L extends string>(name: string, help: string, labelNames: readonly L[]): Counter<L> {
    const counter = new Counter({ name, help, labelNames: [...labelNames], registers: [this.#registry] });
    return this.#guardMethod(name, counter, 'inc');
  }

  #createGauge<L extends string>(name: string, help: string, labelNames: readonly L[]): Gauge<L> {
    const gauge = new Gauge({ name, help, labelNames: [...labelNames], registers: [this.#registry] });
    return this.#guardMethod(name, gauge, 'set');
  }

  #createHistogram(name: string, help: string, buckets: readonly number[]): Histogram {
    const histogram = new Histogram({ name, help, buckets: [...buckets], registers: [this.#registry] });
    return this.#guardMethod(name, histogram, 'observe');
  }

  /**
   * Replaces one method of a metric with a version that never throws. prom-client throws if it does not accept a value.
   * The guarded method drops the value and logs the error instead.
   */
  #guardMethod<Method extends string, Metric extends Record<Method, (...args: never[]) => void>>(
    name: string,
    metric: Metric,
    method: Method,
  ): Metric {
    // The logger is looked up lazily, because the field initialisers create the metrics before the constructor has
    // stored the dependencies.
    const logger: Pick<Logger, 'error'> = { error: (...args) => this.#dependencies.logger?.error(...args) };
    const guardedMethod = guardObserver(name, logger, metric[method].bind(metric));
    return Object.assign(metric, { [method]: guardedMethod });
  }
}

/** Wraps the node's API so that every write is counted, timed and traced. All other methods are passed through. */
export function instrumentApi(
  api: LatticeApi,
  metrics: NodeMetrics,
  traces: Pick<Traces, 'recordWrite'> | null = null,
): LatticeApi {
  return {
    write: (entries, precondition, acks, deadlineMs) => {
      const startedAtMs = performance.now();
      const recordOutcome = (outcome: WriteResult): void => {
        const elapsedSeconds = (performance.now() - startedAtMs) / 1000;
        metrics.observeWrite(outcome, entries.length, elapsedSeconds);
      };

      return api.write(entries, precondition, acks, deadlineMs).then(
        (result) => {
          recordOutcome(result.ok ? 'ok' : result.reason);
          traces?.recordWrite(result, startedAtMs);
          return result;
        },
        (error: unknown) => {
          recordOutcome('failed');
          throw error;
        },
      );
    },
    // Spreading the arguments ensures that no optional argument is dropped, which the compiler would not notice.
    read: (...args) => api.read(...args),
    createProof: (...args) => api.createProof(...args),
    readCommitLog: (...args) => api.readCommitLog(...args),
    readStateSummary: (...args) => api.readStateSummary(...args),
    waitForChange: (...args) => api.waitForChange(...args),
    listEntries: (...args) => api.listEntries(...args),
    listKeys: (...args) => api.listKeys(...args),
    watch: (...args) => api.watch(...args),
    getStatus: (...args) => api.getStatus(...args),
    forceMode: (...args) => api.forceMode(...args),
    addTombstones: (...args) => api.addTombstones(...args),
    applyCertificates: (...args) => api.applyCertificates(...args),
    applyMembershipDecision: (...args) => api.applyMembershipDecision(...args),
    leaveCluster: (...args) => api.leaveCluster(...args),
    waitUntilCaughtUp: (need) => api.waitUntilCaughtUp(need),
    streamBackup: (...args) => api.streamBackup(...args),
    listConditions: (...args) => api.listConditions(...args),
    subscribe: (...args) => api.subscribe(...args),
    computeSpans: (writes) => api.computeSpans(writes),
    hasSpan: (span) => api.hasSpan(span),
    isCutOff: () => api.isCutOff(),
    sign: (...args) => api.sign(...args),
  };
}
