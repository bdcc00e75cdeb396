/**
 * Tracks which members are reachable, and over which lung. This module receives the transports' inputs. It keeps links,
 * health, neighbours, polls and heartbeats, and tells the other modules when a member's health changes, or the lung
 * that serves it does.
 *
 *     peers ─▶ detector ─▶ reach (which lung serves whom) ─▶ polls (how often HTTP is asked) ─▶ detector
 *                  └─▶ watch (who is a neighbour) ◀─ view (in a large cluster: whom to keep contact with)
 *
 * There is only one cycle: `#serve` tells the detector how often HTTP is polled, never the other way round.
 */
import type { Beacon, Input } from '../inputs-effects.ts';
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { Cadence } from './cadence.ts';
import { FailureDetector, type LinkHealth, type Transition } from './detector.ts';
import type { ContactOptions, DetectorOptions } from './options.ts';
import { Peers } from './peers.ts';
import { Members, type MembersOptions } from './members.ts';
import { Polls } from './polls.ts';
import { Reachability, type ReachModules } from './reach.ts';
import { PartialView, type ViewModules } from './view.ts';
import { NeighbourSelector } from './neighbour-selector.ts';

/** What the other modules do when something changes here. */
export interface ContactListeners {
  met(id: NodeId): void;
  forgot(id: NodeId): void;
  /** its health over this lung changed */
  changed(transition: Transition): void;
  /** gossip alone serves this member again */
  unassisted(id: NodeId): void;
  /** a session with this member may be due */
  consider(id: NodeId): void;
}

export interface ContactModules extends Pick<ViewModules, 'isOutsider' | 'isSuspected'> {
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  readonly mode: ReachModules['mode'];
  readonly root: () => Digest;
  readonly zoneOf: (id: NodeId) => string | null;
  /** gossip or a push has brought fresh records lately */
  readonly isFed: () => boolean;
  /** what a heartbeat says of our state */
  readonly beaconFor: (
    id: NodeId,
  ) => Pick<Beacon, 'root' | 'records' | 'isHealing' | 'isCatchingUp' | 'isWaiting' | 'vector'>;
  readonly listeners: ContactListeners;
}

type Of<T extends Input['type']> = Input & { readonly type: T };

/** Takes the lungs' inputs, and drives the failure detector, the heartbeats and the polls. */
export class Contact {
  readonly members: Members;
  readonly reach: Reachability;
  readonly cadence: Cadence;
  readonly view: PartialView;
  readonly #modules: ContactModules;
  readonly #options: ContactOptions;
  readonly #peers = new Peers();
  readonly #detector: FailureDetector;
  readonly #watch: NeighbourSelector;
  readonly #polls: Polls;

  constructor(modules: ContactModules, options: ContactOptions & MembersOptions, detection: DetectorOptions) {
    const { step, self, rng, mode, root, zoneOf } = modules;
    const peers = this.#peers;
    const detector = new FailureDetector(peers, step.health, { ...options, ...detection });
    const members = new Members(options);
    const reach = new Reachability({ step, peers, detector, mode });
    const view = new PartialView(
      { ...modules, members, reach, hasP2pLink: (id) => peers.isUp(id, 'p2p') },
      options,
    );
    const watch = new NeighbourSelector({ self, step, peers, detector, view, zoneOf, root }, options);
    this.#modules = modules;
    this.#options = options;
    this.#detector = detector;
    this.#watch = watch;
    this.reach = reach;
    this.view = view;
    this.members = members;
    this.cadence = new Cadence(
      { step, mode, nextDoubtMs: () => detector.nextDoubtMs, isLarge: () => view.active !== null },
      options,
    );
    const delayMs = (): number =>
      [...peers.ids()].some((id) => this.dependsOnPolls(id)) ? 0 : options.pushedDelayMs;
    this.#polls = new Polls({ step, rng, peers, detector, watch, reach, root, delayMs }, options);
  }

  /** Known members, in the order first met. */
  ids(): Iterable<NodeId> {
    return this.#peers.ids();
  }

  health(id: NodeId, lung: LungName): LinkHealth {
    return this.#detector.health(id, lung);
  }

  /** The health of each, in the same order. */
  report(): readonly { readonly id: NodeId; readonly p2p: LinkHealth; readonly http: LinkHealth }[] {
    return Array.from(this.ids(), (id) => ({
      id,
      p2p: this.health(id, 'p2p'),
      http: this.health(id, 'http'),
    }));
  }

  isNeighbour(id: NodeId): boolean {
    return this.#detector.isWatched(id);
  }

  /** Members that each lung reaches by evidence. */
  reached(): { readonly p2pReached: number; readonly httpReached: number } {
    // mutation point: p2p-evidence
    const p2pReached = this.#detector.reached('p2p');
    const httpReached = this.#detector.reached('http');
    return { p2pReached, httpReached };
  }

  /** Once at the start of every step. */
  advance(): void {
    const { now, health } = this.#modules.step;
    health.advance(now, this.cadence.dueAt);
    this.members.advance(now);
  }

  /** Registers a member; does nothing if it is known. */
  meet(id: NodeId): void {
    if (this.#peers.has(id)) return;
    this.members.heard(id, this.#modules.step.wallMs);
    this.#enter(id);
  }

  /** Starts or extends contact with a member of a large cluster. This is no evidence that the member is alive. */
  invite(id: NodeId): void {
    if (this.#peers.has(id)) this.#peers.heard(id, this.#modules.step.now);
    else if (!this.#modules.isOutsider(id)) this.#enter(id);
  }

  /** Whether this node presumes that an unwatched member is up, because no rumour says otherwise. */
  presumes(id: NodeId): boolean {
    if (!this.view.isPassive(id) || this.#modules.mode().mode === 'NONE') return false;
    return !this.view.isDown(id);
  }

  #enter(id: NodeId): void {
    const { step, listeners } = this.#modules;
    this.#peers.meet(id, step.now);
    if (this.view.urls.has(id)) this.#peers.up(id, 'http', step.now);
    this.#watch.meet(id);
    listeners.met(id);
    this.#detector.setEager(id, this.reach.isAssisted(id));
    const { surplus } = this.#peers;
    if (surplus !== null) this.#forget(surplus);
  }

  /** Whether it was heard lately. */
  knows(id: NodeId): boolean {
    return this.#peers.has(id);
  }

  linkUp({ peer: id, lung }: Of<'link'>): void {
    if (id === this.#modules.self) return;
    if (this.view.isOutgrown) this.#followView();
    if (lung === 'http' && this.view.isPassive(id) && !this.#peers.has(id))
      this.members.heard(id, this.#modules.step.wallMs);
    else this.meet(id);
    if (lung === 'http') this.view.setUrl(id, true);
    else this.view.invalidate();
    if (!this.#peers.has(id) || this.#peers.isUp(id, lung)) return;
    // mutation point: link-opened
    this.#peers.up(id, lung, this.#modules.step.now);
    this.#watch.invalidate();
    this.cadence.requestTick();
    if (lung === 'p2p') return this.#beat(id);
    this.#detector.setEager(id, this.reach.isAssisted(id));
    this.#polls.poll(id);
  }

  linkDown({ peer: id, lung, reason }: Of<'link'>): void {
    if (lung === 'http') this.view.setUrl(id, false);
    else this.view.invalidate();
    if (!this.#peers.has(id)) return;
    this.#peers.down(id, lung);
    this.#changed(this.#detector.lost(id, lung, reason));
  }

  silent({ peer: id, lung, reason }: Of<'silent'>): void {
    if (!this.#peers.has(id)) return;
    this.#changed(this.#detector.failed(id, lung, reason));
    if (lung === 'http') this.#polls.ended(id);
  }

  /** Something from this member arrived over this lung. @param rttMs null where none was measured */
  heard(id: NodeId, lung: LungName, rttMs: number | null = null): void {
    const { now, wallMs } = this.#modules.step;
    this.meet(id);
    this.#peers.heard(id, now);
    this.members.heard(id, wallMs);
    // A connection that is not a link (yet, or any more) does not show that this lung carries data.
    if (lung === 'p2p' && !this.#peers.isUp(id, 'p2p')) return;
    this.#changed(this.#detector.heard(id, lung, now, rttMs));
    if (lung === 'http') this.#polls.heard(id);
  }

  /** Notes from a heartbeat or a poll's answer how often the sender beats, and whether to watch it. */
  onPace(id: NodeId, lung: LungName, { isWatching, isResting, root }: Beacon): void {
    this.#watch.onRoot(id, root);
    if (isWatching) this.#watch.answerTo(id);
    if (lung === 'p2p') this.#detector.setResting(id, isResting);
    else this.#polls.ended(id);
  }

  /** A member has changed its zone. */
  zoneChanged(): void {
    this.view.invalidate();
    this.#watch.invalidate();
  }

  /** The member left a request unanswered. */
  doubt(id: NodeId, lung: LungName): void {
    if (lung === 'p2p' || this.#watch.isFar(id)) this.#watch.doubt(id);
  }

  /** The timer of this member's next poll fired. */
  poll(id: NodeId): void {
    this.#polls.poll(id);
  }

  /** Neighbours hear from us with every heartbeat, all others in turn. */
  beatAll(): void {
    for (const id of this.#peers.ids()) if (this.#detector.isWatched(id)) this.#beat(id);
    const nonNeighbour = this.#watch.nextNonNeighbour();
    if (nonNeighbour !== null) this.#beat(nonNeighbour);
  }

  /**
   * If something happened in this step, schedules a tick soon and returns heartbeats to their usual pace. With more
   * members than a node watches, new records alone do not speed up heartbeats: each member would speed up all others.
   *
   * @param isNews records were added or removed
   */
  respond(isNews: boolean): void {
    if (!this.cadence.isTickRequested && isNews && this.#hasNonNeighbours) return this.cadence.lookSoon();
    if ((isNews || this.cadence.isTickRequested) && this.cadence.wake()) this.beatAll();
  }

  /**
   * A member's root differs from ours. With more members than a node watches, that is normal until the member's next
   * slow heartbeat.
   *
   * @param unlikeMs for how long
   */
  onDifferentRoot(unlikeMs: number): void {
    if (!this.#hasNonNeighbours || unlikeMs > 2 * this.#options.restBeatMs) this.cadence.requestTick();
  }

  /** Whether this author's records may reach us only because we poll: it is out of reach, or nobody pushes to us. */
  dependsOnPolls(author: NodeId): boolean {
    return this.#hasNonNeighbours || !this.#modules.isFed() || !this.reach.mayAnswer(author);
  }

  get #hasNonNeighbours(): boolean {
    return this.#watch.nonNeighbourCount > 0 || this.view.active !== null;
  }

  /** Warm polls that are due soon go with this heartbeat, if the node rests. */
  pollTogether(): void {
    if (this.cadence.isResting) this.#polls.pollTogether(this.cadence.beatMs);
  }

  /** Checks every member's silence, and updates the set of neighbours. */
  sweep(): void {
    this.#followView();
    for (const id of this.#watch.look()) {
      if (this.#detector.isWatched(id)) this.#beat(id);
      this.#serve(id);
    }
    const { nonNeighbourTurns, restBeatMs } = this.#options;
    this.#detector.setNonNeighbourGrace({
      p2p: nonNeighbourTurns * this.#watch.nonNeighbourCount * restBeatMs,
      http: nonNeighbourTurns * this.#polls.nonNeighbourPollMs,
    });
    for (const transition of this.#detector.sweep()) this.#changed(transition);
  }

  /** Looks after one member's links and polls. @returns false: it is gone, and forgotten */
  lookAt(id: NodeId): boolean {
    const { step } = this.#modules;
    if (this.#detector.isMute(id, step.now)) this.#reset(id);
    this.#polls.replaceLost(id);
    // A lung does not report a member twice, so a member that still has a link must not be forgotten. The view
    // remembers the URL of a guest.
    const isGuest = this.#watch.isGuest(id);
    const isLinked = this.#peers.isUp(id, 'p2p') || (!isGuest && this.#peers.isUp(id, 'http'));
    const limitMs = isGuest ? step.scaledMs(this.#options.guestMs) : this.#options.forgetMs;
    if (isLinked || this.#peers.silentMs(id, step.now) <= limitMs) return true;
    this.#forget(id);
    return false;
  }

  /**
   * Declares the P2P links of all non-neighbours dead. No neighbour is heard over P2P, so our own lung is probably cut.
   */
  giveUpNonNeighbours(reason: string): void {
    for (const id of this.#peers.ids())
      if (!this.#detector.isWatched(id) && this.#peers.isUp(id, 'p2p'))
        this.#changed(this.#detector.lost(id, 'p2p', reason));
  }

  /** The mode changed: other lungs may serve the members now. */
  serveAll(): void {
    for (const id of this.#peers.ids()) this.#serve(id);
  }

  /** Polls every member over HTTP now, although gossip may reach the member and its next poll is not due. */
  pollAll(): void {
    for (const id of this.#peers.ids()) if (!this.#polls.isUnderWay(id)) this.#polls.poll(id, false);
  }

  /** Ends every connection to an outsider, and forgets it. @returns whether it had an HTTP link */
  expel(id: NodeId): boolean {
    const { step } = this.#modules;
    const isHttpUp = this.#peers.isUp(id, 'http');
    this.#peers.down(id, 'http');
    this.view.setUrl(id, false);
    for (const lung of ['p2p', 'http'] as const) this.#changed(this.#detector.lost(id, lung, 'not_admitted'));
    if (this.#peers.isUp(id, 'p2p')) this.#reset(id);
    if (isHttpUp) step.output({ type: 'reset', peer: id, lung: 'http' });
    this.#forget(id);
    return isHttpUp;
  }

  /** Keeps contact with the members of the active view, and tells the P2P lung when they change. */
  #followView(): void {
    const { view } = this;
    const hasChanged = view.look();
    if (hasChanged) {
      this.#modules.step.output({ type: 'view', peers: view.active && [...view.active] });
      this.#watch.invalidate();
    }
    for (const id of view.active ?? (hasChanged ? view.urls : [])) if (!this.#peers.has(id)) this.#greet(id);
    const visited = view.nextVisit();
    if (visited !== null && !this.#peers.has(visited)) this.#greet(visited);
  }

  #greet(id: NodeId): void {
    this.invite(id);
    this.#polls.poll(id);
  }

  #forget(id: NodeId): void {
    this.#detector.forget(id);
    this.#watch.invalidate();
    this.#polls.forget(id);
    this.#modules.listeners.forgot(id);
  }

  /** The one place where a change of health has consequences. */
  #changed(transition: Transition | null): void {
    if (transition === null) return;
    const { peer: id, lung, to } = transition;
    const { step, listeners } = this.#modules;
    const isGuest = this.#watch.isGuest(id);
    if (!isGuest) {
      step.emit({ type: 'peer', ...transition });
      this.#watch.invalidate();
      this.cadence.requestTick();
    }
    if (lung === 'p2p' && to === 'dead' && this.#peers.isUp(id, 'p2p')) this.#reset(id);
    // Its HTTP was last polled minutes ago, and `w=zones` must know whether its zone can still be reached.
    if (lung === 'p2p' && to === 'dead' && !isGuest && this.#watch.isFar(id)) this.#watch.doubt(id);
    listeners.changed(transition);
    if (lung === 'p2p') this.#serve(id);
    else listeners.consider(id);
  }

  /** The lung that serves this member may have changed: adjusts the poll rate, and considers a session. */
  #serve(id: NodeId): void {
    const { listeners } = this.#modules;
    const isAssisted = this.reach.isAssisted(id);
    this.#detector.setEager(id, isAssisted);
    if (!isAssisted) listeners.unassisted(id);
    // A running poll is enough. A new one is a short poll, because we first need to know whether the member answers.
    if (this.#peers.isUp(id, 'http') && !this.#polls.isUnderWay(id)) {
      if (isAssisted) this.#polls.poll(id, false);
      else this.#polls.plan(id);
    }
    listeners.consider(id);
  }

  #beat(id: NodeId): void {
    if (!this.#peers.isUp(id, 'p2p')) return;
    const { step, beaconFor } = this.#modules;
    const isResting = this.cadence.isSlow;
    const isWatching = this.#watch.isWatching(id);
    const beacon = { ...beaconFor(id), wallMs: step.wallMs, isResting, isWatching };
    step.output({
      type: 'beat',
      peer: id,
      beacon: this.view.isLazyWith(id) ? { ...beacon, isLazy: true } : beacon,
    });
  }

  #reset(id: NodeId): void {
    this.#peers.down(id, 'p2p');
    this.view.invalidate();
    this.#modules.step.output({ type: 'reset', peer: id, lung: 'p2p' });
  }
}
