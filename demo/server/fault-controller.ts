/**
 * Injects and heals the faults that visitors and the guided tour request on the demo's page, and reports each change to
 * the page as an event.
 *
 * Faults of nodes and of the network go to the nemesis, which is the part of the chaos lab that injects faults. The
 * demo also runs a payment ledger, whose processes this file kills directly. The operations run one at a time, so that
 * two faults never change the same link at once.
 *
 * A lung is one of a node's two transports, P2P or HTTP. Evidence is the set of observations which show that a fault
 * has taken effect. A `RoomRefusal` is an error that tells the visitor, in English and Portuguese, why a request is not
 * possible.
 */
import { coversPort, createEvidence, isCut, splitNodes } from 'aethel-chaos/plugin';
import type { ClusterNode, Evidence, FaultSpec } from 'aethel-chaos/plugin';
import { getErrorMessage } from '../../chaos/core/util/error-message.ts';
import { SerialQueue } from '../../chaos/core/util/serial-queue.ts';
import type { CutLung, FaultRequest, FaultView, RoomEvent } from '../room/model.ts';
import type { InjectableCluster } from '../../gate/faults/injector.ts';
import { toPortSelection } from '../../gate/model/lungs.ts';
import { RoomRefusal } from './server.ts';
import type { Session } from './session-runner.ts';

/** Controls a fault that has been injected. Times are milliseconds since the epoch. */
interface FaultHandle {
  readonly injectedAt: number;
  collectEvidence(): Promise<Evidence>;
  heal(): Promise<HealOutcome>;
}

interface HealOutcome {
  readonly healedAt: number;
  /** The evidence that was collected just before the fault was healed, or null if there is none. */
  readonly lastEvidence: Evidence | null;
}

interface ActiveFault {
  readonly handle: FaultHandle;
  readonly view: FaultView;
}

/** A request for a fault of the nodes or of the network between them. */
type ClusterFaultRequest = Exclude<FaultRequest, { kind: 'kill-ledger' }>;

const LUNGS = ['p2p', 'http'];

export class FaultController {
  readonly #cluster: InjectableCluster;
  readonly #getSession: () => Session;
  readonly #applyEvent: (event: RoomEvent) => void;
  readonly #activeFaultsById = new Map<number, ActiveFault>();
  readonly #queue = new SerialQueue();
  #lastFaultId = 0;

  /**
   * @param getSession Returns the current run of the chaos lab. It throws a `RoomRefusal` while no run is open.
   * @param applyEvent Receives an event whenever a fault is injected, verified or healed.
   */
  constructor(cluster: InjectableCluster, getSession: () => Session, applyEvent: (event: RoomEvent) => void) {
    this.#cluster = cluster;
    this.#getSession = getSession;
    this.#applyEvent = applyEvent;
  }

  get activeFaults(): readonly FaultView[] {
    return [...this.#activeFaultsById.values()].map((fault) => fault.view);
  }

  /**
   * Injects a fault, and resolves once the fault is active.
   *
   * @throws RoomRefusal if the fault is not possible now.
   */
  inject(request: FaultRequest): Promise<FaultView> {
    return this.#queue.run(() => this.#injectNow(request));
  }

  /** Blocks all traffic to and from the given nodes, on one lung or on both. */
  cut(nodeNames: readonly string[], lung: CutLung): Promise<FaultView> {
    const affectsAllNodes = this.#cluster.nodes.every((node) => nodeNames.includes(node.name));
    return this.inject({ kind: 'cut', nodes: nodeNames, everywhere: affectsAllNodes, lung });
  }

  heal(faultId: number): Promise<void> {
    return this.#queue.run(() => this.#healNow(faultId));
  }

  /**
   * Heals all active faults. A fault that cannot be healed stays active, and does not stop the others from being
   * healed.
   *
   * @param onHealed Is called after all faults have been healed, and before any new fault can be injected.
   * @throws AggregateError if any fault could not be healed.
   */
  healAll(onHealed?: () => void): Promise<void> {
    return this.#queue.run(async () => {
      const errors: unknown[] = [];
      for (const fault of this.activeFaults) {
        await this.#healNow(fault.id).catch((error: unknown) => errors.push(error));
      }
      if (errors.length > 0) throw new AggregateError(errors, errors.map(getErrorMessage).join('; '));

      onHealed?.();
    });
  }

  /** Brings a killed or frozen node back by healing its faults. A running node is killed first, so that it restarts. */
  restart(nodeName: string): Promise<void> {
    return this.#queue.run(async () => {
      const isRunning = this.#requireNode(nodeName).state === 'running';
      if (isRunning) await this.#injectNow({ kind: 'kill', node: nodeName });

      for (const { id, request } of this.activeFaults) {
        const targetsNode = 'node' in request && request.node === nodeName;
        if (targetsNode) await this.#healNow(id);
      }
    });
  }

  /** Collects evidence for a fault, reports it to the page, and returns whether the fault has taken effect. */
  verify(faultId: number): Promise<boolean> {
    return this.#queue.run(() => this.#verifyNow(faultId));
  }

  /**
   * Verifies the faults that have been active for at least `minAgeMs`. A newer network cut may not have blocked any
   * traffic yet.
   */
  verifyOlderThan(minAgeMs: number): Promise<void> {
    return this.#queue.run(async () => {
      for (const { id, from: injectedAt } of this.activeFaults) {
        if (Date.now() - injectedAt >= minAgeMs) await this.#verifyNow(id);
      }
    });
  }

  /**
   * Returns whether data can still get from one node to another despite the active faults. The path may use either
   * lung, and may lead through other running nodes.
   */
  hasPathBetween(fromNode: string, toNode: string): boolean {
    const requests = this.activeFaults.map((fault) => fault.request);
    const clusterRequests = requests.filter((request) => request.kind !== 'kill-ledger');
    const specs = clusterRequests.map((request) => toFaultSpec(request, this.#cluster));
    const partitions = specs.filter((spec) => spec.kind === 'partition');

    const isBlocked = (lung: string, sender: string, receiver: string): boolean =>
      partitions.some((partition) => {
        // `grudges` lists which nodes drop the packets of which other nodes.
        const dropRules = partition.grudges ?? {};
        return coversPort(partition, lung) && isCut(dropRules, sender, receiver);
      });
    const hasDirectLink = (sender: string, receiver: string): boolean =>
      LUNGS.some((lung) => !isBlocked(lung, sender, receiver));

    // This is a breadth-first search. The loop also visits the names that are added to the set while it runs.
    const reachableNames = new Set([fromNode]);
    for (const reachableName of reachableNames) {
      for (const node of this.#cluster.nodes) {
        if (node.state === 'running' && hasDirectLink(reachableName, node.name))
          reachableNames.add(node.name);
      }
    }
    return reachableNames.has(toNode);
  }

  // The methods whose names end in `Now` bypass the queue, so only a task that runs in the queue may call them.

  async #injectNow(request: FaultRequest): Promise<FaultView> {
    this.#lastFaultId += 1;
    const id = this.#lastFaultId;
    const handle =
      request.kind === 'kill-ledger'
        ? await this.#killLedgerProcess(request.process)
        : await this.#injectClusterFault(id, request);

    // `from` and `until` are the fault's start and end. `proven` stays null until the fault is verified, and `dropped`
    // counts the traffic that it has blocked.
    const view: FaultView = {
      id,
      request,
      from: handle.injectedAt,
      until: null,
      proven: null,
      dropped: 0,
    };
    this.#activeFaultsById.set(id, { handle, view });
    this.#applyEvent({ type: 'begun', at: handle.injectedAt, fault: view });
    return view;
  }

  async #injectClusterFault(id: number, request: ClusterFaultRequest): Promise<FaultHandle> {
    const { nemesis } = this.#getSession();
    // The history of the lab's run has its own clock. `toEpochMs` converts its times to times since the epoch.
    const { history } = nemesis.lab;

    this.#validateRequest(request);
    const spec = toFaultSpec(request, this.#cluster);
    const unsupportedReason = this.#cluster.findUnsupportedReason(spec);
    if (unsupportedReason !== null) {
      throw new RoomRefusal(unsupportedReason, 'Esta falha não é possível neste ambiente.');
    }

    // `at` and `holdMs` are placeholders. The fault is not planned in advance, and lasts until `heal` is called.
    const fault = await nemesis.inject({ do: 'fault', id, at: 0, holdMs: 0, spec });
    if (fault.begunAt === null) {
      // The injection has failed. The nemesis gives the reasons in the result of `heal`.
      const failure = await fault.heal();
      throw new Error(failure.failedChecks.join('; '));
    }

    return {
      injectedAt: history.toEpochMs(fault.begunAt),
      collectEvidence: () => fault.collectEvidence(),
      heal: async () => {
        const result = await fault.heal();
        // `liftedAt` is when the fault was removed, and `activeEvidence` was collected while it was still active.
        return { healedAt: history.toEpochMs(result.liftedAt), lastEvidence: result.activeEvidence };
      },
    };
  }

  async #killLedgerProcess(processName: string): Promise<FaultHandle> {
    // `payers` runs the ledger's processes and the clients that send payments to them.
    const { payers } = this.#getSession();
    const ledgerProcess = payers.ledger.processes.find(
      ({ name, pid }) => name === processName && pid !== null,
    );
    if (ledgerProcess === undefined) {
      throw new RoomRefusal(
        `${processName} is not running. Start it first.`,
        `${processName} não está em execução. Inicie-o primeiro.`,
      );
    }

    await payers.stopProcess(ledgerProcess, 'killed');

    return {
      injectedAt: Date.now(),
      collectEvidence: async () => {
        const report = await ledgerProcess.fetchReport();
        const droppedTraffic = { count: 0, bytes: 0 };
        return createEvidence(
          [{ claim: 'the process does not respond', holds: report === null }],
          droppedTraffic,
        );
      },
      heal: async () => {
        await payers.resumeProcess(ledgerProcess);
        return { healedAt: Date.now(), lastEvidence: null };
      },
    };
  }

  async #healNow(faultId: number): Promise<void> {
    const { healedAt, lastEvidence } = await this.#requireActiveFault(faultId).heal();
    this.#activeFaultsById.delete(faultId);

    // Negative evidence is not shown on the page, because a short network cut may simply have had no traffic to block.
    if (lastEvidence?.ok === true) this.#reportEvidence(faultId, lastEvidence);
    this.#applyEvent({ type: 'ended', at: healedAt, id: faultId });
  }

  async #verifyNow(faultId: number): Promise<boolean> {
    const evidence = await this.#requireActiveFault(faultId).collectEvidence();
    this.#reportEvidence(faultId, evidence);
    return evidence.ok;
  }

  #reportEvidence(faultId: number, evidence: Evidence): void {
    this.#applyEvent({
      type: 'proof',
      at: Date.now(),
      id: faultId,
      proven: evidence.ok,
      dropped: evidence.dropped,
    });
  }

  /** Throws a `RoomRefusal` if the request names an unknown node, or makes no sense in the current state. */
  #validateRequest(request: ClusterFaultRequest): void {
    switch (request.kind) {
      case 'kill':
      case 'freeze': {
        const { state } = this.#requireNode(request.node);
        if (state === 'frozen') {
          throw new RoomRefusal(
            `${request.node} is frozen. Heal or restart it first.`,
            `${request.node} está congelado. Desfaça a falha ou reinicie o nó primeiro.`,
          );
        }
        if (state !== 'running') {
          throw new RoomRefusal(
            `${request.node} is not running. Restart it first.`,
            `${request.node} não está em execução. Reinicie-o primeiro.`,
          );
        }
        return;
      }
      case 'cut': {
        for (const name of request.nodes) this.#requireNode(name);

        this.#requireNewCut(request);
        return;
      }
      case 'partition': {
        const nodeNames = request.groups.flat();
        for (const name of nodeNames) this.#requireNode(name);

        const hasRepeatedNode = new Set(nodeNames).size !== nodeNames.length;
        if (hasRepeatedNode)
          throw new RoomRefusal(
            'A node is on both sides of the partition. Put each node on one side only.',
            'Um nó está nos dois lados da partição. Coloque cada nó em um só lado.',
          );
        this.#requireNewCut(request);
        return;
      }
    }
  }

  #requireNewCut(request: ClusterFaultRequest): void {
    const isDuplicate = this.activeFaults.some(
      (fault) => JSON.stringify(fault.request) === JSON.stringify(request),
    );
    if (isDuplicate) throw new RoomRefusal('This cut is already active.', 'Este corte já está em vigor.');
  }

  /** Returns the handle of an active fault, or throws a `RoomRefusal` if no such fault is active. */
  #requireActiveFault(faultId: number): FaultHandle {
    const fault = this.#activeFaultsById.get(faultId);
    if (fault === undefined) {
      throw new RoomRefusal(
        `Fault ${faultId} is not active. It may already have been healed.`,
        `A falha ${faultId} não está ativa. Talvez já tenha sido desfeita.`,
      );
    }
    return fault.handle;
  }

  /** Returns the node with this name, or throws a `RoomRefusal` if there is none. */
  #requireNode(name: string): ClusterNode {
    const node = this.#cluster.nodes.find((candidate) => candidate.name === name);
    if (node === undefined) throw new RoomRefusal(`There is no node ${name}.`, `Não existe o nó ${name}.`);
    return node;
  }
}

/** Translates a request of the page into the chaos lab's description of a fault. */
function toFaultSpec(request: ClusterFaultRequest, cluster: InjectableCluster): FaultSpec {
  const allNodeNames = cluster.nodes.map((node) => node.name);
  switch (request.kind) {
    case 'cut': {
      // The unaffected nodes form the only group, so each of the requested nodes is isolated.
      const unaffectedNames = allNodeNames.filter((name) => !request.nodes.includes(name));
      return createPartitionSpec(allNodeNames, [unaffectedNames], request.lung);
    }
    case 'partition':
      return createPartitionSpec(allNodeNames, request.groups, request.lung);
    case 'kill':
      return { kind: 'kill', nodes: [request.node] };
    case 'freeze':
      return { kind: 'freeze', nodes: [request.node] };
  }
}

/**
 * Describes a partition in which a node reaches only the nodes of its own group. A node that is in no group reaches no
 * other node.
 */
function createPartitionSpec(
  allNodeNames: readonly string[],
  groups: readonly (readonly string[])[],
  lung: CutLung,
): FaultSpec {
  const dropRules = splitNodes(allNodeNames, groups);
  return { kind: 'partition', grudges: dropRules, ...toPortSelection(lung), how: 'drop' };
}
