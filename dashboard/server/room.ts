/**
 * The control room behind the page: it watches a cluster, lets payers use its ledger, and carries out the page's
 * commands. Every event goes through `apply`, so the room and its pages build their views from the same events.
 */
import { errorMessage, poll } from '../../chaos/plugin.ts';
import type { History, Op } from '../../chaos/plugin.ts';
import type { LatticeNode } from '../../chaos/lattice/cluster/cluster.ts';
import type { Command } from '../room/commands.ts';
import type { ConflictView, Layout, RoomEvent, RoomView } from '../room/model.ts';
import { emptyRoom, reduceRoom } from '../room/reduce.ts';
import type { StatusSnapshot } from '../view.ts';
import type { RealCluster } from '../../chaos/lattice/cluster/open.ts';
import type { EntryResponse } from '../../node/http/schemas.ts';
import type { Ledger } from '../../chaos/lattice/ledger/sites.ts';
import { Clients } from './clients.ts';
import { pause, until } from './patience.ts';
import { watchCluster } from './watch.ts';
import { auditLedger } from './audit.ts';
import { gatherEvidence } from './evidence.ts';
import { Faults } from './faults.ts';
import { Payers } from './payers.ts';
import { Recoveries } from './recovery.ts';
import { RoomRefusal } from './server.ts';
import { PITCH_PACE, Tour } from './tour.ts';
import type { TourPace } from './tour.ts';

/** How often a clock event tells the pages that the room is alive. */
const TICK_MS = 500;
const PROVE_AFTER_MS = 1500;
/** In containers, a check runs a command in each of them, which costs more than reading a counter. */
const PROVE_EVERY_MS = { processes: 2000, containers: 6000 } as const;
/** Two simultaneous writes usually make a conflict, but not always. */
const CONFLICT_TRIES = 20;
/** How long a command waits for a node. */
const COMMAND_BUDGET_MS = 30_000;
const SPREADING = { budgetMs: COMMAND_BUDGET_MS, everyMs: 50 } as const;
/** So many events, and so many lines of the history, are kept for the evidence of the session. */
const FACTS_KEPT = 20_000;

export interface RoomModules {
  readonly cluster: RealCluster;
  readonly ledger: Ledger;
  readonly layout: Layout;
  /** gets each phase of each fault */
  readonly history: History;
}

export interface RoomOptions {
  readonly pace?: TourPace;
}

export class Room {
  readonly #cluster: RealCluster;
  readonly #clients: Clients;
  readonly #patientClients: Clients;
  readonly #ledger: Ledger;
  readonly #layout: Layout;
  readonly #payers: Payers;
  readonly #faults: Faults;
  readonly #recoveries: Recoveries;
  readonly #pace: TourPace;
  readonly #published: (event: RoomEvent) => void;
  readonly #lastStatus = new Map<string, string>();
  readonly #facts: RoomEvent[] = [];
  readonly #history: Op[] = [];
  #view: RoomView;
  #tour: { readonly ended: Promise<void>; readonly stop: AbortController } | null = null;
  #conflicts = 0;
  #showings = 0;

  /** @param published gets every event after it has changed the view */
  constructor(
    { cluster, ledger, layout, history }: RoomModules,
    published: (event: RoomEvent) => void,
    options: RoomOptions = {},
  ) {
    this.#cluster = cluster;
    this.#published = published;
    this.#pace = options.pace ?? PITCH_PACE;
    this.#view = emptyRoom(Date.now(), cluster.backend);
    this.#clients = new Clients(cluster);
    this.#patientClients = new Clients(cluster, COMMAND_BUDGET_MS);
    this.#ledger = ledger;
    this.#layout = layout;
    this.#payers = new Payers({ ledger, layout, apply: this.apply });
    this.#recoveries = new Recoveries(cluster, this.#clients, this.apply);
    this.#faults = new Faults(cluster, history, {
      apply: this.apply,
      changed: (fault, after, from) => this.#recoveries.begin(fault, after, from),
    });
    history.listen((op) => keep(this.#history, op));
  }

  get view(): RoomView {
    return this.#view;
  }

  readonly apply = (event: RoomEvent): void => {
    const slim = event.type === 'status' ? { ...event, status: slimStatus(event.status) } : event;
    if (slim.type === 'status') {
      const text = JSON.stringify([slim.status, slim.meanwhile, slim.beginsStream]);
      const isUp = this.#view.cluster.nodes.find(({ name }) => name === slim.node)?.said !== null;
      if (isUp && this.#lastStatus.get(slim.node) === text) return;
      this.#lastStatus.set(slim.node, text);
    }
    // An event changes the view, so the next status is news even if it equals the last one.
    if (slim.type === 'lattice') this.#lastStatus.delete(slim.node);
    this.#view = reduceRoom(this.#view, slim);
    if (FACTUAL.has(slim.type)) keep(this.#facts, slim);
    this.#published(slim);
  };

  /** Resolves when everything has ended after the signal. */
  async run(signal: AbortSignal): Promise<void> {
    const { nodes } = this.#cluster;
    this.apply({ type: 'fact', at: Date.now(), fact: { type: 'started', nodes: nodes.length } });
    await Promise.all([
      watchCluster({ cluster: this.#cluster, clients: this.#clients, apply: this.apply }, signal),
      this.#payers.run(signal),
      this.#recoveries.watch(signal),
      this.#tick(signal),
      this.#proveFaults(signal),
    ]);
    this.#tour?.stop.abort();
    await this.#tour?.ended;
    this.#clients.close();
    this.#patientClients.close();
  }

  async execute(command: Command): Promise<void> {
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
        return this.#write(command.node, command.key, command.value);
      case 'conflict':
        return this.#conflict();
      case 'settle':
        return this.#settle();
      case 'spend-twice':
        return this.#payers.spendTwice();
      case 'tour':
        return this.#startTour();
      case 'stop-tour':
        this.#tour?.stop.abort();
        return;
    }
  }

  evidence(): Promise<unknown> {
    return gatherEvidence({
      cluster: this.#cluster,
      clients: this.#patientClients,
      ledger: this.#ledger,
      payers: this.#payers,
      view: this.#view,
      facts: this.#facts,
      faults: this.#faults.evidence,
      history: this.#history,
    });
  }

  async #write(name: string, key: string, value: string): Promise<void> {
    const node = this.#running().find((one) => one.name === name);
    if (node === undefined) throw new RoomRefusal(`${name} does not run.`, `${name} não está em execução.`);
    const { outcome } = await this.#patientClients.to(node).put(key, value);
    this.apply({ type: 'fact', at: Date.now(), fact: { type: 'written', node: name, key, outcome } });
  }

  /** Writes one key on two nodes at the same moment, and repeats this until the writes make a conflict. */
  async #conflict(): Promise<void> {
    const [first, ...others] = this.#running();
    const last = others.at(-1);
    if (first === undefined || last === undefined)
      throw new RoomRefusal('Two running nodes are needed.', 'São necessários dois nós em execução.');
    // Each try would make a conflict that no node shows before the heal.
    if (!this.#faults.leavesPath(first.name, last.name))
      throw new RoomRefusal(
        `${first.name} and ${last.name} cannot reach each other. Heal the network first.`,
        `${first.name} e ${last.name} não conseguem se comunicar. Desfaça as falhas de rede primeiro.`,
      );
    for (let tries = 0; tries < CONFLICT_TRIES; tries += 1) {
      this.#conflicts += 1;
      const key = `notice/${this.#conflicts}`;
      const writes = await Promise.all(
        [first, last].map((node) => this.#patientClients.to(node).put(key, `as written on ${node.name}`)),
      );
      if (writes.some(({ outcome }) => outcome !== 'ok')) continue;
      const race = await poll(() => this.#raceOf(key, [first, last]), SPREADING);
      if (race === null)
        throw new RoomRefusal(
          `The writes did not get from ${first.name} to ${last.name} in time; try again.`,
          `As escritas não chegaram de ${first.name} a ${last.name} a tempo; tente de novo.`,
        );
      if (race === 'conflict') return this.#showConflict(key, null);
    }
    throw new RoomRefusal(
      'The writes came one after the other each time; try again.',
      'As escritas chegaram sempre uma depois da outra; tente de novo.',
    );
  }

  /** @returns null while each writer knows only its own write */
  async #raceOf(key: string, writers: readonly LatticeNode[]): Promise<'conflict' | 'replaced' | null> {
    const [one, other] = await Promise.all(writers.map((node) => this.#entryOn(node, key)));
    if (one?.conflict === true || other?.conflict === true) return 'conflict';
    return one?.version !== undefined && one.version === other?.version ? 'replaced' : null;
  }

  /** Settles the conflict: a write on a node that has both values replaces both. */
  async #settle(): Promise<void> {
    const { conflict } = this.#view;
    const running = this.#running();
    const node = running.find(({ name }) => conflict?.agreeing.includes(name)) ?? running[0];
    if (conflict === null || conflict.settled || node === undefined)
      throw new RoomRefusal('There is no conflict to settle.', 'Não há conflito a resolver.');
    const { outcome } = await this.#patientClients.to(node).put(conflict.key, `settled on ${node.name}`);
    if (outcome !== 'ok')
      throw new RoomRefusal(
        `${node.name} did not acknowledge the write.`,
        `${node.name} não confirmou a escrita.`,
      );
    await this.#showConflict(conflict.key, node.name);
    this.apply({ type: 'fact', at: Date.now(), fact: { type: 'settled', key: conflict.key } });
  }

  /** Shows what the nodes report about the key, until all agree or a later command has something to show. */
  async #showConflict(key: string, settledOn: string | null): Promise<void> {
    this.#showings += 1;
    const showing = this.#showings;
    await until(async () => {
      const conflict = await this.#readConflict(key, settledOn);
      if (showing !== this.#showings) return true;
      if (conflict === null) return false;
      this.apply({ type: 'conflict', at: Date.now(), conflict });
      return conflict.agreeing.length === this.#running().length;
    }, SPREADING);
  }

  /** @returns the entry of the node that settled it, else of the first node with siblings; null while there is none */
  async #readConflict(key: string, settledOn: string | null): Promise<ConflictView | null> {
    const shown = await Promise.all(
      this.#running().map(async (node) => {
        const entry = await this.#entryOn(node, key);
        return entry === null ? null : { name: node.name, entry };
      }),
    );
    const first =
      shown.find((one) => (settledOn === null ? one?.entry.conflict : one?.name === settledOn)) ?? null;
    if (first === null) return null;
    const text = (entry: typeof first.entry): string =>
      JSON.stringify([entry.version, entry.siblings.map(({ version }) => version)]);
    return {
      key,
      winner: String(first.entry.value),
      siblings: first.entry.siblings.map(({ value }) => String(value)),
      agreeing: shown.flatMap((one) =>
        one !== null && text(one.entry) === text(first.entry) ? [one.name] : [],
      ),
      settled: first.entry.siblings.length === 0,
    };
  }

  /** @returns null if the node lacks the key or does not answer */
  #entryOn(node: LatticeNode, key: string): Promise<EntryResponse | null> {
    return this.#clients
      .to(node)
      .get(key)
      .catch(() => null);
  }

  async #startTour(): Promise<void> {
    if (this.#tour !== null)
      throw new RoomRefusal('The tour is under way.', 'O roteiro já está em andamento.');
    const stop = new AbortController();
    const modules = {
      cluster: this.#cluster,
      layout: this.#layout,
      payers: this.#payers,
      audit: (budgetMs: number) => auditLedger(this.#ledger, this.#payers, budgetMs),
      faults: this.#faults,
      recoveries: this.#recoveries,
      view: () => this.#view,
      apply: this.apply,
    };
    // The tour counts as under way while the faults are lifted, so it can be stopped then, but not started again.
    const healed = this.#faults.healAll();
    const ended = healed
      .then(() => new Tour(modules, this.#pace).play(stop.signal))
      .catch((error: unknown) => this.#showError(error))
      .finally(() => (this.#tour = null));
    this.#tour = { ended, stop };
    await healed;
  }

  async #tick(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.apply({ type: 'clock', at: Date.now() });
      await pause(TICK_MS, signal);
    }
  }

  async #proveFaults(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(PROVE_EVERY_MS[this.#cluster.backend], signal);
      await this.#faults.proveOlderThan(PROVE_AFTER_MS).catch((error: unknown) => this.#showError(error));
    }
  }

  #showError(error: unknown): void {
    const detail = errorMessage(error);
    this.apply({ type: 'fact', at: Date.now(), fact: { type: 'error', detail } });
  }

  #running(): readonly LatticeNode[] {
    return this.#cluster.nodes.filter(({ state }) => state === 'running');
  }
}

/** Events that are kept as evidence. Status and account events come by the thousand and add nothing. */
const FACTUAL: ReadonlySet<RoomEvent['type']> = new Set([
  'node',
  'reach',
  'begun',
  'proof',
  'ended',
  'recovery',
  'tour',
  'twice',
  'conflict',
  'fact',
]);

function keep<T>(kept: T[], one: T): void {
  if (kept.push(one) > FACTS_KEPT) kept.shift();
}

/** In a large cluster, only the links of the active view are shown. Other links are short-lived. */
function slimStatus(status: StatusSnapshot): StatusSnapshot {
  const view = status.members?.active_view;
  const peers = status.peers.filter(({ peer_id: id }) => view?.includes(id) ?? true);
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
