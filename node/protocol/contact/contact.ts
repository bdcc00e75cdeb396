/**
 * Tracks which peers are reachable, and over which lung. A lung is one of the node's two transports: P2P (libp2p),
 * which carries heartbeats and gossip, or HTTP, which carries polls and is the fallback for data.
 *
 * This is the main file of the folder. The protocol core (core.ts) passes it the inputs about links and received
 * messages. It sends the heartbeats, and notifies the other modules when a peer's health or lung changes. It
 * coordinates the other files, which are best read in this order:
 *
 *   peers.ts                Holds one entry for each peer that this node is in contact with.
 *   detector.ts             Marks each peer on each lung as alive, suspect or dead.
 *   reachability.ts         Chooses the lung for each peer, based on that health.
 *   polls.ts                Polls each peer over HTTP, frequently if HTTP carries the peer's data and rarely otherwise.
 *   neighbour-selector.ts   Chooses the neighbours, which are the peers that get every heartbeat.
 *   view.ts                 Chooses the active view, the few members that a node of a large cluster stays in contact
 *                           with. The other members are called passive.
 *   members.ts              Remembers all members across restarts, and how long each has been silent.
 *   timer-scheduler.ts      Sets the timers for heartbeats and for ticks, which are the core's periodic checks.
 *
 * These parts depend on each other in only one cycle. The detector's results determine how often a peer is polled, and
 * `#updateServingLung` passes that decision back to the detector, which needs it to choose its HTTP timeout.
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

/** The callbacks by which the other modules of the core react to changes of the peers. */
export interface ContactListeners {
  met(id: NodeId): void;
  forgot(id: NodeId): void;
  changed(transition: Transition): void;
  /** This is called when HTTP is not needed to deliver data to the peer, usually because gossip reaches it again. */
  unassisted(id: NodeId): void;
  /** This is called when an anti-entropy session (a comparison and repair of states) with the peer may be due. */
  consider(id: NodeId): void;
}

export interface ContactModules extends Pick<ViewModules, 'isOutsider' | 'isSuspected'> {
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  readonly mode: ReachModules['mode'];
  /** Returns the Merkle root of this node's state. */
  readonly root: () => Digest;
  /** Returns the zone (site or rack) of a node, or null if none is known. */
  readonly zoneOf: (id: NodeId) => string | null;
  /** Returns whether new records have recently arrived without polling, by gossip or by a direct push. */
  readonly isFed: () => boolean;
  /** Returns the summary of this node's state for the beacon, which is the content of a heartbeat to this peer. */
  readonly beaconFor: (
    id: NodeId,
  ) => Pick<Beacon, 'root' | 'records' | 'isHealing' | 'isCatchingUp' | 'isWaiting' | 'vector'>;
  readonly listeners: ContactListeners;
}

/** The input with the given type tag. */
type TaggedInput<T extends Input['type']> = Input & { readonly type: T };

/** Processes the inputs from the lungs, and runs the failure detector, the heartbeats and the polls. */
export class Contact {
  readonly members: Members;
  readonly reach: Reachability;
  readonly cadence: Cadence;
  readonly view: PartialView;
  readonly #dependencies: ContactModules;
  readonly #options: ContactOptions;
  readonly #peers = new Peers();
  readonly #detector: FailureDetector;
  readonly #neighbourSelector: NeighbourSelector;
  readonly #polls: Polls;

  constructor(
    dependencies: ContactModules,
    options: ContactOptions & MembersOptions,
    detectorOptions: DetectorOptions,
  ) {
    const { step, self, rng, mode, root, zoneOf } = dependencies;
    const peers = this.#peers;

    const detector = new FailureDetector(peers, step.health, { ...options, ...detectorOptions });
    const members = new Members(options);
    const reach = new Reachability({ step, peers, detector, mode });
    const view = new PartialView(
      { ...dependencies, members, reach, hasP2pLink: (id) => peers.isUp(id, 'p2p') },
      options,
    );
    const neighbourSelector = new NeighbourSelector(
      { self, step, peers, detector, view, zoneOf, root },
      options,
    );

    this.#dependencies = dependencies;
    this.#options = options;
    this.#detector = detector;
    this.#neighbourSelector = neighbourSelector;
    this.reach = reach;
    this.view = view;
    this.members = members;
    this.cadence = new Cadence(
      { step, mode, nextDoubtMs: () => detector.nextDoubtMs, isLarge: () => view.active !== null },
      options,
    );
    this.#polls = new Polls(
      {
        step,
        rng,
        peers,
        detector,
        watch: neighbourSelector,
        reach,
        root,
        delayMs: () => this.#getExtraLongPollPauseMs(),
      },
      options,
    );
  }

  /** Lists the peers that this node is in contact with, in the order of first contact. */
  ids(): Iterable<NodeId> {
    return this.#peers.ids();
  }

  health(id: NodeId, lung: LungName): LinkHealth {
    return this.#detector.health(id, lung);
  }

  /** Lists the health of each peer on both lungs, in the order of first contact. */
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

  /** Counts the peers from which messages have recently arrived over each lung. The counts may be capped at 2. */
  reached(): { readonly p2pReached: number; readonly httpReached: number } {
    // mutation point: p2p-evidence
    const p2pReached = this.#detector.reached('p2p');
    const httpReached = this.#detector.reached('http');
    return { p2pReached, httpReached };
  }

  /** Advances the clocks that measure silence. This must be called once at the start of every step of the core. */
  advance(): void {
    const { now, health } = this.#dependencies.step;
    health.advance(now, this.cadence.dueAt);
    this.members.advance(now);
  }

  /** Adds a peer that has made contact, and marks it as seen in the member table. A known peer is left unchanged. */
  meet(id: NodeId): void {
    if (this.#peers.has(id)) return;

    this.members.heard(id, this.#dependencies.step.wallMs);
    this.#addPeer(id);
  }

  /**
   * Starts or extends a temporary contact with a member of a large cluster. This does not count as evidence that the
   * member is alive.
   */
  invite(id: NodeId): void {
    if (this.#peers.has(id)) {
      // Updating the peer's entry only postpones the moment at which the peer is forgotten.
      this.#peers.heard(id, this.#dependencies.step.now);
    } else if (!this.#dependencies.isOutsider(id)) {
      this.#addPeer(id);
    }
  }

  /**
   * Returns whether this is a passive member that is presumed to be up, because nobody has reported it as down. A node
   * that reaches no peer at all presumes nothing.
   */
  presumes(id: NodeId): boolean {
    if (!this.view.isPassive(id)) return false;
    if (this.#dependencies.mode().mode === 'NONE') return false;
    return !this.view.isDown(id);
  }

  /** Returns whether this node is in contact with the peer, and has not forgotten it because of a long silence. */
  knows(id: NodeId): boolean {
    return this.#peers.has(id);
  }

  /** Handles a new link, which is a connection for P2P and a known URL for HTTP. */
  linkUp({ peer: id, lung }: TaggedInput<'link'>): void {
    const { self, step } = this.#dependencies;
    if (id === self) return;
    if (this.view.isOutgrown) this.#applyActiveView();

    // Learning the URL of a passive member does not start a contact with that member.
    const isUrlOfPassiveMember = lung === 'http' && this.view.isPassive(id) && !this.#peers.has(id);
    if (isUrlOfPassiveMember) this.members.heard(id, step.wallMs);
    else this.meet(id);

    if (lung === 'http') this.view.setUrl(id, true);
    else this.view.invalidate();

    if (!this.#peers.has(id) || this.#peers.isUp(id, lung)) return;
    // mutation point: link-opened
    this.#peers.up(id, lung, step.now);
    this.#neighbourSelector.invalidate();
    this.cadence.requestTick();

    if (lung === 'p2p') {
      this.#sendHeartbeat(id);
    } else {
      this.#detector.setEager(id, this.reach.isAssisted(id));
      this.#polls.poll(id);
    }
  }

  linkDown({ peer: id, lung, reason }: TaggedInput<'link'>): void {
    if (lung === 'http') this.view.setUrl(id, false);
    else this.view.invalidate();

    if (!this.#peers.has(id)) return;
    this.#peers.down(id, lung);
    this.#markLinkDead(id, lung, reason);
  }

  silent({ peer: id, lung, reason }: TaggedInput<'silent'>): void {
    if (!this.#peers.has(id)) return;

    const transition = this.#detector.failed(id, lung, reason);
    this.#applyHealthTransition(transition);
    if (lung === 'http') this.#polls.ended(id);
  }

  /**
   * Records that a message from this peer has arrived over this lung.
   *
   * @param rttMs The round-trip time, or null if none was measured.
   */
  heard(id: NodeId, lung: LungName, rttMs: number | null = null): void {
    const { now, wallMs } = this.#dependencies.step;
    this.meet(id);
    this.#peers.heard(id, now);
    this.members.heard(id, wallMs);

    // A P2P message may arrive before its link is reported as up, or after the link was closed. Such a message does not
    // prove that the lung can carry data.
    if (lung === 'p2p' && !this.#peers.isUp(id, 'p2p')) return;

    const transition = this.#detector.heard(id, lung, now, rttMs);
    this.#applyHealthTransition(transition);
    if (lung === 'http') this.#polls.heard(id);
  }

  /** Handles the beacon (the peer's summary of its state) from a heartbeat or from the response to a poll. */
  onPace(id: NodeId, lung: LungName, beacon: Beacon): void {
    this.#neighbourSelector.onRoot(id, beacon.root);
    if (beacon.isWatching) this.#neighbourSelector.answerTo(id);

    if (lung === 'p2p') this.#detector.setResting(id, beacon.isResting);
    else this.#polls.ended(id);
  }

  /** Causes the active view and the neighbours to be chosen again, because a member's zone has changed. */
  zoneChanged(): void {
    this.view.invalidate();
    this.#neighbourSelector.invalidate();
  }

  /** Monitors the peer closely for a while, if a request to it failed over P2P or the peer is in another zone. */
  doubt(id: NodeId, lung: LungName): void {
    if (lung === 'p2p' || this.#neighbourSelector.isFar(id)) this.#neighbourSelector.doubt(id);
  }

  /** Polls the peer. This is called when the peer's poll timer fires. */
  poll(id: NodeId): void {
    this.#polls.poll(id);
  }

  /** Sends a heartbeat to every neighbour, and to the next non-neighbour in the rotation. */
  beatAll(): void {
    for (const id of this.#peers.ids()) {
      if (this.#detector.isWatched(id)) this.#sendHeartbeat(id);
    }

    const nonNeighbour = this.#neighbourSelector.nextNonNeighbour();
    if (nonNeighbour !== null) this.#sendHeartbeat(nonNeighbour);
  }

  /**
   * Wakes the node from idleness if records have changed or a tick was requested. Waking schedules a tick soon, and
   * returns the heartbeats to their normal interval. This must be called at the end of every step of the core.
   */
  respond(hasRecordChanges: boolean): void {
    const { isTickRequested } = this.cadence;
    if (!hasRecordChanges && !isTickRequested) return;

    // In a cluster with more peers than neighbours, changed records alone do not shorten the heartbeat interval.
    // Otherwise each member's writes would speed up the heartbeats of all other members.
    if (!isTickRequested && this.#hasNonNeighbours) {
      this.cadence.lookSoon();
      return;
    }

    const hasIntervalChanged = this.cadence.wake();
    if (hasIntervalChanged) this.beatAll();
  }

  /**
   * Requests a tick because a peer's Merkle root has differed from this node's root for `divergenceMs`. In a cluster
   * with more peers than neighbours, a short divergence is ignored. It is normal there until the peer's next heartbeat,
   * which comes at the longer interval.
   */
  onDifferentRoot(divergenceMs: number): void {
    const isExpectedDivergence = this.#hasNonNeighbours && divergenceMs <= 2 * this.#options.restBeatMs;
    if (!isExpectedDivergence) this.cadence.requestTick();
  }

  /**
   * Returns whether polling may be the only way for this node to get the author's new records. That is the case if not
   * every peer is a neighbour, if no records have recently arrived without polling, or if the author is unreachable.
   */
  dependsOnPolls(author: NodeId): boolean {
    return this.#hasNonNeighbours || !this.#dependencies.isFed() || !this.reach.mayAnswer(author);
  }

  /** If the node is idle, sends the keep-alive polls that are due soon, so that they need no wake-up of their own. */
  pollTogether(): void {
    if (this.cadence.isResting) this.#polls.pollTogether(this.cadence.beatMs);
  }

  /** Updates the active view and the neighbours, and then checks all peers for timeouts. This runs in every tick. */
  sweep(): void {
    this.#applyActiveView();

    const changedPeers = this.#neighbourSelector.look();
    for (const id of changedPeers) {
      if (this.#detector.isWatched(id)) this.#sendHeartbeat(id);
      this.#updateServingLung(id);
    }

    // Each non-neighbour has one turn per round of the rotation, so it may be silent for longer than a neighbour.
    const { nonNeighbourTurns, restBeatMs } = this.#options;
    this.#detector.setNonNeighbourGrace({
      p2p: nonNeighbourTurns * this.#neighbourSelector.nonNeighbourCount * restBeatMs,
      http: nonNeighbourTurns * this.#polls.nonNeighbourPollMs,
    });

    for (const transition of this.#detector.sweep()) this.#applyHealthTransition(transition);
  }

  /**
   * Resets the peer's P2P connection if it carries no messages, repeats a lost poll, and forgets the peer if it has no
   * link and has been silent for too long.
   *
   * @returns False if the peer was forgotten.
   */
  lookAt(id: NodeId): boolean {
    const { step } = this.#dependencies;
    if (this.#detector.isMute(id, step.now)) this.#resetP2pLink(id);
    this.#polls.replaceLost(id);

    // A lung reports each link only once, so a peer that still has a link must not be forgotten. The HTTP link of a
    // temporary contact is an exception, because the view remembers that the URL is known.
    const isTemporaryContact = this.#neighbourSelector.isGuest(id);
    const hasLinkToKeep =
      this.#peers.isUp(id, 'p2p') || (!isTemporaryContact && this.#peers.isUp(id, 'http'));
    if (hasLinkToKeep) return true;

    const maxSilentMs = isTemporaryContact ? step.scaledMs(this.#options.guestMs) : this.#options.forgetMs;
    if (this.#peers.silentMs(id, step.now) <= maxSilentMs) return true;

    this.#forgetPeer(id);
    return false;
  }

  /**
   * Marks the P2P links of all non-neighbours as dead. This is called when P2P reaches no neighbour any more, which
   * suggests that this node's own P2P lung is cut off.
   */
  giveUpNonNeighbours(reason: string): void {
    for (const id of this.#peers.ids()) {
      const isLinkedNonNeighbour = !this.#detector.isWatched(id) && this.#peers.isUp(id, 'p2p');
      if (isLinkedNonNeighbour) this.#markLinkDead(id, 'p2p', reason);
    }
  }

  /** Decides again which lung serves each peer. This is called when the mode (the lung that carries data) changes. */
  serveAll(): void {
    for (const id of this.#peers.ids()) this.#updateServingLung(id);
  }

  /** Polls every peer that has no poll in flight now, even if gossip reaches the peer and no poll is due. */
  pollAll(): void {
    for (const id of this.#peers.ids()) {
      if (!this.#polls.isUnderWay(id)) this.#polls.poll(id, { allowLongPoll: false });
    }
  }

  /**
   * Closes all connections to a node that is not a member, and forgets that node.
   *
   * @returns Whether the node had an HTTP link.
   */
  expel(id: NodeId): boolean {
    const hadHttpLink = this.#peers.isUp(id, 'http');
    this.#peers.down(id, 'http');
    this.view.setUrl(id, false);

    for (const lung of ['p2p', 'http'] as const) this.#markLinkDead(id, lung, 'not_admitted');

    if (this.#peers.isUp(id, 'p2p')) this.#resetP2pLink(id);
    if (hadHttpLink) this.#dependencies.step.output({ type: 'reset', peer: id, lung: 'http' });

    this.#forgetPeer(id);
    return hadHttpLink;
  }

  get #hasNonNeighbours(): boolean {
    return this.#neighbourSelector.nonNeighbourCount > 0 || this.view.active !== null;
  }

  /** Long polls may be less frequent while the new records of all peers arrive without polling. */
  #getExtraLongPollPauseMs(): number {
    const isPollingNeeded = [...this.#peers.ids()].some((id) => this.dependsOnPolls(id));
    return isPollingNeeded ? 0 : this.#options.pushedDelayMs;
  }

  /** Updates the active view, reports a change to the P2P lung, and makes contact with the members of the view. */
  #applyActiveView(): void {
    const { view } = this;
    const hasViewChanged = view.look();
    if (hasViewChanged) {
      const activePeers = view.active === null ? null : [...view.active];
      this.#dependencies.step.output({ type: 'view', peers: activePeers });
      this.#neighbourSelector.invalidate();
    }

    if (view.active !== null) {
      for (const id of view.active) this.#contactIfUnknown(id);
    } else if (hasViewChanged) {
      // The cluster has become small again, so this node needs contact with all members.
      for (const id of view.urls) this.#contactIfUnknown(id);
    }

    const spotCheckTarget = view.nextVisit();
    if (spotCheckTarget !== null) this.#contactIfUnknown(spotCheckTarget);
  }

  #contactIfUnknown(id: NodeId): void {
    if (this.#peers.has(id)) return;

    this.invite(id);
    this.#polls.poll(id);
  }

  #addPeer(id: NodeId): void {
    const { step, listeners } = this.#dependencies;
    this.#peers.meet(id, step.now);
    if (this.view.urls.has(id)) this.#peers.up(id, 'http', step.now);
    this.#neighbourSelector.meet(id);
    listeners.met(id);
    this.#detector.setEager(id, this.reach.isAssisted(id));

    const peerToEvict = this.#peers.surplus;
    if (peerToEvict !== null) this.#forgetPeer(peerToEvict);
  }

  #forgetPeer(id: NodeId): void {
    // The detector also removes the peer from the peer table.
    this.#detector.forget(id);
    this.#neighbourSelector.invalidate();
    this.#polls.forget(id);
    this.#dependencies.listeners.forgot(id);
  }

  #markLinkDead(id: NodeId, lung: LungName, reason: string): void {
    const transition = this.#detector.lost(id, lung, reason);
    this.#applyHealthTransition(transition);
  }

  /** Applies all consequences of a change of a peer's health. A transition of null means that nothing has changed. */
  #applyHealthTransition(transition: Transition | null): void {
    if (transition === null) return;
    const { peer: id, lung, to } = transition;
    const { step, listeners } = this.#dependencies;

    const isTemporaryContact = this.#neighbourSelector.isGuest(id);
    if (!isTemporaryContact) {
      step.emit({ type: 'peer', ...transition });
      this.#neighbourSelector.invalidate();
      this.cadence.requestTick();
    }

    if (lung === 'p2p' && to === 'dead') {
      if (this.#peers.isUp(id, 'p2p')) this.#resetP2pLink(id);

      // A peer in another zone may have been polled minutes ago. It is monitored closely now, because a write that
      // requires several zones must know whether the peer's zone is still reachable.
      if (!isTemporaryContact && this.#neighbourSelector.isFar(id)) this.#neighbourSelector.doubt(id);
    }

    listeners.changed(transition);
    if (lung === 'p2p') this.#updateServingLung(id);
    else listeners.consider(id);
  }

  /** Checks whether HTTP must carry this peer's data, and adjusts the peer's polls accordingly. */
  #updateServingLung(id: NodeId): void {
    const { listeners } = this.#dependencies;
    const isServedByHttp = this.reach.isAssisted(id);
    this.#detector.setEager(id, isServedByHttp);
    if (!isServedByHttp) listeners.unassisted(id);

    const needsNewPoll = this.#peers.isUp(id, 'http') && !this.#polls.isUnderWay(id);
    if (needsNewPoll) {
      // The first poll is not a long poll, because this node must quickly learn whether the peer responds at all.
      if (isServedByHttp) this.#polls.poll(id, { allowLongPoll: false });
      else this.#polls.plan(id);
    }

    listeners.consider(id);
  }

  #sendHeartbeat(id: NodeId): void {
    if (!this.#peers.isUp(id, 'p2p')) return;
    const { step, beaconFor } = this.#dependencies;

    const baseBeacon = {
      ...beaconFor(id),
      wallMs: step.wallMs,
      isResting: this.cadence.isSlow,
      isWatching: this.#neighbourSelector.isWatching(id),
    };
    // The flag `isLazy` means that the peer need not forward gossip to this node.
    const beacon = this.view.isLazyWith(id) ? { ...baseBeacon, isLazy: true } : baseBeacon;
    step.output({ type: 'beat', peer: id, beacon });
  }

  #resetP2pLink(id: NodeId): void {
    this.#peers.down(id, 'p2p');
    this.view.invalidate();
    this.#dependencies.step.output({ type: 'reset', peer: id, lung: 'p2p' });
  }
}
