/**
 * The active faults of the control room. It injects, checks and lifts them one at a time, in the order of the requests,
 * so that two faults never change one link at the same time. The faults themselves are the lab's (chaos/faults).
 */
import { errorMessage } from '../../chaos/core/util/error-message.ts';
import type { CutLung, FaultDeed, FaultView, RoomEvent } from '../room/model.ts';
import type { ClusterNode } from '../../chaos/core/cluster.ts';
import type { Cluster } from '../../chaos/lattice/cluster/open.ts';
import { isCut, split } from '../../chaos/core/grudges.ts';
import type { Evidence, Fault } from '../../chaos/core/fault.ts';
import type { FaultSpec } from '../../chaos/faults/registry.ts';
import { coversPort, onLungs } from '../../chaos/faults/schema.ts';
import { hold } from '../../chaos/core/nemesis/hold.ts';
import type { Held } from '../../chaos/core/nemesis/hold.ts';
import { RoomRefusal } from './server.ts';

interface ActiveFault {
  readonly view: FaultView;
  readonly fault: Fault;
  readonly held: Held;
}

/** The evidence of a fault, kept for the session. */
export interface KeptEvidence {
  readonly fault: number;
  readonly when: 'in force' | 'healed';
  readonly at: number;
  readonly evidence: Evidence;
}

export interface HarmEvents {
  readonly apply: (event: RoomEvent) => void;
  /** @param from when the fault took effect, or was lifted */
  readonly disturbed: (fault: FaultView, after: 'fault' | 'heal', from: number) => void;
}

const EVIDENCE_KEPT = 2000;

export class Harm {
  readonly #cluster: Cluster;
  readonly #events: HarmEvents;
  readonly #active = new Map<number, ActiveFault>();
  readonly #kept: KeptEvidence[] = [];
  #lastId = 0;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(cluster: Cluster, events: HarmEvents) {
    this.#cluster = cluster;
    this.#events = events;
  }

  get active(): readonly FaultView[] {
    return [...this.#active.values()].map(({ view }) => view);
  }

  get evidence(): readonly KeptEvidence[] {
    return this.#kept;
  }

  /** @returns the fault once it is in force. Throws RoomRefusal where it cannot be done now. */
  begin(deed: FaultDeed): Promise<FaultView> {
    return this.#inTurn(() => this.#begin(deed));
  }

  /** A cut of one lung, or of both, that isolates these nodes in both directions. */
  cutOf(nodes: readonly string[], lung: CutLung): FaultDeed {
    const everywhere = this.#cluster.nodes.every(({ name }) => nodes.includes(name));
    return { kind: 'cut', nodes, everywhere, lung };
  }

  /** @returns when it was lifted, ms since the epoch */
  end(id: number): Promise<number> {
    return this.#inTurn(() => this.#end(this.#inForce(id)));
  }

  /** Checks one fault now. */
  prove(id: number): Promise<Evidence> {
    return this.#inTurn(() => this.#look(this.#inForce(id)));
  }

  /** Lifts every fault that it can. Then it throws if one could not be lifted; that one stays active. */
  endAll(): Promise<void> {
    return this.#inTurn(async () => {
      const errors: unknown[] = [];
      for (const active of this.#active.values())
        await this.#end(active).catch((error: unknown) => errors.push(error));
      if (errors.length > 0) throw new AggregateError(errors, errors.map(errorMessage).join('; '));
    });
  }

  /** Whether the active faults leave a path between two nodes: on either lung, directly or through running nodes. */
  leavesPath(from: string, to: string): boolean {
    const specs = this.active.map(({ deed }) => specOf(deed, this.#cluster));
    const cuts = specs.filter((spec) => spec.kind === 'partition');
    const isLinked = (a: string, b: string): boolean =>
      ['p2p', 'http'].some((lung) =>
        cuts.every((cut) => !coversPort(cut, lung) || !isCut(cut.grudges, a, b)),
      );
    const reached = new Set([from]);
    for (const near of reached) {
      for (const { name, state } of this.#cluster.nodes)
        if (state === 'running' && isLinked(near, name)) reached.add(name);
    }
    return reached.has(to);
  }

  /** Lifts the faults that keep this node down. A running node is killed and started again. */
  restart(name: string): Promise<void> {
    return this.#inTurn(async () => {
      const node = this.#node(name);
      if (node.state === 'running') await this.#begin({ kind: 'kill', node: name });
      for (const active of this.#active.values()) {
        const { deed } = active.view;
        if ((deed.kind === 'kill' || deed.kind === 'freeze') && deed.node === name) await this.#end(active);
      }
    });
  }

  /** Checks the faults that have been active for at least this time. A newer cut may not have blocked anything yet. */
  look(forMs: number): Promise<void> {
    return this.#inTurn(async () => {
      for (const active of this.#active.values()) {
        if (Date.now() - active.view.from >= forMs) await this.#look(active);
      }
    });
  }

  async #look({ view, fault }: ActiveFault): Promise<Evidence> {
    const evidence = await fault.evidence({ probes: false });
    this.#proven(view.id, evidence);
    return evidence;
  }

  /** A short cut may not have blocked anything. Its evidence is kept, but the page does not show it as unproven. */
  #provenAtEnd(id: number, evidence: Evidence): void {
    if (evidence.ok) this.#proven(id, evidence);
    else this.#keep(id, 'in force', evidence);
  }

  #proven(id: number, evidence: Evidence): void {
    this.#keep(id, 'in force', evidence);
    const { ok, dropped } = evidence;
    this.#events.apply({ type: 'proof', at: Date.now(), id, proven: ok, dropped });
  }

  async #begin(deed: FaultDeed): Promise<FaultView> {
    this.#refuseNonsense(deed);
    const spec = specOf(deed, this.#cluster);
    const reason = this.#cluster.supports(spec);
    if (reason !== null) throw new RoomRefusal(reason, `Esta falha não é possível aqui (${reason}).`);
    const fault = this.#cluster.fault(spec);
    const id = this.#lastId + 1;
    const held = await hold(fault, (evidence) => this.#provenAtEnd(id, evidence), { probes: false });
    this.#lastId = id;
    const { beganAt } = held.injected;
    const view: FaultView = {
      id,
      deed,
      means: fault.means,
      from: beganAt,
      until: null,
      proven: null,
      dropped: 0,
    };
    this.#active.set(view.id, { view, fault, held });
    this.#events.apply({ type: 'begun', at: beganAt, fault: view });
    this.#events.disturbed(view, 'fault', beganAt);
    return view;
  }

  async #end({ view, held }: ActiveFault): Promise<number> {
    const { liftedAt, evidence } = await held.end();
    this.#active.delete(view.id);
    this.#events.apply({ type: 'ended', at: liftedAt, id: view.id });
    this.#events.disturbed(view, 'heal', liftedAt);
    this.#keep(view.id, 'healed', evidence);
    return liftedAt;
  }

  #inForce(id: number): ActiveFault {
    const active = this.#active.get(id);
    if (active === undefined)
      throw new RoomRefusal(`Fault ${id} is not in force.`, `A falha ${id} não está em vigor.`);
    return active;
  }

  #refuseNonsense(deed: FaultDeed): void {
    switch (deed.kind) {
      case 'kill':
      case 'freeze': {
        const { state } = this.#node(deed.node);
        if (state === 'frozen')
          throw new RoomRefusal(
            `${deed.node} is frozen. Heal or restart it first.`,
            `${deed.node} está congelado. Desfaça a falha ou reinicie o nó primeiro.`,
          );
        if (state !== 'running')
          throw new RoomRefusal(`${deed.node} does not run.`, `${deed.node} não está em execução.`);
        return;
      }
      case 'cut':
        for (const name of deed.nodes) this.#node(name);
        if (this.active.some((fault) => JSON.stringify(fault.deed) === JSON.stringify(deed)))
          throw new RoomRefusal('This cut is in force.', 'Este corte já está em vigor.');
        return;
      case 'partition': {
        const names = deed.groups.flat();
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

  #keep(fault: number, when: KeptEvidence['when'], evidence: Evidence): void {
    // An active fault is checked repeatedly. Only the last evidence is kept.
    const last = this.#kept.findIndex((kept) => kept.fault === fault && kept.when === when);
    if (last >= 0) this.#kept.splice(last, 1);
    this.#kept.push({ fault, when, at: Date.now(), evidence });
    if (this.#kept.length > EVIDENCE_KEPT) this.#kept.shift();
  }

  async #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const mine = this.#turn.then(work, work);
    this.#turn = mine.catch(() => undefined);
    return mine;
  }
}

function specOf(deed: FaultDeed, cluster: Cluster): FaultSpec {
  const names = cluster.nodes.map(({ name }) => name);
  switch (deed.kind) {
    case 'cut': {
      const rest = names.filter((name) => !deed.nodes.includes(name));
      return partition(names, [rest], deed.lung);
    }
    case 'partition':
      return partition(names, deed.groups, deed.lung);
    case 'kill':
      return { kind: 'kill', nodes: [deed.node] };
    case 'freeze':
      return { kind: 'freeze', nodes: [deed.node], how: 'sigstop' };
  }
}

function partition(
  names: readonly string[],
  groups: readonly (readonly string[])[],
  lungs: CutLung,
): FaultSpec {
  return { kind: 'partition', grudges: split(names, groups), ...onLungs(lungs), how: 'drop' };
}
