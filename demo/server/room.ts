/**
 * The server side of the control room, which is the demo's web page. A `Room` watches a cluster and the payment ledger
 * that runs on it, and executes the commands that the page sends.
 *
 * Every change goes through `applyEvent`, which updates the room's view and then publishes the event. The room and all
 * open pages thus build their views from the same events.
 *
 * Terms used here:
 * - A session is the lifetime of one ledger. It ends with an audit, in which checkers evaluate the session's history.
 *   The audit produces an evidence pack, which is a signed archive of the results.
 * - The tour is a guided series of steps that inject faults and check their effects.
 * - A conflict arises when two nodes write the same key concurrently. One value wins, and the others are its siblings.
 * - A lung is one of a node's two transports, P2P or HTTP.
 * - The demo's payer, whom visitors control, is called Zeca. The state of the ledger is called the books.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { type RunContext } from 'aethel-chaos/plugin';
import { getErrorMessage } from '../../chaos/core/util/error-message.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import {
  type CommandObstacle,
  findCommandObstacle,
  findRunningFaultCommand,
} from '../room/command-conflicts.ts';
import type { Command } from '../room/commands.ts';
import type { AuditVerdict, ConflictView, LogEntry, RoomEvent, RoomView } from '../room/model.ts';
import { createEmptyRoomView, reduceRoom } from '../room/reducer.ts';
import type { StatusSnapshot } from '../cluster-view.ts';
import type { InjectableCluster } from '../../gate/faults/injector.ts';
import type { EntryResponse } from '../../node/http/schemas.ts';
import { LedgerMonitor } from './ledger-monitor.ts';
import { NodeClients } from './node-clients.ts';
import { sleep, waitUntil } from './wait-helpers.ts';
import { watchCluster } from './cluster-watcher.ts';
import { DrillController } from './drill-controller.ts';
import { FaultController } from './fault-controller.ts';
import { RoomRefusal } from './server.ts';
import type { RoomHandlers } from './server.ts';
import type { SessionResult, Session, SessionRunner } from './session-runner.ts';
import { PRESENTATION_PACE, Tour } from './tour.ts';
import type { TourDependencies, TourPace } from './tour.ts';
import { DemoPayer } from './demo-payer.ts';

/** How often the room publishes a clock event, which shows the pages that the server is alive. */
const TICK_INTERVAL_MS = 500;
/** How long a fault must have been active before the room verifies that it has taken effect. */
const MIN_FAULT_AGE_FOR_VERIFICATION_MS = 1500;
/**
 * How often the active faults are verified. With processes, a verification only reads a counter. With containers, it
 * runs a command in each container, and is therefore done less often.
 */
const VERIFICATION_INTERVAL_MS = { processes: 2000, containers: 6000 } as const;
/** Two simultaneous writes usually create a conflict, but not always, so the room tries several times. */
const MAX_CONFLICT_ATTEMPTS = 20;
/** How long a command waits for a node. */
const COMMAND_TIMEOUT_MS = 30_000;
/** How a command polls the nodes while it waits for a write to replicate. */
const REPLICATION_POLL_OPTIONS = { budgetMs: COMMAND_TIMEOUT_MS, everyMs: 50 } as const;
/**
 * The age at which a session is closed, because the checkers keep a whole session in memory. The `calm` limit applies
 * while no fault is active and no tour is running, and the `busy` limit applies otherwise.
 */
const MAX_SESSION_AGE_MS = { calm: 1_800_000, busy: 7_200_000 };

/** The messages with which a command is refused, in English and in Portuguese. */
const OBSTACLE_MESSAGES: Readonly<Record<CommandObstacle, readonly [string, string]>> = {
  tour: [
    'The tour is running. Stop it, or wait until it ends.',
    'O roteiro está em andamento. Interrompa-o ou aguarde o fim.',
  ],
  closed: [
    'The books are closed for the audit. Wait a moment.',
    'Os livros estão fechados para a auditoria. Aguarde.',
  ],
  drill: [
    'This is not possible at this stage of the drill. The Evidence button ends it, and starts a new ledger.',
    'Isto não é possível nesta etapa do simulado. O botão Evidências o encerra e inicia um novo livro-razão.',
  ],
  busy: [
    'Another action is still running. Wait until it ends, and try again.',
    'Outra ação ainda está em andamento. Aguarde o fim e tente de novo.',
  ],
};

export interface RoomDependencies {
  readonly cluster: InjectableCluster;
  readonly sessions: SessionRunner;
}

export interface RoomOptions {
  /** The pace of the tour. The default suits a live audience. */
  readonly pace?: TourPace;
  /** The maximum number of sessions to open, one after another. By default, there is no limit. */
  readonly maxSessions?: number;
}

interface SessionLedger {
  readonly monitor: LedgerMonitor;
  readonly payer: DemoPayer;
  readonly drill: DrillController;
}

interface RunningTour {
  readonly finished: Promise<void>;
  readonly stopController: AbortController;
}

type StatusEvent = Extract<RoomEvent, { readonly type: 'status' }>;

export class Room implements RoomHandlers {
  readonly #cluster: InjectableCluster;
  readonly #sessions: SessionRunner;
  readonly #clients: NodeClients;
  /** Clients with a longer timeout, for the writes that commands make. */
  readonly #writeClients: NodeClients;
  readonly #faults: FaultController;
  readonly #options: RoomOptions;
  readonly #publish: (event: RoomEvent) => void;
  /** The last published status of each node as JSON, so that an unchanged status is not published again. */
  readonly #lastStatusByNode = new Map<string, string>();
  readonly #evidencePackPaths: string[] = [];
  readonly #firstSessionOpened = Promise.withResolvers<void>();
  #view: RoomView;
  /** The objects that belong to the latest session's ledger, or null until the first session has opened. */
  #ledger: SessionLedger | null = null;
  /** Whether anybody has injected a fault into the session, used its payer, or asked for its audit. */
  #isSessionUsed = false;
  #runningTour: RunningTour | null = null;
  /** Numbers the keys on which conflicts are created, so that each attempt uses a new key. */
  #lastConflictNumber = 0;
  /** Identifies the latest call of `#publishConflict`, so that earlier calls notice that they must stop. */
  #latestConflictPollId = 0;

  /** @param publish Receives every event after the event has been applied to the view. */
  constructor(
    { cluster, sessions }: RoomDependencies,
    publish: (event: RoomEvent) => void,
    options: RoomOptions = {},
  ) {
    this.#cluster = cluster;
    this.#sessions = sessions;
    this.#publish = publish;
    this.#options = options;

    this.#view = createEmptyRoomView(Date.now(), cluster.backend);
    this.#clients = new NodeClients(cluster);
    this.#writeClients = new NodeClients(cluster, COMMAND_TIMEOUT_MS);
    this.#faults = new FaultController(cluster, () => this.#requireSession(), this.applyEvent);
  }

  /** A promise that resolves when the first session is open. */
  get firstSessionReady(): Promise<void> {
    return this.#firstSessionOpened.promise;
  }

  /** The paths of the evidence packs of all audits that the page has shown, oldest first. */
  get evidencePackPaths(): readonly string[] {
    return this.#evidencePackPaths;
  }

  get view(): RoomView {
    return this.#view;
  }

  /** Applies an event to the view and publishes it. A node's status is skipped if it has not changed. */
  readonly applyEvent = (originalEvent: RoomEvent): void => {
    const event =
      originalEvent.type === 'status'
        ? { ...originalEvent, status: trimStatus(originalEvent.status) }
        : originalEvent;

    if (event.type === 'status') {
      // Compare everything that affects the view: the status, the events that arrived while it was being fetched
      // (`meanwhile`), and whether it begins a new event stream.
      const statusJson = JSON.stringify([event.status, event.meanwhile, event.beginsStream]);
      if (this.#isRepeatedStatus(event, statusJson)) return;
      this.#lastStatusByNode.set(event.node, statusJson);
    }
    // A `lattice` event is something that a node has reported, and changes the node's part of the view. The node's next
    // status must therefore be applied even if it equals the last one.
    if (event.type === 'lattice') this.#lastStatusByNode.delete(event.node);

    this.#view = reduceRoom(this.#view, event);
    // The event `begun` reports a new fault, and the event `zeca` reports a payment of the demo's payer.
    const isFaultOrPayerActivity = event.type === 'begun' || event.type === 'zeca';
    if (isFaultOrPayerActivity) this.#isSessionUsed = true;
    this.#publish(event);
  };

  /**
   * Runs the room until the signal is aborted, and resolves when all of its background work has ended.
   *
   * @throws if a session cannot be opened.
   */
  async run(stopSignal: AbortSignal): Promise<void> {
    const failureController = new AbortController();
    const signal = AbortSignal.any([stopSignal, failureController.signal]);

    // A tour needs the session in order to heal its faults, so the sessions are stopped only after the tour has ended.
    const sessionsController = new AbortController();
    const runClockThenShutDown = async (): Promise<void> => {
      await this.#runClock(signal);
      this.#runningTour?.stopController.abort();
      await this.#runningTour?.finished;
      sessionsController.abort(signal.reason);
    };

    const nodeCount = this.#cluster.nodes.length;
    void this.firstSessionReady.then(() => this.#log({ type: 'started', nodes: nodeCount }));

    await Promise.all([
      watchCluster({ cluster: this.#cluster, clients: this.#clients, applyEvent: this.applyEvent }, signal),
      this.#runSessions(sessionsController.signal).catch((error: unknown) => failureController.abort(error)),
      runClockThenShutDown(),
      this.#verifyFaultsPeriodically(signal),
    ]);

    this.#clients.close();
    this.#writeClients.close();
    failureController.signal.throwIfAborted();
  }

  /**
   * Executes a command of the page. demo/room/commands.ts documents the commands.
   *
   * @throws RoomRefusal if the command is not possible now, for example because a conflicting command is running.
   */
  async execute(command: Command): Promise<void> {
    const obstacle = findCommandObstacle(this.#view, command);
    if (obstacle !== null) throw new RoomRefusal(...OBSTACLE_MESSAGES[obstacle]);

    await this.#showAsRunning(command, () => this.#dispatch(command));
  }

  /** Lists the command in the view for as long as its work lasts, and logs its error. */
  async #showAsRunning(command: Command, work: () => Promise<unknown>): Promise<void> {
    const publish = (runningCommands: readonly Command[]): void =>
      this.applyEvent({ type: 'runningCommands', at: Date.now(), runningCommands });

    publish([...this.#view.runningCommands, command]);
    try {
      await work();
    } catch (error) {
      if (!(error instanceof RoomRefusal)) this.#logError(error);
      throw error;
    } finally {
      publish(this.#view.runningCommands.filter((running) => running !== command));
    }
  }

  async #dispatch(command: Command): Promise<void> {
    switch (command.do) {
      case 'cut':
        await this.#faults.cut(command.nodes, command.lung);
        return;
      case 'partition':
        await this.#faults.inject({ kind: 'partition', groups: command.groups, lung: command.lung });
        return;
      case 'kill':
      case 'freeze':
        await this.#faults.inject({ kind: command.do, node: command.node });
        return;
      case 'restart':
        return this.#faults.restart(command.node);
      case 'heal':
        return this.#faults.heal(command.fault);
      case 'heal-all':
        return this.#faults.healAll();
      case 'write':
        return this.#writeValue(command.node, command.key, command.value);
      case 'conflict':
        return this.#createConflict();
      case 'settle':
        return this.#resolveConflict();
      case 'kill-ledger':
        await this.#faults.inject({ kind: command.do, process: command.process });
        return;
      case 'spend':
        return this.#requireLedger().payer.spend(command.kind);
      case 'lose-site':
        return this.#requireLedger().drill.loseSite(command.how);
      case 'take-over':
        await this.#requireLedger().drill.takeOver();
        return;
      case 'return-site':
        return this.#requireLedger().drill.returnSite();
      case 'audit':
        // While the page shows an audited ledger, the visitor wants the evidence pack of that ledger.
        if (this.#view.closedSession === null) await this.#runRequestedAudit();
        return;
      case 'tour':
        return this.#startTour();
      case 'stop-tour':
        this.#runningTour?.stopController.abort();
        await this.#runningTour?.finished;
        return;
    }
  }

  /** Returns whether the view already has this status of the node. */
  #isRepeatedStatus(event: StatusEvent, statusJson: string): boolean {
    // The view discards a node's status when the node comes back after an outage, and then needs the status again.
    const node = this.#view.cluster.nodes.find(({ name }) => name === event.node);
    // `said` is the status that the node has last reported.
    const isStatusMissing = node !== undefined && node.said === null;
    return !isStatusMissing && this.#lastStatusByNode.get(event.node) === statusJson;
  }

  #runSessions(signal: AbortSignal): Promise<void> {
    let monitor: LedgerMonitor;

    // The monitor is created before the ledger starts, so that it sees the session's whole history.
    const onOpening = (runContext: RunContext): void => {
      this.#isSessionUsed = false;
      this.applyEvent({ type: 'session-opening', at: Date.now() });
      monitor = new LedgerMonitor(runContext, this.applyEvent);
    };
    const onOpened = (session: Session): void => {
      const isSessionOpen = (): boolean => this.#sessions.current === session;
      const drill = new DrillController({
        payers: session.payers,
        ledgerMonitor: monitor,
        faults: this.#faults,
        getView: () => this.#view,
        applyEvent: this.applyEvent,
      });
      this.#ledger = { monitor, payer: new DemoPayer(session, isSessionOpen, this.applyEvent), drill };
      this.applyEvent({ type: 'drill', at: Date.now(), drill: null });
      this.#publishLedger();
      this.#firstSessionOpened.resolve();
    };
    const onClosed = (result: SessionResult): void => this.#publishAudit(result);
    return this.#sessions.run({ onOpening, onOpened, onClosed }, signal, this.#options.maxSessions);
  }

  /**
   * Makes the audited session the one whose figures the page shows, and whose evidence pack it offers. An unused
   * session proves nothing, so it replaces the results of an earlier session only if it has a violation.
   */
  #publishAudit({ results, evidencePackPath }: SessionResult): void {
    const verdict = toAuditVerdict(results.verdict);
    if (!this.#isSessionUsed && verdict !== 'fail') {
      this.#log({ type: 'renewed' });
      return;
    }

    const { monitor, drill } = this.#ledger ?? assert.fail('an audited session has its books');
    const lastBooks = this.#view.books ?? assert.fail('an audited session has published its books');
    this.#evidencePackPaths.push(evidencePackPath);
    this.applyEvent({ type: 'books', at: Date.now(), books: monitor.finishView(lastBooks) });
    this.applyEvent({
      type: 'session-audited',
      at: Date.now(),
      verdict,
      losses: drill.summarizeLosses(),
      packFileName: path.basename(evidencePackPath),
    });
  }

  /** Returns the open session, or throws a `RoomRefusal` between two sessions. */
  #requireSession(): Session {
    if (this.#sessions.current !== null) return this.#sessions.current;
    throw new RoomRefusal(...OBSTACLE_MESSAGES.closed);
  }

  #requireLedger(): SessionLedger {
    this.#requireSession();
    return this.#ledger ?? assert.fail('an open session has its books');
  }

  #runRequestedAudit(): Promise<SessionResult> {
    this.#isSessionUsed = true;
    return this.#runAudit();
  }

  /** Heals all faults, closes the session, and resolves with the result of its audit. */
  async #runAudit(): Promise<SessionResult> {
    // If the takeover fails, the audit still runs. It reports the failure, and a new ledger starts.
    await this.#ledger?.drill.complete().catch((error: unknown) => this.#logError(error));

    // `healAll` runs the callback before any new fault can be injected, so the session closes without faults. The
    // promise carries the result of `close` out of the callback.
    const sessionResult = Promise.withResolvers<SessionResult>();
    await this.#faults.healAll(() => {
      this.#requireSession();
      sessionResult.resolve(this.#sessions.close());
    });

    return sessionResult.promise;
  }

  /**
   * Publishes the state of the ledger. Between two sessions, the last state is published again and marked as closed.
   */
  #publishLedger(): void {
    const session = this.#sessions.current;
    const lastLedgerView = this.#view.books;

    if (session !== null && this.#ledger !== null) {
      const ledgerView = this.#ledger.monitor.refreshView(session.payers);
      this.applyEvent({ type: 'books', at: Date.now(), books: ledgerView });
    } else if (session === null && lastLedgerView !== null) {
      this.applyEvent({ type: 'books', at: Date.now(), books: { ...lastLedgerView, isClosed: true } });
    }
  }

  async #writeValue(nodeName: string, key: string, value: string): Promise<void> {
    const node = this.#listRunningNodes().find(({ name }) => name === nodeName);
    if (node === undefined)
      throw new RoomRefusal(
        `${nodeName} is not running. Restart it, or choose another node.`,
        `${nodeName} não está em execução. Reinicie-o ou escolha outro nó.`,
      );

    const { outcome, unconfirmedCopies } = await this.#writeClients.getClient(node).put(key, value);
    this.#log({ type: 'written', node: nodeName, key, outcome, unconfirmedCopies });
  }

  /** Writes one key on two nodes at the same moment, and repeats this with new keys until the writes conflict. */
  async #createConflict(): Promise<void> {
    const writers = this.#selectConflictWriters();
    const [firstWriter, secondWriter] = writers;

    for (let attempt = 0; attempt < MAX_CONFLICT_ATTEMPTS; attempt += 1) {
      this.#lastConflictNumber += 1;
      const key = `item/${this.#lastConflictNumber}`;
      // The page shows the key and the values in either language, so each value is only the name of its writer.
      const writes = await Promise.all(
        writers.map((node) => this.#writeClients.getClient(node).put(key, node.name)),
      );
      if (writes.some((write) => write.outcome !== 'ok')) continue;

      const raceOutcome = await poll(() => this.#fetchRaceOutcome(key, writers), REPLICATION_POLL_OPTIONS);
      if (raceOutcome === null) {
        throw new RoomRefusal(
          `The writes did not get from ${firstWriter.name} to ${secondWriter.name} in time; try again.`,
          `As escritas não chegaram de ${firstWriter.name} a ${secondWriter.name} a tempo; tente de novo.`,
        );
      }
      if (raceOutcome === 'conflict') return this.#publishConflict(key, null);
    }

    throw new RoomRefusal(
      'No conflict arose, because the two writes were never concurrent. Try again.',
      'Não houve conflito, porque as duas escritas nunca foram simultâneas. Tente de novo.',
    );
  }

  /** Returns the first and the last running node, or throws a `RoomRefusal` if they cannot create a conflict. */
  #selectConflictWriters(): readonly [LatticeNode, LatticeNode] {
    const [firstNode, ...otherNodes] = this.#listRunningNodes();
    const lastNode = otherNodes.at(-1);
    if (firstNode === undefined || lastNode === undefined) {
      throw new RoomRefusal(
        'A conflict needs two running nodes. Restart a node first.',
        'Um conflito requer dois nós em execução. Reinicie um nó primeiro.',
      );
    }

    // Without a path between the nodes, each attempt would create a conflict that stays invisible until the network is
    // healed.
    if (!this.#faults.hasPathBetween(firstNode.name, lastNode.name)) {
      throw new RoomRefusal(
        `${firstNode.name} and ${lastNode.name} cannot reach each other. Heal the network first.`,
        `${firstNode.name} e ${lastNode.name} não conseguem se comunicar. Desfaça as falhas de rede primeiro.`,
      );
    }
    return [firstNode, lastNode];
  }

  /**
   * Determines whether two simultaneous writes have caused a conflict, or one write has replaced the other. Returns
   * null while each of the two nodes knows only its own write.
   */
  async #fetchRaceOutcome(
    key: string,
    writers: readonly LatticeNode[],
  ): Promise<'conflict' | 'replaced' | null> {
    const [firstEntry, secondEntry] = await Promise.all(writers.map((node) => this.#fetchEntry(node, key)));
    if (firstEntry?.conflict === true || secondEntry?.conflict === true) return 'conflict';

    const haveSameVersion = firstEntry?.version !== undefined && firstEntry.version === secondEntry?.version;
    return haveSameVersion ? 'replaced' : null;
  }

  /** Resolves the conflict that the page shows. A write on a node that has both values replaces both of them. */
  async #resolveConflict(): Promise<void> {
    const { conflict } = this.#view;
    const runningNodes = this.#listRunningNodes();
    const nodeWithBothValues = runningNodes.find(({ name }) => conflict?.agreeing.includes(name));
    const writer = nodeWithBothValues ?? runningNodes[0];
    if (conflict === null || conflict.settled || writer === undefined) {
      throw new RoomRefusal('There is no conflict to settle.', 'Não há conflito a resolver.');
    }

    const mergedValue = [conflict.winner, ...conflict.siblings].toSorted().join(' + ');
    const { outcome } = await this.#writeClients.getClient(writer).put(conflict.key, mergedValue);
    if (outcome !== 'ok') {
      throw new RoomRefusal(
        `${writer.name} did not acknowledge the write. Try again.`,
        `${writer.name} não confirmou a escrita. Tente de novo.`,
      );
    }

    await this.#publishConflict(conflict.key, writer.name);
    this.#log({ type: 'settled', key: conflict.key });
  }

  /**
   * Repeatedly publishes what the nodes report about a key, until all running nodes agree or a later command starts to
   * publish a conflict itself.
   *
   * @param resolverName The name of the node that has resolved the conflict, or null if the conflict is unresolved.
   */
  async #publishConflict(key: string, resolverName: string | null): Promise<void> {
    this.#latestConflictPollId += 1;
    const pollId = this.#latestConflictPollId;

    await waitUntil(async () => {
      const conflict = await this.#fetchConflict(key, resolverName);
      const isSuperseded = pollId !== this.#latestConflictPollId;
      if (isSuperseded) return true;
      if (conflict === null) return false;

      this.applyEvent({ type: 'conflict', at: Date.now(), conflict });
      return conflict.agreeing.length === this.#listRunningNodes().length;
    }, REPLICATION_POLL_OPTIONS);
  }

  /**
   * Reads a key on all running nodes, and compares their entries with a reference entry. The reference comes from the
   * node that has resolved the conflict or, if the conflict is unresolved, from the first node that reports it. Returns
   * null while there is no such entry.
   */
  async #fetchConflict(key: string, resolverName: string | null): Promise<ConflictView | null> {
    const responses = await Promise.all(
      this.#listRunningNodes().map(async (node) => {
        const entry = await this.#fetchEntry(node, key);
        return entry === null ? null : { nodeName: node.name, entry };
      }),
    );
    const nodeEntries = responses.filter((response) => response !== null);

    const reference =
      resolverName === null
        ? nodeEntries.find(({ entry }) => entry.conflict)
        : nodeEntries.find(({ nodeName }) => nodeName === resolverName);
    if (reference === undefined) return null;

    const { value, siblings } = reference.entry;
    const referenceVersions = serializeVersions(reference.entry);
    const matchingEntries = nodeEntries.filter(({ entry }) => serializeVersions(entry) === referenceVersions);
    return {
      key,
      winner: String(value),
      siblings: siblings.map((sibling) => String(sibling.value)),
      agreeing: matchingEntries.map(({ nodeName }) => nodeName),
      settled: siblings.length === 0,
    };
  }

  /** Reads a key on one node. Returns null if the node does not have the key or does not respond. */
  #fetchEntry(node: LatticeNode, key: string): Promise<EntryResponse | null> {
    const client = this.#clients.getClient(node);
    return client.get(key).catch(() => null);
  }

  /** Heals all faults and starts the tour. Resolves once the faults are healed, while the tour goes on. */
  async #startTour(): Promise<void> {
    const { payers } = this.#requireSession();

    const dependencies: TourDependencies = {
      getLedger: () => this.#ledger ?? assert.fail('a tour starts in an open session'),
      faults: this.#faults,
      // Each site of the ledger has a gateway, which sends payments to one process. This returns the first site's
      // process.
      getActiveProcessName: () => payers.gateways[0]?.preferredProcess.name ?? '',
      runAudit: () => this.#runRequestedAudit(),
      getView: () => this.#view,
      applyEvent: this.applyEvent,
    };
    const pace = this.#options.pace ?? PRESENTATION_PACE;
    const stopController = new AbortController();

    // The tour can already be stopped while the faults are being healed.
    const faultsHealed = this.#faults.healAll();
    const finished = faultsHealed
      .then(() => new Tour(dependencies, pace, stopController.signal).run())
      .catch((error: unknown) => this.#logError(error))
      .finally(() => {
        this.#runningTour = null;
      });
    this.#runningTour = { finished, stopController };
    await faultsHealed;
  }

  /**
   * Publishes the time and the state of the ledger at a fixed interval, and closes the session when it gets too old.
   */
  async #runClock(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.applyEvent({ type: 'clock', at: Date.now() });
      this.#publishLedger();

      const isIdle = findRunningFaultCommand(this.#view) === undefined;
      if (this.#isSessionTooOld() && isIdle) {
        // `#showAsRunning` has logged the error.
        void this.#showAsRunning({ do: 'audit' }, () => this.#runAudit()).catch(() => undefined);
      }

      await sleep(TICK_INTERVAL_MS, signal);
    }
  }

  #isSessionTooOld(): boolean {
    const session = this.#sessions.current;
    if (session === null) return false;

    const ageMs = performance.now() - session.openedAt;
    const isIdle = this.#runningTour === null && this.#faults.activeFaults.length === 0;
    return ageMs > MAX_SESSION_AGE_MS[isIdle ? 'calm' : 'busy'];
  }

  async #verifyFaultsPeriodically(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(VERIFICATION_INTERVAL_MS[this.#cluster.backend], signal);
      await this.#faults
        .verifyOlderThan(MIN_FAULT_AGE_FOR_VERIFICATION_MS)
        .catch((error: unknown) => this.#logError(error));
    }
  }

  /** Adds a line to the event log of the page. */
  #log(entry: LogEntry): void {
    this.applyEvent({ type: 'fact', at: Date.now(), fact: entry });
  }

  #logError(error: unknown): void {
    this.#log({ type: 'error', detail: getErrorMessage(error) });
  }

  #listRunningNodes(): readonly LatticeNode[] {
    return this.#cluster.nodes.filter((node) => node.state === 'running');
  }
}

function toAuditVerdict(verdict: SessionResult['results']['verdict']): AuditVerdict {
  return verdict === 'pass' || verdict === 'fail' ? verdict : 'inconclusive';
}

/** Returns a text that is equal for two entries exactly if they have the same winner and the same siblings. */
function serializeVersions(entry: EntryResponse): string {
  const siblingVersions = entry.siblings.map((sibling) => sibling.version);
  return JSON.stringify([entry.version, siblingVersions]);
}

/**
 * Reduces a node's status to the fields that the page shows. A node of a large cluster lists its lasting links in
 * `active_view`. Only those peers are kept, because links to other peers are short-lived.
 */
function trimStatus(status: StatusSnapshot): StatusSnapshot {
  const activePeerIds = status.members?.active_view;
  const peers = status.peers.filter(
    (peer) => activePeerIds === undefined || activePeerIds.includes(peer.peer_id),
  );
  return {
    peer_id: status.peer_id,
    zone: status.zone,
    sync_mode: status.sync_mode,
    forced_mode: status.forced_mode,
    merkle_root: status.merkle_root,
    state_size: status.state_size,
    peers: peers.map((peer) => ({
      peer_id: peer.peer_id,
      p2p: { state: peer.p2p.state },
      http: { state: peer.http.state },
    })),
  };
}
