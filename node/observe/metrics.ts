/**
 * The node's metrics for Prometheus, in a registry of their own. Counters follow events, gauges are read from the
 * status at each scrape, and durations are passed in. Labels have few fixed values: never a peer, a key or free text.
 */
import { Counter, Gauge, Histogram, Registry, collectDefaultMetrics } from 'prom-client';
import type { ProblemSlug } from '../errors.ts';
import type { CountBytes, LatticeApi, Logger, NodeStatus, OperatorAction } from '../ports.ts';
import type { Check } from './condition-watch.ts';
import { guardObserver } from './guard.ts';
import type { DroppedLines } from './logger.ts';
import type { WriteOutcome } from '../protocol/inputs-effects.ts';
import type { DatedEvent, LinkState, LungName, SyncMode } from '../protocol/events.ts';
import { VERSION } from '../version.ts';
import type { Traces } from './traces.ts';

export interface MetricsModules {
  /** null until the node is assembled */
  readonly status: () => NodeStatus | null;
  /** all conditions that the status may have */
  readonly checks?: () => readonly Pick<Check, 'name' | 'blocksReadiness'>[];
  /** the TLS certificates in use */
  readonly certificates?: () => readonly { readonly setting: string; readonly untilMs: number }[];
  /** log lines that were lost since the start */
  readonly dropped?: () => readonly DroppedLines[];
  /** reports a value that a metric refuses; absent: the value is dropped silently */
  readonly logger?: Pick<Logger, 'error'>;
}

export interface MetricsOptions {
  /** CPU, memory, event loop and garbage collection of the process; default true */
  readonly withProcess?: boolean;
}

/** The outcome of a write. `failed`: it was not acknowledged. */
type WriteResult = 'ok' | Extract<WriteOutcome, { ok: false }>['reason'] | 'failed';

const MODES: readonly SyncMode[] = ['P2P', 'HTTP', 'NONE'];
/** The core's reasons for a mode change. Any other reason is counted as `other`. */
const SWITCH_REASONS = [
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
/** Steps take microseconds; one above 10 ms delays heartbeats. */
const STEP_BUCKETS = [0.000_01, 0.000_05, 0.000_1, 0.000_5, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5];
/** A flush takes 0.2–0.3 ms on the reference machine. */
const COMMIT_BUCKETS = [0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 2];
const EXCHANGE_BUCKETS = [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5];

/** The metrics of one node. docs/reference/metrics.md lists them; their names are a contract. */
export class NodeMetrics {
  readonly #registry = new Registry();
  readonly #modules: MetricsModules;

  readonly #switches = this.#counter('aethel_mode_switches_total', 'Changes of sync_mode', [
    'from',
    'to',
    'reason',
  ]);
  readonly #rootChanges = this.#counter(
    'aethel_root_changes_total',
    'Changes of the Merkle root, by the source of the records',
    ['cause'],
  );
  readonly #linkChanges = this.#counter(
    'aethel_peer_changes_total',
    'Changes of the health of a peer over a lung',
    ['lung', 'to'],
  );
  readonly #lungChanges = this.#counter('aethel_lung_changes_total', 'Lungs that came up or went down', [
    'lung',
    'state',
  ]);
  readonly #divergences = this.#counter('aethel_divergences_total', 'Peers found with another root', [
    'lung',
  ]);
  readonly #reconciliations = this.#counter('aethel_reconciliations_total', 'Reconciliations ended', [
    'lung',
    'rung',
    'outcome',
  ]);
  readonly #rungs = this.#counter(
    'aethel_reconciliation_rungs_total',
    'Strategies of anti-entropy that sessions used',
    ['lung', 'rung', 'reason'],
  );
  readonly #hedged = this.#counter(
    'aethel_hedged_records_total',
    'Fresh records sent over HTTP, in P2P mode, to members that gossip does not reach',
    [],
  );
  readonly #reconciled = this.#counter('aethel_reconciled_records_total', 'Records moved by reconciliation', [
    'lung',
    'direction',
  ]);
  readonly #conflicts = this.#counter('aethel_conflicts_total', 'Keys found with concurrent writes', []);
  readonly #disputed = this.#counter(
    'aethel_disputed_values_total',
    'Values kept although a member says that they were replaced or deleted: no signature shows it',
    [],
  );
  readonly #damaged = this.#counter(
    'aethel_damaged_values_total',
    'Large values that the scrub or a reader found damaged in the store',
    [],
  );
  readonly #refused = this.#counter('aethel_refused_total', 'Peers and messages that were refused', [
    'lung',
    'what',
  ]);
  readonly #problems = this.#counter(
    'aethel_http_problems_total',
    'Requests of clients that ended with a problem',
    ['problem'],
  );
  readonly #bytes = this.#counter(
    'aethel_lung_bytes_total',
    'Bytes between members: for HTTP all socket bytes inside TLS, for P2P payloads except relayed gossip',
    ['lung', 'direction', 'kind'],
  );
  readonly #logLines = this.#counter('aethel_log_lines_dropped_total', 'Log lines that were not written', [
    'sink',
    'reason',
  ]);
  readonly #audited = this.#counter('aethel_audit_events_total', 'Lines added to the audit log', ['action']);
  readonly #writes = this.#counter('aethel_writes_total', 'Entries that clients asked this node to write', [
    'outcome',
  ]);

  readonly #step = this.#histogram('aethel_step_duration_seconds', 'One step of the core', STEP_BUCKETS);
  readonly #commit = this.#histogram(
    'aethel_commit_duration_seconds',
    'Time from the request of a commit until it is durable',
    COMMIT_BUCKETS,
  );
  readonly #write = this.#histogram(
    'aethel_write_duration_seconds',
    'Time from the request of a write until it is acknowledged',
    COMMIT_BUCKETS,
  );
  readonly #reconciliation = this.#histogram(
    'aethel_reconciliation_duration_seconds',
    'One reconciliation',
    EXCHANGE_BUCKETS,
  );

  readonly #mode = this.#gauge('aethel_sync_mode', '1 for the mode the node is in', ['mode']);
  readonly #unready = this.#gauge('aethel_not_ready', '1 for each reason why the node is not ready', [
    'reason',
  ]);
  readonly #members = this.#gauge(
    'aethel_members',
    'Members: how many count for w=, and how many are silent',
    ['state'],
  );
  readonly #zone = this.#gauge('aethel_zone_info', 'Always 1; the label is the zone of this node', ['zone']);
  readonly #zones = this.#gauge(
    'aethel_zone_members',
    'Members in each zone: how many count for w=, and how many of them would answer now',
    ['zone', 'state'],
  );
  readonly #warnings = this.#gauge('aethel_warnings', 'What an operator should look at; see /ready', []);
  readonly #degraded = this.#gauge('aethel_degraded', '1 for each warning that the node has', ['condition']);
  readonly #expiry = this.#gauge(
    'aethel_certificate_expiry_timestamp_seconds',
    'When the first TLS certificate in the file of this setting expires',
    ['setting'],
  );
  readonly #keys = this.#gauge('aethel_state_keys', 'Keys that have a value', []);
  readonly #siblings = this.#gauge(
    'aethel_state_siblings',
    'Concurrent values that lost, and stay until the next write of their key',
    [],
  );
  readonly #tombstones = this.#gauge('aethel_state_tombstones', 'Deletes that are not purged yet', []);
  readonly #used = this.#gauge('aethel_state_bytes', 'Approximate size of the records', ['in']);
  readonly #usedMax = this.#gauge(
    'aethel_state_bytes_max',
    'What the records may take; absent where there is no limit',
    ['in'],
  );
  readonly #peers = this.#gauge('aethel_peers', 'Peers by their health over a lung', ['lung', 'state']);
  readonly #unequal = this.#gauge(
    'aethel_unequal_peers',
    'Peers whose root differed from ours when they were last heard',
    [],
  );
  readonly #confirmed = this.#gauge(
    'aethel_confirmed_records',
    'Records ever stored here that the slowest peer has confirmed',
    [],
  );
  readonly #evidence = this.#gauge(
    'aethel_evidence_age_seconds',
    'Age of the newest evidence over a lung; absent while there is none',
    ['lung'],
  );

  constructor(modules: MetricsModules, options: MetricsOptions = {}) {
    this.#modules = modules;
    this.#gauge('aethel_build_info', 'Always 1; the label is the version', ['version']).set(
      { version: VERSION },
      1,
    );
    // The default of 10 ms would wake an idle node a hundred times a second.
    const eventLoopMonitoringPrecision = 1_000;
    if (options.withProcess ?? true)
      collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision });
  }

  observe(dated: DatedEvent): void {
    const { event } = dated;
    switch (event.type) {
      case 'mode':
        this.#switches.inc({
          from: event.from,
          to: event.to,
          reason: SWITCH_REASONS.includes(event.reason) ? event.reason : 'other',
        });
        return;
      case 'lung':
        this.#lungChanges.inc({ lung: event.lung, state: event.state });
        return;
      case 'peer':
        this.#linkChanges.inc({ lung: event.lung, to: event.to });
        return;
      case 'root':
        this.#rootChanges.inc({ cause: event.cause });
        return;
      case 'divergence':
        this.#divergences.inc({ lung: event.lung });
        return;
      case 'reconciliation':
        this.#reconciliations.inc({ lung: event.lung, rung: event.strategy, outcome: event.outcome });
        this.#reconciled.inc({ lung: event.lung, direction: 'pulled' }, event.pulled);
        this.#reconciled.inc({ lung: event.lung, direction: 'pushed' }, event.pushed);
        this.#reconciliation.observe(event.tookMs / 1000);
        return;
      case 'hedged':
        this.#hedged.inc(event.records);
        return;
      case 'strategy':
        this.#rungs.inc({ lung: event.lung, rung: event.strategy, reason: event.reason });
        return;
      case 'damaged':
        this.#damaged.inc(event.values);
        return;
      case 'disputed':
        this.#disputed.inc(event.records);
        return;
      case 'conflict':
        this.#conflicts.inc();
        return;
      case 'refused':
        this.#refused.inc({ lung: event.lung, what: event.what });
        return;
      case 'forced':
      case 'limited':
      case 'crowded':
      case 'equivocation':
      case 'caught_up':
      case 'recovered':
      case 'restored':
      case 'member':
      case 'collected':
      case 'clock':
      case 'stamps':
      case 'twin':
        return;
    }
  }

  observeAudit({ action }: OperatorAction): void {
    this.#audited.inc({ action });
  }

  observeProblem(problem: ProblemSlug): void {
    this.#problems.inc({ problem });
  }

  observeStep(seconds: number): void {
    this.#step.observe(seconds);
  }

  observeFlush(seconds: number): void {
    this.#commit.observe(seconds);
  }

  observeWrite(outcome: WriteResult, entries: number, seconds: number): void {
    this.#writes.inc({ outcome }, entries);
    if (outcome === 'ok') this.#write.observe(seconds);
  }

  /** The function with which a lung reports the bytes that it sends and receives. */
  bytesOf(lung: LungName): CountBytes {
    return (direction, kind, bytes) => this.#bytes.inc({ lung, direction, kind }, bytes);
  }

  /** Prometheus text format 0.0.4. */
  text(): Promise<string> {
    this.#readStatus();
    this.#logLines.reset();
    for (const { sink, reason, lines } of this.#modules.dropped?.() ?? [])
      this.#logLines.inc({ sink, reason }, lines);
    return this.#registry.metrics();
  }

  /** All registered metrics. prom-client's types omit `labelNames`, and call `type` a number. */
  definitions(): readonly object[] {
    return this.#registry.getMetricsAsArray();
  }

  #readStatus(): void {
    const status = this.#modules.status();
    if (status === null) return;
    this.#keys.set(status.size);
    this.#siblings.set(status.siblings);
    this.#tombstones.set(status.tombstones);
    this.#unequal.set(status.peers.filter(({ root }) => root !== null && root !== status.root).length);
    const serials = status.peers
      .filter(({ peerId, root }) => root !== null && (status.members.activeView?.includes(peerId) ?? true))
      .map(({ stableSerial }) => stableSerial);
    this.#confirmed.set(serials.length === 0 ? 0 : Math.min(...serials));
    this.#readConditions(status);
    this.#members.set({ state: 'counted' }, status.members.counted);
    // A member that stopped on purpose is silent too, but soon stops counting.
    const silent = status.members.absent.filter(({ countsUntilMs }) => countsUntilMs !== null);
    this.#members.set({ state: 'silent' }, silent.length);
    this.#readZones(status);
    for (const where of ['memory', 'store'] as const) {
      const { bytes, bytesMax } = status.usage[where];
      this.#used.set({ in: where }, bytes);
      if (Number.isFinite(bytesMax)) this.#usedMax.set({ in: where }, bytesMax);
    }
    for (const mode of MODES) this.#mode.set({ mode }, status.mode === mode ? 1 : 0);
    for (const lung of LUNGS) {
      const ages = status.peers.map((peer) => peer[lung].lastHeardMs).filter((age) => age !== null);
      if (ages.length === 0) this.#evidence.remove({ lung });
      else this.#evidence.set({ lung }, Math.min(...ages) / 1000);
      for (const state of LINK_STATES) {
        this.#peers.set({ lung, state }, status.peers.filter((peer) => peer[lung].state === state).length);
      }
    }
  }

  #readConditions({ conditions }: NodeStatus): void {
    const { checks, certificates } = this.#modules;
    this.#warnings.set(conditions.filter((one) => !one.blocksReadiness).length);
    for (const { name, blocksReadiness } of checks?.() ?? []) {
      const gauge: Gauge = blocksReadiness ? this.#unready : this.#degraded;
      gauge.labels(name).set(Number(conditions.some((one) => one.name === name)));
    }
    for (const { setting, untilMs } of certificates?.().toSorted((a, b) => b.untilMs - a.untilMs) ?? [])
      this.#expiry.set({ setting }, untilMs / 1000);
  }

  #readZones({ zone, members }: NodeStatus): void {
    if (zone !== null) this.#zone.set({ zone }, 1);
    // Members choose the names, so the series of a zone that is gone must go too.
    this.#zones.reset();
    for (const { name, counted, reachable } of members.zones) {
      this.#zones.set({ zone: name, state: 'counted' }, counted);
      this.#zones.set({ zone: name, state: 'reachable' }, reachable);
    }
  }

  #counter<L extends string>(name: string, help: string, labelNames: readonly L[]): Counter<L> {
    const counter = new Counter({ name, help, labelNames: [...labelNames], registers: [this.#registry] });
    return this.#guard(name, counter, 'inc');
  }

  #gauge<L extends string>(name: string, help: string, labelNames: readonly L[]): Gauge<L> {
    const gauge = new Gauge({ name, help, labelNames: [...labelNames], registers: [this.#registry] });
    return this.#guard(name, gauge, 'set');
  }

  #histogram(name: string, help: string, buckets: readonly number[]): Histogram {
    const histogram = new Histogram({ name, help, buckets: [...buckets], registers: [this.#registry] });
    return this.#guard(name, histogram, 'observe');
  }

  /** prom-client throws on a value that it does not accept. A guarded metric drops the value, and logs the error. */
  #guard<Method extends string, Metric extends Record<Method, (...given: never[]) => void>>(
    name: string,
    metric: Metric,
    method: Method,
  ): Metric {
    // The metrics are created before the constructor has stored the modules.
    const logger: Pick<Logger, 'error'> = { error: (...given) => this.#modules.logger?.error(...given) };
    return Object.assign(metric, { [method]: guardObserver(name, logger, metric[method].bind(metric)) });
  }
}

/** The same API, but it counts, times and traces every write. */
export function meteredApi(
  api: LatticeApi,
  metrics: NodeMetrics,
  traces: Pick<Traces, 'answered'> | null = null,
): LatticeApi {
  return {
    write: (entries, precondition, acks, deadlineMs) => {
      const start = performance.now();
      const observe = (outcome: WriteResult): void =>
        metrics.observeWrite(outcome, entries.length, (performance.now() - start) / 1000);
      return api.write(entries, precondition, acks, deadlineMs).then(
        (result) => {
          observe(result.ok ? 'ok' : result.reason);
          traces?.answered(result, start);
          return result;
        },
        (error: unknown) => {
          observe('failed');
          throw error;
        },
      );
    },
    // The compiler would not notice a dropped optional argument.
    read: (...given) => api.read(...given),
    proof: (...given) => api.proof(...given),
    commitLog: (...given) => api.commitLog(...given),
    state: (...given) => api.state(...given),
    awaitChange: (...given) => api.awaitChange(...given),
    entries: (...given) => api.entries(...given),
    keys: (...given) => api.keys(...given),
    watch: (...given) => api.watch(...given),
    status: (...given) => api.status(...given),
    force: (...given) => api.force(...given),
    certify: (...given) => api.certify(...given),
    judge: (...given) => api.judge(...given),
    leave: (...given) => api.leave(...given),
    caughtUp: (need) => api.caughtUp(need),
    backup: (...given) => api.backup(...given),
    conditions: (...given) => api.conditions(...given),
    subscribe: (...given) => api.subscribe(...given),
    spansOf: (writes) => api.spansOf(writes),
    hasSpan: (span) => api.hasSpan(span),
    isCutOff: () => api.isCutOff(),
    sign: (...given) => api.sign(...given),
  };
}
