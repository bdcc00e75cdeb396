/**
 * Passes the control room's commands to the lab's nemesis, and shows the results on the page. It passes one at a time,
 * in the order of the requests, so that two faults never change one link at the same time.
 */
import {
  coversPort,
  errorMessage,
  isCut,
  Nemesis,
  Serial,
  split,
  standaloneLab,
} from '../../chaos/plugin.ts';
import type { ActiveFault, ClusterNode, Evidence, FaultSpec, History } from '../../chaos/plugin.ts';
import type { CutLung, FaultRequest, FaultView, RoomEvent } from '../room/model.ts';
import type { RealCluster } from '../../chaos/lattice/cluster/open.ts';
import { onLungs } from '../../chaos/lattice/cluster/lungs.ts';
import { RoomRefusal } from './server.ts';

/** The last evidence of a fault, kept for the session. */
export interface FaultEvidence {
  readonly inForce?: Evidence;
  readonly gone?: Evidence;
}

export interface FaultListeners {
  readonly apply: (event: RoomEvent) => void;
  /** @param from when the fault took effect, or was lifted */
  readonly changed: (fault: FaultView, after: 'fault' | 'heal', from: number) => void;
}

type ShownFault = ActiveFault & { readonly view: FaultView };

/** A click must not wait for probes, nor for a proof that may come later. */
const NEMESIS_OPTIONS = { probes: false, proofLimitMs: 0, survivesFailures: true };
const FAULTS_KEPT = 1000;

export class Faults {
  /** by the fault's id */
  readonly evidence = new Map<number, FaultEvidence>();
  readonly #cluster: RealCluster;
  readonly #nemesis: Nemesis;
  readonly #listeners: FaultListeners;
  readonly #active = new Map<number, ShownFault>();
  readonly #serial = new Serial();
  #lastId = 0;

  constructor(cluster: RealCluster, history: History, listeners: FaultListeners) {
    this.#cluster = cluster;
    this.#nemesis = new Nemesis(standaloneLab(cluster, history), [], NEMESIS_OPTIONS);
    this.#listeners = listeners;
  }

  get active(): readonly FaultView[] {
    return [...this.#active.values()].map(({ view }) => view);
  }

  /** @returns the fault once it is in force. Throws RoomRefusal where it cannot be done now. */
  inject(request: FaultRequest): Promise<FaultView> {
    return this.#serial.run(() => this.#inject(request));
  }

  /** Cuts one lung, or both, so that these nodes are isolated in both directions. */
  cut(nodes: readonly string[], lung: CutLung): Promise<FaultView> {
    const everywhere = this.#cluster.nodes.every(({ name }) => nodes.includes(name));
    return this.inject({ kind: 'cut', nodes, everywhere, lung });
  }

  heal(id: number): Promise<void> {
    return this.#serial.run(() => this.#heal(id));
  }

  /** Lifts every fault that it can. Then it throws if one could not be lifted; that one stays active. */
  healAll(): Promise<void> {
    return this.#serial.run(async () => {
      const errors: unknown[] = [];
      for (const { id } of this.active) await this.#heal(id).catch((error: unknown) => errors.push(error));
      if (errors.length > 0) throw new AggregateError(errors, errors.map(errorMessage).join('; '));
    });
  }

  /** Lifts the faults that keep this node down. A running node is killed and started again. */
  restart(name: string): Promise<void> {
    return this.#serial.run(async () => {
      if (this.#node(name).state === 'running') await this.#inject({ kind: 'kill', node: name });
      for (const { id, request } of this.active)
        if ('node' in request && request.node === name) await this.#heal(id);
    });
  }

  /** Whether the fault is proven now. */
  prove(id: number): Promise<boolean> {
    return this.#serial.run(() => this.#prove(id));
  }

  /** Checks the faults that have been active for at least this time. A newer cut may not have blocked anything yet. */
  proveOlderThan(ageMs: number): Promise<void> {
    return this.#serial.run(async () => {
      for (const { id, from } of this.active) if (Date.now() - from >= ageMs) await this.#prove(id);
    });
  }

  /** Whether the active faults leave a path between two nodes: on either lung, directly or through running nodes. */
  leavesPath(from: string, to: string): boolean {
    const specs = this.active.map(({ request }) => specOf(request, this.#cluster));
    const cuts = specs.filter((spec) => spec.kind === 'partition');
    const isLinked = (a: string, b: string): boolean =>
      ['p2p', 'http'].some((lung) =>
        cuts.every((cut) => !coversPort(cut, lung) || !isCut(cut.grudges ?? {}, a, b)),
      );
    const reached = new Set([from]);
    for (const near of reached) {
      for (const { name, state } of this.#cluster.nodes)
        if (state === 'running' && isLinked(near, name)) reached.add(name);
    }
    return reached.has(to);
  }

  async #inject(request: FaultRequest): Promise<FaultView> {
    this.#validate(request);
    const spec = specOf(request, this.#cluster);
    const reason = this.#cluster.supports(spec);
    if (reason !== null) throw new RoomRefusal(reason, `Esta falha não é possível aqui (${reason}).`);
    const id = (this.#lastId += 1);
    const fault = await this.#nemesis.inject({ do: 'fault', id, at: 0, holdMs: 0, spec });
    if (fault.begunAt === null) throw new Error((await fault.heal()).doubts.join('; '));
    const from = this.#nemesis.lab.history.epochMsOf(fault.begunAt);
    const view: FaultView = { id, request, means: fault.means, from, until: null, proven: null, dropped: 0 };
    this.#active.set(id, { ...fault, view });
    this.evidence.delete(id - FAULTS_KEPT);
    this.#listeners.apply({ type: 'begun', at: from, fault: view });
    this.#listeners.changed(view, 'fault', from);
    return view;
  }

  async #heal(id: number): Promise<void> {
    const fault = this.#inForce(id);
    const { liftedAt, inForce, gone } = await fault.heal();
    const at = this.#nemesis.lab.history.epochMsOf(liftedAt);
    this.#active.delete(id);
    // A short cut may not have blocked anything. Its evidence is kept, but the page does not show it as unproven.
    if (inForce?.ok === true) this.#showProof(id, inForce);
    this.evidence.set(id, { ...this.evidence.get(id), ...(inForce && { inForce }), gone });
    this.#listeners.apply({ type: 'ended', at, id });
    this.#listeners.changed(fault.view, 'heal', at);
  }

  async #prove(id: number): Promise<boolean> {
    const inForce = await this.#inForce(id).evidence();
    this.evidence.set(id, { inForce });
    this.#showProof(id, inForce);
    return inForce.ok;
  }

  #showProof(id: number, { ok, dropped }: Evidence): void {
    this.#listeners.apply({ type: 'proof', at: Date.now(), id, proven: ok, dropped });
  }

  #inForce(id: number): ShownFault {
    const active = this.#active.get(id);
    if (active === undefined)
      throw new RoomRefusal(`Fault ${id} is not in force.`, `A falha ${id} não está em vigor.`);
    return active;
  }

  #validate(request: FaultRequest): void {
    switch (request.kind) {
      case 'kill':
      case 'freeze': {
        const { state } = this.#node(request.node);
        if (state === 'frozen')
          throw new RoomRefusal(
            `${request.node} is frozen. Heal or restart it first.`,
            `${request.node} está congelado. Desfaça a falha ou reinicie o nó primeiro.`,
          );
        if (state !== 'running')
          throw new RoomRefusal(`${request.node} does not run.`, `${request.node} não está em execução.`);
        return;
      }
      case 'cut':
        for (const name of request.nodes) this.#node(name);
        if (this.active.some((fault) => JSON.stringify(fault.request) === JSON.stringify(request)))
          throw new RoomRefusal('This cut is in force.', 'Este corte já está em vigor.');
        return;
      case 'partition': {
        const names = request.groups.flat();
        for (const name of names) this.#node(name);
        if (new Set(names).size !== names.length)
          throw new RoomRefusal('A node is on both sides.', 'Um nó está nos dois lados.');
        return;
      }
    }
  }

  #node(name: string): ClusterNode {
    const node = this.#cluster.nodes.find((one) => one.name === name);
    if (node === undefined) throw new RoomRefusal(`There is no node ${name}.`, `Não existe o nó ${name}.`);
    return node;
  }
}

function specOf(request: FaultRequest, cluster: RealCluster): FaultSpec {
  const names = cluster.nodes.map(({ name }) => name);
  switch (request.kind) {
    case 'cut': {
      const rest = names.filter((name) => !request.nodes.includes(name));
      return partition(names, [rest], request.lung);
    }
    case 'partition':
      return partition(names, request.groups, request.lung);
    case 'kill':
      return { kind: 'kill', nodes: [request.node] };
    case 'freeze':
      return { kind: 'freeze', nodes: [request.node], how: 'sigstop' };
  }
}

function partition(
  names: readonly string[],
  groups: readonly (readonly string[])[],
  lungs: CutLung,
): FaultSpec {
  return { kind: 'partition', grudges: split(names, groups), ...onLungs(lungs), how: 'drop' };
}
