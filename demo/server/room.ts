/**
 * The control room behind the page: it watches a cluster and its ledger, and carries out the page's commands. Every
 * event goes through `apply`, so the room and its pages build their views from the same events.
 */
import assert from 'node:assert/strict';
import { type RunContext } from 'aethel-chaos/plugin';
import { errorMessage } from '../../chaos/core/util/error-message.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import type { Command } from '../room/commands.ts';
import type { ConflictView, RoomEvent, RoomView } from '../room/model.ts';
import { emptyRoom, reduceRoom } from '../room/reduce.ts';
import type { StatusSnapshot } from '../view.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import type { EntryResponse } from '../../node/http/schemas.ts';
import { Books } from './books.ts';
import { Clients } from './clients.ts';
import { pause, until } from './patience.ts';
import { watchCluster } from './watch.ts';
import { Faults } from './faults.ts';
import { RoomRefusal } from './server.ts';
import type { Closed, Session, Sessions } from './sessions.ts';
import { PITCH_PACE, Tour } from './tour.ts';
import type { TourPace } from './tour.ts';
import { Zeca } from './zeca.ts';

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
/** The checkers keep a whole session in memory. So an old one is closed: when nothing goes on, or else in any case. */
const SESSION_MS_MAX = { calm: 1_800_000, busy: 7_200_000 };

export interface RoomModules {
  readonly cluster: RealCluster;
  readonly sessions: Sessions;
}

export interface RoomOptions {
  readonly pace?: TourPace;
  /** how many sessions it opens; default: without end */
  readonly sessions?: number;
}

export class Room {
  readonly #cluster: RealCluster;
  readonly #sessions: Sessions;
  readonly #clients: Clients;
  readonly #patientClients: Clients;
  readonly #faults: Faults;
  readonly #options: RoomOptions;
  readonly #published: (event: RoomEvent) => void;
  readonly #lastStatus = new Map<string, string>();
  readonly #opened = Promise.withResolvers<void>();
  #view: RoomView;
  /** of the latest session */
  #ledger: { readonly books: Books; readonly zeca: Zeca } | null = null;
  /** Nothing has been done in this session, so the last one is what visitors have seen. */
  #isUntouched = true;
  #tour: { readonly ended: Promise<void>; readonly stop: AbortController } | null = null;
  #conflicts = 0;
  #showings = 0;

  /** @param published gets every event after it has changed the view */
  constructor(
    { cluster, sessions }: RoomModules,
    published: (event: RoomEvent) => void,
    options: RoomOptions = {},
  ) {
    [this.#cluster, this.#sessions, this.#published, this.#options] = [cluster, sessions, published, options];
    this.#view = emptyRoom(Date.now(), cluster.backend);
    this.#clients = new Clients(cluster);
    this.#patientClients = new Clients(cluster, COMMAND_BUDGET_MS);
    this.#faults = new Faults(cluster, () => this.#session(), this.apply);
  }

  /** Resolves when the first session is open. */
  get opened(): Promise<void> {
    return this.#opened.promise;
  }

  /** The file of the last closed session. */
  get pack(): string | null {
    return this.#sessions.last?.pack ?? null;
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
    if (slim.type === 'begun' || slim.type === 'zeca') this.#isUntouched = false;
    this.#published(slim);
  };

  /** Resolves when everything has ended after the signal. @throws if a session cannot be opened */
  async run(given: AbortSignal): Promise<void> {
    const failed = new AbortController();
    const signal = AbortSignal.any([given, failed.signal]);
    // A tour lifts its faults in the session, so the session ends after it.
    const afterTour = new AbortController();
    const endTour = async (): Promise<void> => {
      await this.#tick(signal);
      this.#tour?.stop.abort();
      await this.#tour?.ended;
      afterTour.abort(signal.reason);
    };
    const fact = { type: 'started', nodes: this.#cluster.nodes.length } as const;
    void this.opened.then(() => this.apply({ type: 'fact', at: Date.now(), fact }));
    await Promise.all([
      watchCluster({ cluster: this.#cluster, clients: this.#clients, apply: this.apply }, signal),
      this.#runSessions(afterTour.signal).catch((error: unknown) => failed.abort(error)),
      endTour(),
      this.#proveFaults(signal),
    ]);
    this.#clients.close();
    this.#patientClients.close();
    failed.signal.throwIfAborted();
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
      case 'kill-ledger':
        await this.#faults.inject({ kind: command.do, process: command.process });
        return;
      case 'spend':
        this.#session();
        return this.#ledger?.zeca.spend(command.kind);
      case 'audit':
        this.#refuseDuringTour();
        if (!this.#isUntouched || this.pack === null) await this.#audit();
        return;
      case 'tour':
        return this.#startTour();
      case 'stop-tour':
        this.#tour?.stop.abort();
        return;
    }
  }

  #runSessions(signal: AbortSignal): Promise<void> {
    const longestMs = new Map<string, number>();
    let books: Books;
    const opened = (session: Session): void => {
      this.#ledger = { books, zeca: new Zeca(session, () => this.#sessions.current === session, this.apply) };
      this.#showBooks();
      this.#opened.resolve();
    };
    const opening = (lab: RunContext): unknown => (books = new Books(lab, longestMs, this.apply));
    return this.#sessions.run({ opening, opened }, signal, this.#options.sessions);
  }

  #session(): Session {
    if (this.#sessions.current !== null) return this.#sessions.current;
    throw new RoomRefusal(
      'The books are closed for the audit. Wait a moment.',
      'Os livros estão fechados para a auditoria. Aguarde.',
    );
  }

  async #audit(): Promise<Closed> {
    const closed = Promise.withResolvers<Closed>();
    await this.#faults.healAll(() => {
      this.#session();
      closed.resolve(this.#sessions.close());
    });
    const { results } = await closed.promise;
    this.#isUntouched = true;
    this.apply({ type: 'fact', at: Date.now(), fact: { type: 'audited', verdict: results.verdict } });
    return closed.promise;
  }

  #showBooks(): void {
    const [session, shown] = [this.#sessions.current, this.#view.books];
    const books =
      session === null ? shown && { ...shown, isClosed: true } : this.#ledger?.books.view(session.payers);
    if (books) this.apply({ type: 'books', at: Date.now(), books });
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

  #refuseDuringTour(): void {
    if (this.#tour !== null)
      throw new RoomRefusal('The tour is under way.', 'O roteiro já está em andamento.');
  }

  async #startTour(): Promise<void> {
    this.#refuseDuringTour();
    const { payers } = this.#session();
    const stop = new AbortController();
    const modules = {
      ...(this.#ledger ?? assert.fail('an open session has its books')),
      faults: this.#faults,
      activeProcess: () => payers.gateways[0]?.preferred.name ?? '',
      audit: () => this.#audit(),
      view: () => this.#view,
      apply: this.apply,
    };
    // The tour counts as under way while the faults are lifted, so it can be stopped then, but not started again.
    const healed = this.#faults.healAll();
    const ended = healed
      .then(() => new Tour(modules, this.#options.pace ?? PITCH_PACE, stop.signal).play())
      .catch((error: unknown) => this.#showError(error))
      .finally(() => (this.#tour = null));
    this.#tour = { ended, stop };
    await healed;
  }

  async #tick(signal: AbortSignal): Promise<void> {
    let aging: Promise<unknown> | null = null;
    while (!signal.aborted) {
      this.apply({ type: 'clock', at: Date.now() });
      this.#showBooks();
      const ageMs = performance.now() - (this.#sessions.current?.openedAt ?? Infinity);
      const isCalm = this.#tour === null && this.#faults.active.length === 0;
      if (ageMs > SESSION_MS_MAX[isCalm ? 'calm' : 'busy'])
        aging ??= this.#audit()
          .catch((error: unknown) => this.#showError(error))
          .finally(() => (aging = null));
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
