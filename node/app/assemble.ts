/**
 * The composition root. Only the files of this folder name concrete classes; everything else knows the interfaces of
 * ports.ts.
 *
 * A start: open the state directory and restore the core → make the lungs → connect the driver between core, store and
 * lungs → mount the API. Nothing runs before the caller starts the returned lifecycle.
 */
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { checksOf, type CheckedParts } from './conditions.ts';
import { makeLungs, type Lungs } from './lungs.ts';
import { systemClock as clock, verifyingThreads } from './machine.ts';
import { makePeerDiscovery, knownMembers } from './peer-discovery.ts';
import { openState, type OpenState } from './open-state.ts';
import { watchProtections } from './protections.ts';
import { SecretWatch } from './secret-watch.ts';
import { crash } from './crash.ts';
import { armFailpoints } from './failpoints.ts';
import { createApp } from '../http/app.ts';
import type { HttpServer, ServedApp } from '../http/server/server.ts';
import { askerOf } from '../lungs/http/server/askers.ts';
import { isSync } from '../lungs/http/member.ts';
import { memberRoutes } from '../lungs/http/server/member-routes.ts';
import { AUDIT_FILE, AuditLog } from '../observe/audit-log.ts';
import { ConditionWatch } from '../observe/condition-watch.ts';
import { EventLog } from '../observe/events.ts';
import { Incidents } from '../observe/incidents.ts';
import type { NodeLogger } from '../observe/logger.ts';
import { meteredApi, NodeMetrics } from '../observe/metrics.ts';
import type { Traces } from '../observe/traces.ts';
import type { BatchWriter, LatticeApi, NodeStatus, OperatorAction } from '../ports.ts';
import type { LatticeEvent } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { auditEndIn, auditEndKey } from '../protocol/members/audit-end.ts';
import { smallLimitsOf } from '../protocol/small-limits.ts';
import { Api } from '../runtime/api.ts';
import { CHANGE_LOG_DEFAULTS, ChangeLog, type ChangeLogOptions } from '../runtime/change-log.ts';
import { Driver, DRIVER_DEFAULTS, type DriverOptions } from '../runtime/driver.ts';
import { FAIR_SCHEDULER_DEFAULTS, FairScheduler } from '../runtime/fair-scheduler.ts';
import { Intake } from '../runtime/intake.ts';
import { Leaving } from '../runtime/leaving.ts';
import { Lifecycle } from '../runtime/lifecycle.ts';
import { VERIFICATION_DEFAULTS } from '../runtime/verification.ts';
import { VERIFYING_DEFAULTS, VerifyingThreads } from '../signing/verifying-threads.ts';
import { MemberFile } from '../storage/member-file.ts';
import { endRecovery, markJoined, removeLoss } from '../storage/state-directory.ts';

/**
 * Time in which a stopping node may finish acknowledged work, in ms. The contract allows five seconds for the whole
 * stop.
 */
const DRAIN_MS = 2_000;

/** What the process that runs a node provides: main.ts, or a program that calls `createNode`. */
export interface NodeHost {
  readonly logger: NodeLogger;
  /** already listening; the app takes over when the node starts */
  readonly server: HttpServer;
  /** the configuration in force, which a reload may change, and why the last reload failed */
  readonly settings: CheckedParts['settings'];
  /** the paths of the files with secrets; a reload may change them */
  readonly secretFiles: readonly (() => string | null)[];
  /** by path: the versions of these files when the settings were read */
  readonly fileVersions: ReadonlyMap<string, string | null>;
  readonly onSecretChange: () => void;
  /** ends the process, as SIGTERM does */
  readonly end: () => void;
}

/** A node whose modules are connected. Nothing runs before `start`. */
export interface AssembledNode extends Pick<Lifecycle, 'start' | 'stop'>, Pick<Lungs, 'changeKeys'> {
  /** notes what an operator did */
  readonly audit: (action: OperatorAction) => void;
  readonly peerId: NodeId;
}

/**
 * Opens the state and builds the node around it.
 *
 * @throws StartError, and the system's own errors
 */
export async function assembleNode(config: Config, host: NodeHost): Promise<AssembledNode> {
  const state = await openState(config, host.logger);
  try {
    return connect(state, host, await loadTraces(config, state.identity.id, host.logger));
  } catch (error) {
    await state.storage.close();
    throw error;
  }
}

/** Parts that need each other receive functions. These run only after all parts exist. */
function connect(state: OpenState, host: NodeHost, traces: Traces | null): AssembledNode {
  const { logger, server, settings, end } = host;
  const {
    config,
    identity,
    storage,
    stateWatch,
    core,
    reserve,
    loss,
    isJoining,
    recovery,
    savedCertificates,
  } = state;
  const options = runtimeOptionsOf(config, logger);
  const failpoint = config.test.failpoints ? armFailpoints(config.stateDir, logger) : undefined;
  const metrics = new NodeMetrics({
    status: () => api.status(),
    checks: () => conditions.checks,
    certificates: () => settings.config.certificates,
    dropped: () => logger.dropped(),
    logger,
  });
  const lungs = makeLungs(config, {
    identity,
    logger,
    metrics,
    health: () => core.healthAt(clock.monotonicMs()),
    httpPort: () => server.port,
    listMembers: () => knownMembers(core, lungs),
    isOutsider: (peer) => core.isOutsider(peer),
    hasMemberList: () => core.hasMemberList,
    onWanted: (peer) => wanted(peer),
    p2pRestarted: (error) => lifecycle.p2pRestarted(error),
  });
  const { http, p2p } = lungs;

  const events = new EventLog({ logger, clock, metrics, urlOf: (peer) => http.urlOf(peer) });
  const incidents = new Incidents(clock);
  events.subscribe(({ event }) => incidents.observe(event));
  server.onProblem = (problem, from) => {
    metrics.observeProblem(problem.slug);
    incidents.observeProblem(problem, from);
  };
  const emit = (event: LatticeEvent): void => {
    events.publish(event);
    if (event.type === 'caught_up') endCatchUp().catch((error: unknown) => crash(logger, error));
    if (event.type === 'recovered') finishRecovery().catch((error: unknown) => crash(logger, error));
    // If HTTP reaches the peer again, P2P may work again too.
    if (event.type === 'peer' && event.lung === 'http' && event.to === 'alive')
      p2p?.current.healed(event.peer);
  };
  // The fetched records must be durable first. If they are not, the next start catches up again.
  const endCatchUp = async (): Promise<void> => {
    if (!(await driver.flushed())) return;
    if (loss !== null) removeLoss(config.stateDir);
    if (core.hasMemberList) await finishJoining();
    else isJoinPending = true;
    audit.publishRestore(getPublishedAuditEnd());
  };
  // Empty nodes catch up with each other before they have the member list. Their next start must still fetch it.
  let isJoinPending = false;
  const finishJoining = async (): Promise<void> => {
    isJoinPending = false;
    if (!(await driver.flushed())) return;
    await memberFile.save();
    await markJoined(config.stateDir);
  };
  const finishRecovery = async (): Promise<void> => {
    if (!(await driver.flushed())) return;
    await memberFile.save();
    endRecovery(config.stateDir);
  };
  const memberFile = new MemberFile(core, config.stateDir);
  const batchWriter: BatchWriter = {
    writeRecords: async (batch) => {
      if (stateWatch.failure !== null) throw stateWatch.failure;
      // A revocation is confirmed only when it would also survive the loss of the store.
      await Promise.all([storage.writeRecords(batch), memberFile.save()]);
    },
  };
  const driver = new Driver(
    {
      core,
      batchWriter: traces?.around(batchWriter) ?? batchWriter,
      clock,
      logger,
      emit,
      crash: (error) => crash(logger, error),
      lungs: p2p === null ? { http } : { http, p2p },
      stepped: (seconds) => {
        metrics.observeStep(seconds);
        if (isJoinPending && core.hasMemberList)
          finishJoining().catch((error: unknown) => crash(logger, error));
      },
      onFlushed: (seconds) => {
        metrics.observeFlush(seconds);
        incidents.observeFlush(seconds);
      },
      onDurable: (group) => changes.onDurable(group),
      failpoint,
      isWatched: (): boolean => changes.isWatched,
      seeds: (): number => (core.initialSync === 'done' && core.hasMemberList ? 0 : seeds()),
    },
    options.driver,
  );
  const changes = new ChangeLog({ clock, durable: (key) => driver.durable(key) }, options.changeLog);

  const { met, wanted, lookups, addresses, discovery, seeds } = makePeerDiscovery(
    config,
    core,
    identity.id,
    lungs,
  );
  const verifier = new VerifyingThreads({ logger }, { ...VERIFYING_DEFAULTS, threads: verifyingThreads() });
  const scheduler = new FairScheduler({ clock }, FAIR_SCHEDULER_DEFAULTS);
  const intake = new Intake(
    { driver, core, verifier, emit, met, scheduler, clock, logger },
    VERIFICATION_DEFAULTS,
  );
  const leaving = new Leaving({ driver, core, clock, end });

  reserve.follow(driver);
  const api = new Api({
    driver,
    reserve,
    core,
    identity,
    leaving,
    changes,
    storage,
    clock,
    surroundings: {
      name: config.nodeName,
      slot: state.slot,
      p2p: (): NodeStatus['p2p'] => ({
        enabled: config.p2p.enabled,
        started: p2p?.isStarted ?? false,
        error: lifecycle.p2pError,
        topic: config.p2p.topic,
        listenMultiaddrs: p2p?.current.listenMultiaddrs() ?? [],
        bootstrapPeers: config.p2p.bootstrap,
      }),
      httpUrls: () => http.urls(),
      urlOf: (peer) => http.urlOf(peer),
      conditions: () => conditions.current(),
      subscribe: (listener) => events.subscribe(listener),
      expectsOthers: () => seeds() > 0,
      operator: config.operator,
      storeFailure: () => stateWatch.failure,
    },
  });
  const getPublishedAuditEnd = (): string | null =>
    auditEndIn(core.state.live(auditEndKey(identity.id))[0]?.value);
  const audit = new AuditLog(join(config.stateDir, AUDIT_FILE), {
    identity,
    logger,
    published: getPublishedAuditEnd(),
    // If the node cannot write now, it publishes the end of the log with the next action.
    ends: (last) => void driver.auditEndsWith(last).catch(() => undefined),
    noted: (action) => metrics.observeAudit(action),
  });
  const parts = { driver, leaving, lungs, settings, verifier, logger, audit, traces, discovery };
  const lostProtections = watchProtections(config.stateDir, settings, logger);
  const checks = checksOf({ ...state, ...parts, incidents, addresses, memberFile, lostProtections });
  const conditions: ConditionWatch = new ConditionWatch({ clock, logger }, checks);
  const app = mount(state, lungs, {
    api: meteredApi(api, metrics, traces),
    metrics,
    logger,
    settings,
    server,
    traces,
    audit,
  });

  const secretWatches = host.secretFiles.map(
    (file) =>
      new SecretWatch({ clock, file, changed: host.onSecretChange }, host.fileVersions.get(file() ?? '')),
  );
  const lifecycle = new Lifecycle(
    {
      driver,
      intake,
      storage,
      logger,
      server: {
        serve: () => {
          server.serve(app);
          return server.port;
        },
        awaitDrained: (limitMs) => server.awaitDrained(limitMs),
        close: () => server.close(),
      },
      http,
      p2p,
      lookups,
      loss,
      isJoining,
      recovery,
      savedCertificates,
      reachable: () => core.members().reachable,
      watches: [stateWatch, conditions, addresses, ...secretWatches],
      discovery,
    },
    {
      peerId: identity.id,
      httpPeers: config.latticeNodes.length,
      discoveryName: config.discoveryDns,
      drainMs: DRAIN_MS,
    },
  );
  return {
    peerId: identity.id,
    start: async () => {
      const starting = lifecycle.start();
      if (state.isRecoveryOverridden)
        audit.append({ action: 'accept-loss', by: 'the file accept-loss', from: null, detail: {} });
      // The core has now read the member list. A store of an earlier version has no copy of that list yet.
      await Promise.all([starting, memberFile.save()]);
    },
    stop: async () => {
      // First, so that members still learn where the log ends. Later actions must not delay the stop.
      await audit.flush();
      await lifecycle.stop();
      // Requests are answered until the server has closed, and may have added lines.
      await audit.close();
    },
    audit: (action) => audit.append(action),
    changeKeys: (keys) => {
      if (failpoint === undefined) return lungs.changeKeys(keys);
      // A later change may overtake one that sleeps, so the newest keys count.
      void failpoint('before-key-change')
        .then(() => lungs.changeKeys(settings.config))
        .then(() => failpoint('after-key-change'));
    },
  };
}

/** The defaults, or the small limits of a test. The core gets its part of them in core-options.ts. */
function runtimeOptionsOf(
  { test: { limitsSeed: seed } }: Config,
  logger: NodeLogger,
): { readonly driver: DriverOptions; readonly changeLog: ChangeLogOptions } {
  if (seed === null) return { driver: DRIVER_DEFAULTS, changeLog: CHANGE_LOG_DEFAULTS };
  const limits = smallLimitsOf(seed);
  logger.warn('TEST MODE: the limits are small, and unsafe for real data', {
    tag: 'STARTUP',
    seed,
    ...limits,
  });
  const { stepEntriesMax, wholeBytesMax, changeLogBytes } = limits;
  return {
    driver: {
      ...DRIVER_DEFAULTS,
      groupCommit: { ...DRIVER_DEFAULTS.groupCommit, stepEntriesMax, wholeBytesMax },
    },
    changeLog: { ...CHANGE_LOG_DEFAULTS, bytesMax: changeLogBytes },
  };
}

async function loadTraces(
  { traces, nodeName }: Config,
  self: NodeId,
  logger: NodeLogger,
): Promise<Traces | null> {
  const { url, percent } = traces;
  if (url === null) return null;
  const tracing = await import('../observe/traces.ts');
  return new tracing.Traces({ clock, logger }, { url, share: percent / 100, self, name: nodeName });
}

interface AppParts extends Pick<NodeHost, 'logger' | 'settings' | 'server'> {
  readonly traces: Traces | null;
  readonly audit: AuditLog;
  readonly api: LatticeApi;
  readonly metrics: NodeMetrics;
}

/** The public API, behind the routes on which the HTTP lung answers members. */
function mount({ config, identity, core, incarnation }: OpenState, lungs: Lungs, parts: AppParts): ServedApp {
  const { api, metrics, logger, settings, traces, audit } = parts;
  const { http, duplicateIds, memberKeys } = lungs;
  return createApp(
    {
      api,
      admission: parts.server.admission,
      metricsText: () => metrics.text(),
      logger,
      extensions: memberRoutes({
        self: identity.id,
        keys: memberKeys,
        clock,
        sink: http.sink,
        isOutsider: (member) => core.isOutsider(member),
        records: () => core.state.recordCount(),
        flags: () => core.syncFlags,
        onAsker: (member, host, port) => http.askedBy(member, host, port),
        onBytes: metrics.bytesOf('http'),
        duplicateIds,
        sign: (bytes) => identity.sign(bytes),
      }),
      onProblem: parts.server.onProblem,
      claimsMember: isSync,
      isForMember: (response) => askerOf(response) !== null,
      audit: (action) => audit.append(action),
      ...(traces !== null && { began: (request) => traces.began(request) }),
    },
    {
      get apiToken() {
        return settings.config.api.token;
      },
      get apiTokens() {
        return settings.config.api.tokens;
      },
      insecure: config.api.insecure,
      get closedReads() {
        return settings.config.api.closedReads;
      },
      get closedMetrics() {
        return settings.config.api.closedMetrics;
      },
      hostNames: config.http.names,
      incarnation,
    },
  );
}
