/**
 * Builds a node from its modules. This folder is the composition root: only its files create the concrete classes, and
 * all other modules know each other through the interfaces in ports.ts. main.ts and create-node.ts call this file.
 *
 * Assembling a node takes these steps. Nothing runs until the caller starts the returned node.
 *
 * 1. Open the state directory, and load the stored records into the core, which is the protocol's state machine
 *    (node-state.ts).
 * 2. Create the lungs, which are the node's two transports, libp2p and HTTP (lungs.ts and peer-discovery.ts).
 * 3. Create the driver, which feeds inputs to the core and performs its effects on the store and the lungs.
 * 4. Create the health checks (conditions.ts) and the HTTP API.
 */
import { join } from 'node:path';
import { hasConfiguredToken } from '../config/access.ts';
import type { Config } from '../config/config.ts';
import { ensureOwnToken } from '../config/own-token.ts';
import { createHealthChecks, type HealthCheckDependencies } from './conditions.ts';
import { createLungs, type Lungs } from './lungs.ts';
import { systemClock as clock } from '../system/clock.ts';
import { computeVerifierThreadCount } from './machine.ts';
import { createPeerDiscovery, listMembersToShare } from './peer-discovery.ts';
import { openNodeState, type NodeState } from './node-state.ts';
import { watchProtections } from './protections.ts';
import { SecretWatch } from './secret-watch.ts';
import { crash } from './crash.ts';
import { armFailpoints } from './failpoints.ts';
import { createApp, type AppDependencies } from '../http/app.ts';
import type { HttpServer, ServedApp } from '../http/server/server.ts';
import { findRequester } from '../lungs/http/server/requester.ts';
import { isSyncRequest } from '../lungs/http/member-protocol.ts';
import { createMemberRoutes } from '../lungs/http/server/member-routes.ts';
import { AUDIT_FILE, AuditLog } from '../observe/audit-log.ts';
import { ConditionWatch } from '../observe/condition-watch.ts';
import { EventLog } from '../observe/events.ts';
import { Incidents } from '../observe/incidents.ts';
import type { NodeLogger } from '../observe/logger.ts';
import { instrumentApi, NodeMetrics } from '../observe/metrics.ts';
import type { Traces } from '../observe/traces.ts';
import type { BatchWriter, LatticeApi, NodeStatus, OperatorAction } from '../ports.ts';
import type { FailpointHook } from '../protocol/failpoints.ts';
import type { LatticeEvent } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import { parseAuditEndHash, getAuditEndKey } from '../protocol/members/audit-end.ts';
import { generateSmallLimits } from '../protocol/small-limits.ts';
import { Api } from '../runtime/api.ts';
import { CHANGE_LOG_DEFAULTS, ChangeLog, type ChangeLogOptions } from '../runtime/change-log.ts';
import { Driver, DRIVER_DEFAULTS, type DriverOptions } from '../runtime/driver.ts';
import { FAIR_SCHEDULER_DEFAULTS, FairScheduler } from '../runtime/fair-scheduler.ts';
import { Intake } from '../runtime/intake.ts';
import { ConfirmedWrites } from '../runtime/confirmed-writes.ts';
import { ClusterDeparture } from '../runtime/cluster-departure.ts';
import { Lifecycle } from '../runtime/lifecycle.ts';
import { MESSAGE_VERIFIER_DEFAULTS } from '../runtime/message-verifier.ts';
import { VERIFYING_THREADS_DEFAULTS, VerifyingThreads } from '../signing/verifying-threads.ts';
import { MemberFile } from '../storage/member-file.ts';
import { createHintFileAccessor, endRecovery, markJoined, removeLoss } from '../storage/state-directory.ts';

/**
 * How long a stopping node may take to finish the work that it has accepted. A node promises that its whole shutdown
 * takes at most five seconds.
 */
const DRAIN_TIMEOUT_MS = 2_000;

/** What the program that hosts a node provides to it. The host is main.ts, or a program that calls `createNode`. */
export interface NodeHost {
  readonly logger: NodeLogger;
  /** An HTTP server that is already listening. The node attaches its API to the server when it starts. */
  readonly server: HttpServer;
  /** The current configuration, which a reload may change, and the result of the last reload. */
  readonly settings: HealthCheckDependencies['settings'];
  /** A getter for the path of each file that may hold a secret. A reload may change the paths. */
  readonly secretPathGetters: readonly (() => string | null)[];
  /** The version that each of those files had when the settings were read, keyed by the file's path. */
  readonly fileVersions: ReadonlyMap<string, string | null>;
  /** Is called when a file with a secret has changed. */
  readonly onSecretChange: () => void;
  /** Shuts the node down in the same way as SIGTERM. The node calls it after it has left the cluster. */
  readonly shutDown: () => void;
}

/** A node whose modules are connected. Nothing runs until `start` is called. */
export interface AssembledNode extends Pick<Lifecycle, 'start' | 'stop'>, Pick<Lungs, 'changeKeys'> {
  /** Appends an administrative action to the audit log. */
  readonly recordOperatorAction: (action: OperatorAction) => void;
  readonly peerId: NodeId;
  /** Returns the token with full access to the API, or null if the node has no such token. */
  readonly getApiToken: () => string | null;
}

/**
 * Opens the state directory, and builds a node around it.
 *
 * @throws StartError, or an error of the operating system, if the state cannot be opened.
 */
export async function assembleNode(config: Config, host: NodeHost): Promise<AssembledNode> {
  const state = await openNodeState(config, host.logger);
  try {
    const traces = await loadTraces(config, state.identity.id, host.logger);
    return connectModules(state, host, traces);
  } catch (error) {
    await state.storage.close();
    throw error;
  }
}

/**
 * Creates the node's modules and connects them. Many modules depend on each other, so a module often gets a callback
 * that uses a module which is created further down. Such callbacks run only after all modules exist.
 */
function connectModules(state: NodeState, host: NodeHost, traces: Traces | null): AssembledNode {
  const { logger, server, settings } = host;
  const { config, identity, storage, core, stateWatch } = state;
  const runtimeOptions = createRuntimeOptions(config, logger);
  // A failpoint is a named place in the code at which a test can delay or crash the node.
  const reachFailpoint = config.test.failpoints ? armFailpoints(config.stateDir, logger) : undefined;
  const metrics = new NodeMetrics({
    getStatus: () => api.getStatus(),
    listChecks: () => conditionWatch.checks,
    listCertificates: () => settings.config.certificates,
    listDroppedLines: () => logger.listDroppedLines(),
    logger,
  });

  // The lungs connect the node to the other members of the cluster.
  const lungs = createLungs(config, {
    identity,
    logger,
    metrics,
    getHealthMultiplier: () => core.getHealthMultiplier(clock.getMonotonicMs()),
    getHttpPort: () => server.port,
    listMembers: () => listMembersToShare(core, lungs),
    isNonMember: (peer) => core.isNonMember(peer),
    isReachedOverHttp: (peer) => core.isReachedOverHttp(peer),
    hasMemberList: () => core.hasMemberList,
    onPeerAddedToView: (peer) => peerDiscovery.handlePeerAdded(peer),
    onP2pRetryFinished: (error) => lifecycle.handleP2pRestart(error),
  });
  // `p2p` is null if P2P is switched off.
  const { http, p2p } = lungs;

  // The node's events feed the log, the metrics and the health checks.
  const eventLog = new EventLog({ logger, clock, metrics, findPeerUrl: (peer) => http.findUrl(peer) });
  const incidents = new Incidents(clock);
  eventLog.subscribe(({ event }) => incidents.observe(event));
  server.onProblem = (problem, clientAddress) => {
    metrics.observeProblem(problem.slug);
    incidents.observeProblem(problem, clientAddress);
  };

  const memberFile = new MemberFile(core, config.stateDir);
  const progressRecorder = new CatchUpProgressRecorder(state, {
    memberFile,
    logger,
    waitForFlush: () => driver.waitForFlush(),
    // If the node was restored from a backup, this publishes the hash of the audit log that records the restore.
    onCatchUpRecorded: () => auditLog.publishRestore(findPublishedAuditHash(state)),
  });
  const emit = (event: LatticeEvent): void => {
    eventLog.publish(event);
    progressRecorder.handleEvent(event);
    // If HTTP reaches a peer again, the network may have recovered, so P2P should retry that peer soon.
    const isPeerBackOverHttp = event.type === 'peer' && event.lung === 'http' && event.to === 'alive';
    if (isPeerBackOverHttp) p2p?.current.handleNetworkRecovery(event.peer);
  };

  // The driver runs the core. The change log keeps the recent durable changes for clients that watch keys.
  const batchWriter = createBatchWriter(state, memberFile);
  const driver: Driver = new Driver(
    {
      core,
      batchWriter: traces?.wrapBatchWriter(batchWriter) ?? batchWriter,
      clock,
      logger,
      emit,
      crash: (error) => crash(logger, error),
      lungs: p2p === null ? { http } : { http, p2p },
      onStepped: (seconds) => {
        metrics.observeStep(seconds);
        progressRecorder.handleCoreStep();
      },
      onFlushed: (seconds) => {
        metrics.observeFlush(seconds);
        incidents.observeFlush(seconds);
      },
      onDurable: (group) => changeLog.onDurable(group),
      reachFailpoint,
      hasWatchers: (): boolean => changeLog.hasWatchers,
      countSeedNodes: (): number => {
        // Seed nodes are the nodes whose addresses are configured. They matter to the core only until this node has
        // joined the cluster.
        const hasJoined = core.initialSync === 'done' && core.hasMemberList;
        return hasJoined ? 0 : peerDiscovery.countSeedNodes();
      },
    },
    runtimeOptions.driver,
  );
  const changeLog = new ChangeLog(
    { clock, readDurableKey: (key) => driver.readDurableKey(key) },
    runtimeOptions.changeLog,
  );

  // The intake queues and verifies the messages of other members, and then passes them to the driver.
  const peerDiscovery = createPeerDiscovery(config, core, identity.id, lungs);
  const verifier = new VerifyingThreads(
    { logger },
    { ...VERIFYING_THREADS_DEFAULTS, threadCount: computeVerifierThreadCount() },
  );
  const scheduler = new FairScheduler({ clock }, FAIR_SCHEDULER_DEFAULTS);
  const intake = new Intake(
    { driver, core, verifier, emit, onLinkUp: peerDiscovery.handleLinkUp, scheduler, clock, logger },
    MESSAGE_VERIFIER_DEFAULTS,
  );

  // The API object has the operations that the HTTP routes call.
  const departure = new ClusterDeparture({ driver, core, clock, endProcess: host.shutDown });
  state.diskReserve.setDriver(driver);
  const api = new Api({
    driver,
    diskReserve: state.diskReserve,
    core,
    identity,
    departure,
    changeLog,
    storage,
    clock,
    environment: {
      name: config.nodeName,
      slot: state.slot,
      getP2pStatus: (): NodeStatus['p2p'] => getP2pStatus(config, lungs, lifecycle.p2pError),
      listHttpUrls: () => http.listUrls(),
      findHttpUrl: (peer) => http.findUrl(peer),
      isDialOutOnly: (id) => (id === identity.id ? config.isDialOutOnly : http.isDialOutOnly(id)),
      listAddressFailures: () => [
        ...http.listAddressFailures(),
        ...(lungs.p2p?.current.listAddressFailures() ?? []),
      ],
      listConditions: () => conditionWatch.evaluate(),
      subscribe: (listener) => eventLog.subscribe(listener),
      isExpectingOtherNodes: () => peerDiscovery.countSeedNodes() > 0,
      operator: config.operator,
      getStoreFailure: () => stateWatch.failure,
    },
  });
  const auditLog: AuditLog = createAuditLog(state, { driver, logger, metrics });

  // The health checks inspect nearly all modules.
  const healthChecks = createHealthChecks({
    ...state,
    driver,
    departure,
    lungs,
    settings,
    verifier,
    logger,
    audit: auditLog,
    traces,
    discovery: peerDiscovery.dnsDiscovery,
    incidents,
    addresses: peerDiscovery.knownAddresses,
    memberFile,
    // Protections are security features. One is lost if the node used to run with it, and now runs without it.
    listLostProtections: watchProtections(config.stateDir, settings, logger),
  });
  const conditionWatch: ConditionWatch = new ConditionWatch({ clock, logger }, healthChecks);

  const ownToken = ensureOwnToken(config, logger);
  // A token that a reload adds to the settings replaces the node's own token.
  const getApiToken = (): string | null =>
    hasConfiguredToken(settings.config) ? settings.config.api.token : ownToken;
  const app = createHttpApp(state, lungs, {
    getApiToken,
    api: instrumentApi(api, metrics, traces),
    metrics,
    logger,
    settings,
    server,
    traces,
    auditLog,
  });

  // The lifecycle starts and stops the modules in the right order.
  const secretWatches = createSecretWatches(host);
  const lifecycle = new Lifecycle(
    {
      driver,
      intake,
      storage,
      logger,
      server: {
        serve: () => {
          server.attachApp(app);
          return server.port;
        },
        waitUntilDrained: (timeoutMs) => server.waitUntilDrained(timeoutMs),
        close: () => server.close(),
      },
      http,
      p2p,
      lookups: peerDiscovery.lookups,
      loss: state.loss,
      isJoining: state.isJoining,
      recovery: state.recovery,
      savedCertificates: state.savedCertificates,
      confirmedWrites: new ConfirmedWrites({
        clock,
        core,
        logger,
        file: createHintFileAccessor(config.stateDir, 'confirmed'),
      }),
      monitors: [stateWatch, conditionWatch, peerDiscovery.knownAddresses, ...secretWatches],
      discovery: peerDiscovery.dnsDiscovery,
    },
    {
      peerId: identity.id,
      httpPeerCount: config.latticeNodes.length,
      discoveryName: config.discoveryDns,
      drainMs: DRAIN_TIMEOUT_MS,
    },
  );

  return {
    peerId: identity.id,
    getApiToken,
    start: async () => {
      const lifecycleStart = lifecycle.start();
      // The operator has cancelled the recovery of lost records by creating the file `accept-loss`.
      if (state.isRecoveryOverridden) {
        auditLog.append({ action: 'accept-loss', by: 'the file accept-loss', from: null, detail: {} });
      }
      // A state directory from an earlier release has no member file (a copy of the member list), so it is saved here.
      await Promise.all([lifecycleStart, memberFile.save()]);
    },
    stop: async () => {
      // The audit log is flushed before the lungs stop, so that its latest hash still reaches the other members.
      await auditLog.flush();
      await lifecycle.stop();
      // The audit log is closed last, because requests can append to it until the server has closed.
      await auditLog.close();
    },
    recordOperatorAction: (action) => auditLog.append(action),
    changeKeys: (keys) => {
      if (reachFailpoint === undefined) lungs.changeKeys(keys);
      else void changeKeysAtFailpoints(reachFailpoint, lungs, settings);
    },
  };
}

interface CatchUpProgressDependencies {
  /** The copy of the member list that is kept outside the store. */
  readonly memberFile: MemberFile;
  readonly logger: NodeLogger;
  /** Waits until everything that the core has received so far is on disk. The result is false if that has failed. */
  readonly waitForFlush: () => boolean | Promise<boolean>;
  /** Is called after the end of the catch-up has been recorded. */
  readonly onCatchUpRecorded: () => void;
}

/**
 * Records in the state directory that the node has caught up with the other members, has joined the cluster, or has
 * recovered from a loss of records. Each milestone is recorded only after the fetched records are durable. If they
 * cannot be stored, nothing is recorded, and the next start repeats the work.
 */
class CatchUpProgressRecorder {
  readonly #state: NodeState;
  readonly #dependencies: CatchUpProgressDependencies;
  /**
   * Whether the node has caught up, but cannot count as joined until it has the member list. This happens when empty
   * nodes catch up with each other. If such a node restarts, it must still fetch the list.
   */
  #isWaitingForMemberList = false;

  constructor(state: NodeState, dependencies: CatchUpProgressDependencies) {
    this.#state = state;
    this.#dependencies = dependencies;
  }

  handleEvent(event: LatticeEvent): void {
    if (event.type === 'caught_up') this.#crashOnRejection(this.#recordCatchUp());
    if (event.type === 'recovered') this.#crashOnRejection(this.#recordRecovery());
  }

  handleCoreStep(): void {
    if (this.#isWaitingForMemberList && this.#state.core.hasMemberList) {
      this.#crashOnRejection(this.#recordJoin());
    }
  }

  async #recordCatchUp(): Promise<void> {
    const { config, core, loss } = this.#state;
    const isDurable = await this.#dependencies.waitForFlush();
    if (!isDurable) return;

    // The records that the store had lost are back, so the state directory's note of the loss is removed.
    if (loss !== null) removeLoss(config.stateDir);
    if (core.hasMemberList) await this.#recordJoin();
    else this.#isWaitingForMemberList = true;
    this.#dependencies.onCatchUpRecorded();
  }

  async #recordJoin(): Promise<void> {
    this.#isWaitingForMemberList = false;
    const isDurable = await this.#dependencies.waitForFlush();
    if (!isDurable) return;

    await this.#dependencies.memberFile.save();
    await markJoined(this.#state.config.stateDir);
  }

  async #recordRecovery(): Promise<void> {
    const isDurable = await this.#dependencies.waitForFlush();
    if (!isDurable) return;

    await this.#dependencies.memberFile.save();
    endRecovery(this.#state.config.stateDir);
  }

  #crashOnRejection(task: Promise<void>): void {
    task.catch((error: unknown) => crash(this.#dependencies.logger, error));
  }
}

/**
 * Returns the runtime's default options, or the small limits that a test has selected with a seed. core-options.ts
 * applies the part of those limits that concerns the core.
 */
function createRuntimeOptions(
  config: Config,
  logger: NodeLogger,
): { readonly driver: DriverOptions; readonly changeLog: ChangeLogOptions } {
  const seed = config.test.limitsSeed;
  if (seed === null) return { driver: DRIVER_DEFAULTS, changeLog: CHANGE_LOG_DEFAULTS };

  const limits = generateSmallLimits(seed);
  logger.warn('TEST MODE: the limits are small, and unsafe for real data', {
    tag: 'STARTUP',
    seed,
    ...limits,
  });

  const { stepEntriesMax: maxQueuedEntries, wholeBytesMax: maxFullMetadataBytes, changeLogBytes } = limits;
  return {
    driver: {
      ...DRIVER_DEFAULTS,
      groupCommit: { ...DRIVER_DEFAULTS.groupCommit, maxQueuedEntries, maxFullMetadataBytes },
    },
    changeLog: { ...CHANGE_LOG_DEFAULTS, maxBytes: changeLogBytes },
  };
}

/** Loads the tracing module if tracing is configured. Returns null if it is not. */
async function loadTraces(config: Config, nodeId: NodeId, logger: NodeLogger): Promise<Traces | null> {
  const { url, percent } = config.traces;
  if (url === null) return null;

  const tracing = await import('../observe/traces.ts');
  return new tracing.Traces(
    { clock, logger },
    { url, proxies: config.proxies, sampleRate: percent / 100, nodeId, nodeName: config.nodeName },
  );
}

/** Creates a writer that stores each batch, and at the same time updates the copy of the member list. */
function createBatchWriter({ storage, stateWatch }: NodeState, memberFile: MemberFile): BatchWriter {
  return {
    writeRecords: async (batch) => {
      if (stateWatch.failure !== null) throw stateWatch.failure;
      // The write also waits for the member file, so that a confirmed revocation of a member survives a loss of the
      // store.
      await Promise.all([storage.writeRecords(batch), memberFile.save()]);
    },
  };
}

function getP2pStatus(config: Config, { p2p }: Lungs, startError: string | null): NodeStatus['p2p'] {
  return {
    enabled: config.p2p.enabled,
    started: p2p?.isStarted ?? false,
    error: startError,
    topic: config.p2p.topic,
    listenMultiaddrs: p2p?.current.getListenMultiaddrs() ?? [],
    bootstrapPeers: config.p2p.bootstrap,
  };
}

/** Creates the log of administrative actions. It publishes the hash of its last line in the replicated state. */
function createAuditLog(
  state: NodeState,
  dependencies: { readonly driver: Driver; readonly logger: NodeLogger; readonly metrics: NodeMetrics },
): AuditLog {
  const { driver, logger, metrics } = dependencies;
  return new AuditLog(join(state.config.stateDir, AUDIT_FILE), {
    identity: state.identity,
    logger,
    publishedHash: findPublishedAuditHash(state),
    publishLastHash: (lastLineHash) => {
      // If the node cannot write now, the error is ignored, because the next action publishes a newer hash.
      driver.writeAuditLogEnd(lastLineHash).catch(() => undefined);
    },
    onAppend: (action) => metrics.observeAudit(action),
  });
}

/** Finds the hash that this node has last published for its audit log, or returns null if it has published none. */
function findPublishedAuditHash({ core, identity }: NodeState): string | null {
  const [record] = core.state.getLiveRecords(getAuditEndKey(identity.id));
  return parseAuditEndHash(record?.value);
}

function createSecretWatches(host: NodeHost): readonly SecretWatch[] {
  return host.secretPathGetters.map((getPath) => {
    // If no file is configured, the path '' finds no version.
    const versionAtStart = host.fileVersions.get(getPath() ?? '');
    return new SecretWatch({ clock, getPath, onChange: host.onSecretChange }, versionAtStart);
  });
}

/** Changes the cluster keys between two failpoints, at which a test can delay or crash the node. */
async function changeKeysAtFailpoints(
  reachFailpoint: FailpointHook,
  lungs: Lungs,
  settings: NodeHost['settings'],
): Promise<void> {
  await reachFailpoint('before-key-change');
  // A later change may have overtaken this one during the delay, so the keys are taken from the current settings.
  lungs.changeKeys(settings.config);
  await reachFailpoint('after-key-change');
}

interface HttpAppDependencies
  extends Pick<NodeHost, 'logger' | 'settings' | 'server'>, Pick<AssembledNode, 'getApiToken'> {
  readonly traces: Traces | null;
  readonly auditLog: AuditLog;
  readonly api: LatticeApi;
  readonly metrics: NodeMetrics;
}

/** Creates the HTTP application. It serves the clients' API, and the routes that other members' HTTP lungs call. */
function createHttpApp(state: NodeState, lungs: Lungs, dependencies: HttpAppDependencies): ServedApp {
  const { config, identity, core, incarnation } = state;
  const { api, metrics, logger, settings, server, traces, auditLog } = dependencies;

  const routesForMembers = createMemberRoutes({
    self: identity.id,
    getKeys: lungs.getMemberKeys,
    clock,
    sink: lungs.http.sink,
    isNonMember: (member) => core.isNonMember(member),
    getRecordCount: () => core.state.countRecords(),
    getStateFlags: () => core.syncFlags,
    onRequesterAddress: (member, url, isDialOutOnly) =>
      lungs.http.addRequesterAddress(member, url, isDialOutOnly),
    openReverseChannel: (member) => lungs.http.openReverseChannel(member),
    onBytes: metrics.createByteCounter('http'),
    duplicateIdDetector: lungs.duplicateIdDetector,
    sign: (bytes) => identity.sign(bytes),
  });
  const tracingHook: Pick<AppDependencies, 'onRequestStart'> =
    traces === null ? {} : { onRequestStart: (request) => traces.handleRequestStart(request) };

  return createApp(
    {
      api,
      admission: server.admission,
      renderMetrics: () => metrics.scrape(),
      logger,
      extensions: routesForMembers,
      onProblem: server.onProblem,
      claimsToBeMember: isSyncRequest,
      isForMember: (response) => findRequester(response) !== null,
      recordOperatorAction: (action) => auditLog.append(action),
      ...tracingHook,
    },
    // The options that a reload can change are getters.
    {
      get apiToken() {
        return dependencies.getApiToken();
      },
      get apiTokens() {
        return settings.config.api.tokens;
      },
      get readsNeedToken() {
        return settings.config.api.closedReads;
      },
      get statusNeedsToken() {
        return settings.config.api.closedStatus;
      },
      get metricsNeedToken() {
        return settings.config.api.closedMetrics;
      },
      hostNames: config.http.names,
      incarnation,
    },
  );
}
