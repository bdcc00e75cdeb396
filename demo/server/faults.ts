/**
 * Passes the control room's commands to the lab's nemesis, and shows the results on the page. It passes one at a time,
 * in the order of the requests, so that two faults never change one link at the same time.
 */
import { coversPort, createEvidence, isCut, splitNodes } from 'aethel-chaos/plugin';
import type { ClusterNode, Evidence, FaultSpec } from 'aethel-chaos/plugin';
import { errorMessage } from '../../chaos/core/util/error-message.ts';
import { Serial } from '../../chaos/core/util/serial.ts';
import type { CutLung, FaultRequest, FaultView, RoomEvent } from '../room/model.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { onLungs } from '../../gate/cluster/lungs.ts';
import { RoomRefusal } from './server.ts';
import type { Session } from './sessions.ts';

/** `heal` gives the last evidence that it was in force. */
interface Begun {
  readonly means: string;
  /** ms since the epoch */
  readonly from: number;
  evidence(): Promise<Evidence>;
  heal(): Promise<{ readonly at: number; readonly inForce: Evidence | null }>;
}

type NodeRequest = Exclude<FaultRequest, { kind: 'kill-ledger' }>;

export class Faults {
  readonly #cluster: RealCluster;
  readonly #session: () => Session;
  readonly #apply: (event: RoomEvent) => void;
  readonly #active = new Map<number, Begun & { readonly view: FaultView }>();
  readonly #serial = new Serial();
  #lastId = 0;

  /** @param session throws RoomRefusal between two */
  constructor(cluster: RealCluster, session: () => Session, apply: (event: RoomEvent) => void) {
    [this.#cluster, this.#session, this.#apply] = [cluster, session, apply];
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

  /**
   * Lifts every fault that it can. Then it throws if one could not be lifted; that one stays active.
   *
   * @param then is called before any new fault can begin
   */
  healAll(then?: () => void): Promise<void> {
    return this.#serial.run(async () => {
      const errors: unknown[] = [];
      for (const { id } of this.active) await this.#heal(id).catch((error: unknown) => errors.push(error));
      if (errors.length > 0) throw new AggregateError(errors, errors.map(errorMessage).join('; '));
      then?.();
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
    const specs = this.active.flatMap(({ request }) =>
      request.kind === 'kill-ledger' ? [] : specOf(request, this.#cluster),
    );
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
    const id = (this.#lastId += 1);
    const fault = await (request.kind === 'kill-ledger'
      ? this.#killLedger(request.process)
      : this.#break(id, request));
    const { means, from } = fault;
    const view: FaultView = { id, request, means, from, until: null, proven: null, dropped: 0 };
    this.#active.set(id, { ...fault, view });
    this.#apply({ type: 'begun', at: from, fault: view });
    return view;
  }

  async #break(id: number, request: NodeRequest): Promise<Begun> {
    const { nemesis } = this.#session();
    const { history } = nemesis.lab;
    this.#validate(request);
    const spec = specOf(request, this.#cluster);
    const reason = this.#cluster.findUnsupportedReason(spec);
    if (reason !== null) throw new RoomRefusal(reason, `Esta falha não é possível aqui (${reason}).`);
    const fault = await nemesis.inject({ do: 'fault', id, at: 0, holdMs: 0, spec });
    if (fault.begunAt === null) throw new Error((await fault.heal()).doubts.join('; '));
    const heal = () =>
      fault.heal().then(({ liftedAt, inForce }) => ({ at: history.toEpochMs(liftedAt), inForce }));
    return { ...fault, from: history.toEpochMs(fault.begunAt), heal };
  }

  async #killLedger(name: string): Promise<Begun> {
    const { payers } = this.#session();
    const target = payers.ledger.processes.find((one) => one.name === name && one.pid !== null);
    if (target === undefined) throw new RoomRefusal(`${name} does not run.`, `${name} não está em execução.`);
    await payers.stop(target, 'killed');
    const evidence = async (): Promise<Evidence> =>
      createEvidence([{ claim: 'it does not answer', holds: (await target.report()) === null }], {
        count: 0,
        bytes: 0,
      });
    const heal = () => payers.resume(target).then(() => ({ at: Date.now(), inForce: null }));
    return { means: 'SIGKILL', from: Date.now(), evidence, heal };
  }

  async #heal(id: number): Promise<void> {
    const { at, inForce } = await this.#inForce(id).heal();
    this.#active.delete(id);
    // A short cut may not have blocked anything. The session's verdict says so, but the page does not.
    if (inForce?.ok === true) this.#showProof(id, inForce);
    this.#apply({ type: 'ended', at, id });
  }

  async #prove(id: number): Promise<boolean> {
    const inForce = await this.#inForce(id).evidence();
    this.#showProof(id, inForce);
    return inForce.ok;
  }

  #showProof(id: number, { ok, dropped }: Evidence): void {
    this.#apply({ type: 'proof', at: Date.now(), id, proven: ok, dropped });
  }

  #inForce(id: number): Begun {
    const active = this.#active.get(id);
    if (active === undefined)
      throw new RoomRefusal(`Fault ${id} is not in force.`, `A falha ${id} não está em vigor.`);
    return active;
  }

  #validate(request: NodeRequest): void {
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

function specOf(request: NodeRequest, cluster: RealCluster): FaultSpec {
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
      return { kind: 'freeze', nodes: [request.node] };
  }
}

function partition(
  names: readonly string[],
  groups: readonly (readonly string[])[],
  lungs: CutLung,
): FaultSpec {
  return { kind: 'partition', grudges: splitNodes(names, groups), ...onLungs(lungs), how: 'drop' };
}
