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
 *                           with. The other members are called passive, and are contacted only temporarily.
 *   members.ts              Remembers all members across restarts, and how long each has been silent.
 *   timer-scheduler.ts      Sets the timers for heartbeats and for ticks, which are the core's periodic checks.
 *
 * The peers that are not neighbours get heartbeats in rotation, one peer at a time.
 */
import type { Beacon, Input } from '../inputs-effects.ts';
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { TimerScheduler } from './timer-scheduler.ts';
import { FailureDetector, type LinkHealth, type HealthTransition } from './detector.ts';
import type { ContactOptions, DetectorOptions } from './options.ts';
import { PeerTable } from './peers.ts';
import { MemberTable, type MemberTableOptions } from './members.ts';
import { PollScheduler } from './polls.ts';
import { Reachability, type ReachabilityDependencies } from './reachability.ts';
import { PartialView, type PartialViewDependencies } from './view.ts';
import { NeighbourSelector } from './neighbour-selector.ts';

/** The callbacks by which the other modules of the core react to changes of the peers. */
export interface ContactListeners {
  onPeerAdded(id: NodeId): void;
  onPeerForgotten(id: NodeId): void;
  onHealthChanged(transition: HealthTransition): void;
  /** This is called when HTTP is not needed to deliver data to the peer, usually because gossip reaches it again. */
  onHttpNotNeeded(id: NodeId): void;
  /** This is called when an anti-entropy session (a comparison and repair of states) with the peer may be due. */
  onSessionMayBeDue(id: NodeId): void;
}

export interface ContactDependencies extends Pick<
  PartialViewDependencies,
  'isNonMember' | 'hasLeft' | 'isSuspected'
> {
  /** The current step of the core, in which it handles one input. It has the time, and collects the effects. */
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  /** Returns the mode, which is the lung that carries data now, or `NONE` if the node reaches no peer. */
  readonly getModeState: ReachabilityDependencies['getModeState'];
  /** Returns the Merkle root of this node's state. */
  readonly getRoot: () => Digest;
  /** Returns the zone (site or rack) of a node, or null if none is known. */
  readonly findZone: (id: NodeId) => string | null;
  /** Returns whether new records have recently arrived without polling, by gossip or by a direct push. */
  readonly isReceivingRecordsWithoutPolling: () => boolean;
  /** Summarises this node's state for a heartbeat to the given peer. The content of a heartbeat is called a beacon. */
  readonly createStateSummary: (
    id: NodeId,
  ) => Pick<Beacon, 'root' | 'records' | 'isHealing' | 'isCatchingUp' | 'isWaiting' | 'vector'>;
  readonly listeners: ContactListeners;
}

/** The input with the given type tag. */
type TaggedInput<T extends Input['type']> = Input & { readonly type: T };

/** Processes the inputs from the lungs, and runs the failure detector, the heartbeats and the polls. */
export class ContactManager {
  readonly members: MemberTable;
  readonly reachability: Reachability;
  readonly timerScheduler: TimerScheduler;
  readonly view: PartialView;
  readonly #dependencies: ContactDependencies;
  readonly #options: ContactOptions;
  readonly #peers = new PeerTable();
  readonly #detector: FailureDetector;
  readonly #neighbourSelector: NeighbourSelector;
  readonly #polls: PollScheduler;

  constructor(
    dependencies: ContactDependencies,
    options: ContactOptions & MemberTableOptions,
    detectorOptions: DetectorOptions,
  ) {
    const { step, self, rng, getModeState, getRoot, findZone } = dependencies;
    const peers = this.#peers;

    const detector = new FailureDetector(peers, step.health, { ...options, ...detectorOptions });
    const members = new MemberTable(options);
    const reachability = new Reachability({ step, peers, detector, getModeState });
    const view = new PartialView(
      { ...dependencies, members, reachability, hasP2pLink: (id) => peers.isUp(id, 'p2p') },
      options,
    );
    const neighbourSelector = new NeighbourSelector(
      { self, step, peers, detector, view, findZone, getRoot },
      options,
    );

    this.#dependencies = dependencies;
    this.#options = options;
    this.#detector = detector;
    this.#neighbourSelector = neighbourSelector;
    this.reachability = reachability;
    this.view = view;
    this.members = members;
    this.timerScheduler = new TimerScheduler(
      {
        step,
        getModeState,
        getTimeUntilNextTimeoutMs: () => detector.timeUntilNextTimeoutMs,
        isLargeCluster: () => view.activeMembers !== null,
      },
      options,
    );
    this.#polls = new PollScheduler(
      {
        step,
        rng,
        peers,
        detector,
        neighbourSelector,
        reachability,
        getRoot,
        getExtraLongPollPauseMs: () => this.#getExtraLongPollPauseMs(),
      },
      options,
    );
  }

  /** Lists the peers that this node is in contact with, in the order of first contact. */
  listPeerIds(): Iterable<NodeId> {
    return this.#peers.listIds();
  }

  getLinkHealth(id: NodeId, lung: LungName): LinkHealth {
    return this.#detector.getLinkHealth(id, lung);
  }

  /** Lists the health of each peer on both lungs, in the order of first contact. */
  listPeerHealth(): readonly { readonly id: NodeId; readonly p2p: LinkHealth; readonly http: LinkHealth }[] {
    return Array.from(this.listPeerIds(), (id) => ({
      id,
      p2p: this.getLinkHealth(id, 'p2p'),
      http: this.getLinkHealth(id, 'http'),
    }));
  }

  isNeighbour(id: NodeId): boolean {
    return this.#detector.isNeighbour(id);
  }

  /** Counts the peers from which messages have recently arrived over each lung. A count of 2 may mean "2 or more". */
  countReachedPeers(): { readonly p2pReachedCount: number; readonly httpReachedCount: number } {
    // mutation point: p2p-evidence
    const p2pReachedCount = this.#detector.countReachedPeers('p2p');
    const httpReachedCount = this.#detector.countReachedPeers('http');
    return { p2pReachedCount, httpReachedCount };
  }

  /** Advances the clocks that measure silence. This must be called once at the start of every step of the core. */
  beginStep(): void {
    // `health` estimates this node's overload from how late its timers fire.
    const { now, health } = this.#dependencies.step;
    health.advance(now, this.timerScheduler.nextTimerDueAt);
    this.members.advanceRunningTime(now);
  }

  /** Adds a peer that has made contact, and marks it as seen in the member table. A known peer is left unchanged. */
  registerPeer(id: NodeId): void {
    if (this.#peers.has(id)) return;

    this.members.markSeen(id, this.#dependencies.step.wallMs);
    this.#addPeer(id);
  }

  /**
   * Starts or extends a temporary contact with a member of a large cluster. This does not count as evidence that the
   * member is alive.
   */
  openTemporaryContact(id: NodeId): void {
    if (this.#peers.has(id)) {
      // Updating the peer's entry only postpones the moment at which the peer is forgotten.
      this.#peers.markSeen(id, this.#dependencies.step.now);
    } else if (!this.#dependencies.isNonMember(id)) {
      this.#addPeer(id);
    }
  }

  /**
   * Returns whether this is a passive member that is presumed to be up, because nobody has reported it as down. A node
   * that reaches no peer at all presumes nothing.
   */
  isPresumedUp(id: NodeId): boolean {
    if (!this.view.isPassive(id)) return false;
    if (this.#dependencies.getModeState().mode === 'NONE') return false;
    return !this.view.isDown(id);
  }

  /** Returns whether this node is in contact with the peer, and has not forgotten it because of a long silence. */
  hasPeer(id: NodeId): boolean {
    return this.#peers.has(id);
  }

  /** Handles a new link, which is a connection for P2P and a known URL for HTTP. */
  handleLinkUp({ peer: id, lung }: TaggedInput<'link'>): void {
    const { self, step } = this.#dependencies;
    if (id === self) return;
    // If the cluster has just become large, the active view is chosen now, because `isPassive` below depends on it.
    if (this.view.hasOutgrownFullMesh) this.#applyActiveView();

    // Learning the URL of a passive member does not start a contact with that member.
    const isUrlOfPassiveMember = lung === 'http' && this.view.isPassive(id) && !this.#peers.has(id);
    if (isUrlOfPassiveMember) this.members.markSeen(id, step.wallMs);
    else this.registerPeer(id);

    // Both calls make the view choose its members again at its next update.
    if (lung === 'http') this.view.setUrlKnown(id, true);
    else this.view.invalidate();

    if (!this.#peers.has(id) || this.#peers.isUp(id, lung)) return;
    // mutation point: link-opened
    this.#peers.markLinkUp(id, lung, step.now);
    this.#neighbourSelector.invalidate();
    this.timerScheduler.requestTick();

    if (lung === 'p2p') {
      this.#sendHeartbeat(id);
    } else {
      this.#detector.setServedByHttp(id, this.reachability.isServedByHttp(id));
      this.#polls.sendPoll(id);
    }
  }

  handleLinkDown({ peer: id, lung, reason }: TaggedInput<'link'>): void {
    if (lung === 'http') this.view.setUrlKnown(id, false);
    else this.view.invalidate();

    if (!this.#peers.has(id)) return;
    this.#peers.markLinkDown(id, lung);
    this.#markLinkDead(id, lung, reason);
  }

  /** Handles the input `silent`, which reports that a poll of the peer has failed. */
  handlePollFailure({ peer: id, lung, reason }: TaggedInput<'silent'>): void {
    if (!this.#peers.has(id)) return;

    const transition = this.#detector.recordPollFailure(id, lung, reason);
    this.#applyHealthTransition(transition);
    if (lung === 'http') this.#polls.handlePollEnded(id);
  }

  /**
   * Records that a message from this peer has arrived over this lung.
   *
   * @param rttMs The round-trip time, or null if none was measured.
   */
  markSeen(id: NodeId, lung: LungName, rttMs: number | null = null): void {
    const { now, wallMs } = this.#dependencies.step;
    this.registerPeer(id);
    this.#peers.markSeen(id, now);
    this.members.markSeen(id, wallMs);

    // A P2P message may arrive before its link is reported as up, or after the link was closed. Such a message does not
    // prove that the lung can carry data.
    if (lung === 'p2p' && !this.#peers.isUp(id, 'p2p')) return;

    const transition = this.#detector.recordMessage(id, lung, now, rttMs);
    this.#applyHealthTransition(transition);
    if (lung === 'http') this.#polls.handleHttpMessage(id);
  }

  /** Handles the beacon (the peer's summary of its state) from a heartbeat or from the response to a poll. */
  handleBeacon(id: NodeId, lung: LungName, beacon: Beacon): void {
    this.#neighbourSelector.handleReportedRoot(id, beacon.root);
    // `isWatching` means that the peer monitors this node closely, and wants each of its heartbeats.
    if (beacon.isWatching) this.#neighbourSelector.monitorInReturn(id);

    // `isResting` means that the peer sends its heartbeats at the longer interval of an idle node.
    if (lung === 'p2p') this.#detector.setIdle(id, beacon.isResting);
    else this.#polls.handlePollEnded(id);
  }

  /** Causes the active view and the neighbours to be chosen again, because a member's zone has changed. */
  handleZoneChange(): void {
    this.view.invalidate();
    this.#neighbourSelector.invalidate();
  }

  /** Monitors the peer closely for a while, if a request to it failed over P2P or the peer is in another zone. */
  handleRequestFailure(id: NodeId, lung: LungName): void {
    if (lung === 'p2p' || this.#neighbourSelector.isInOtherZone(id))
      this.#neighbourSelector.monitorTemporarily(id);
  }

  /** Polls the peer. This is called when the peer's poll timer fires. */
  sendPoll(id: NodeId): void {
    this.#polls.sendPoll(id);
  }

  /** Sends a heartbeat to every neighbour, and to the next non-neighbour in the rotation. */
  sendHeartbeats(): void {
    for (const id of this.#peers.listIds()) {
      if (this.#detector.isNeighbour(id)) this.#sendHeartbeat(id);
    }

    const nonNeighbour = this.#neighbourSelector.pickNextNonNeighbour();
    if (nonNeighbour !== null) this.#sendHeartbeat(nonNeighbour);
  }

  /**
   * Wakes the node from idleness if records have changed or a tick was requested. Waking schedules a tick soon, and
   * returns the heartbeats to their normal interval. This must be called at the end of every step of the core.
   */
  endStep(hasRecordChanges: boolean): void {
    const { isTickRequested } = this.timerScheduler;
    if (!hasRecordChanges && !isTickRequested) return;

    // In a cluster with more peers than neighbours, changed records alone do not shorten the heartbeat interval.
    // Otherwise each member's writes would speed up the heartbeats of all other members.
    if (!isTickRequested && this.#hasNonNeighbours) {
      this.timerScheduler.scheduleTickSoon();
      return;
    }

    const hasIntervalChanged = this.timerScheduler.wakeUp();
    if (hasIntervalChanged) this.sendHeartbeats();
  }

  /**
   * Requests a tick, because a peer's Merkle root has differed from this node's root for `divergenceMs`. If some peers
   * are not neighbours, heartbeats are infrequent. A short divergence is then normal, and is ignored.
   */
  onDifferentRoot(divergenceMs: number): void {
    const isExpectedDivergence = this.#hasNonNeighbours && divergenceMs <= 2 * this.#options.idleHeartbeatMs;
    if (!isExpectedDivergence) this.timerScheduler.requestTick();
  }

  /** Returns whether polling may be the only way for this node to get the new records of this author. */
  dependsOnPolls(author: NodeId): boolean {
    return (
      this.#hasNonNeighbours ||
      !this.#dependencies.isReceivingRecordsWithoutPolling() ||
      !this.reachability.isExpectedToRespond(author)
    );
  }

  /** If the node is idle, sends the keep-alive polls that are due soon, so that they need no wake-up of their own. */
  sendUpcomingKeepAlivePolls(): void {
    if (this.timerScheduler.isIdle)
      this.#polls.sendUpcomingKeepAlivePolls(this.timerScheduler.heartbeatIntervalMs);
  }

  /** Updates the active view and the neighbours, and then checks all peers for timeouts. This runs in every tick. */
  checkPeerHealth(): void {
    this.#applyActiveView();

    const changedPeers = this.#neighbourSelector.updateNeighbours();
    for (const id of changedPeers) {
      if (this.#detector.isNeighbour(id)) this.#sendHeartbeat(id);
      this.#updateServingLung(id);
    }

    // Each non-neighbour has one turn per round of the rotation, so it may be silent for longer than a neighbour.
    const { maxMissedTurns, idleHeartbeatMs } = this.#options;
    this.#detector.setNonNeighbourGrace({
      p2p: maxMissedTurns * this.#neighbourSelector.nonNeighbourCount * idleHeartbeatMs,
      http: maxMissedTurns * this.#polls.nonNeighbourPollIntervalMs,
    });

    for (const transition of this.#detector.checkTimeouts()) this.#applyHealthTransition(transition);
  }

  /**
   * Resets the peer's P2P connection if it carries no messages, repeats a lost poll, and forgets the peer if it has no
   * link and has been silent for too long.
   *
   * @returns False if the peer was forgotten.
   */
  maintainPeer(id: NodeId): boolean {
    const { step } = this.#dependencies;
    if (this.#detector.isConnectedButSilent(id, step.now)) this.#resetP2pLink(id);
    this.#polls.resendIfLost(id);

    // A peer that still has a link is kept, because the lung would not report that link again. A temporary contact with
    // only an HTTP link may be forgotten, because the view remembers its URL.
    const isTemporaryContact = this.#neighbourSelector.isTemporaryContact(id);
    const hasLinkToKeep =
      this.#peers.isUp(id, 'p2p') || (!isTemporaryContact && this.#peers.isUp(id, 'http'));
    if (hasLinkToKeep) return true;

    const maxSilentMs = isTemporaryContact
      ? step.scaleByLoad(this.#options.temporaryContactTimeoutMs)
      : this.#options.forgetMs;
    if (this.#peers.getSilentMs(id, step.now) <= maxSilentMs) return true;

    this.#forgetPeer(id);
    return false;
  }

  /**
   * Marks the P2P links of all non-neighbours as dead. This is called when P2P reaches no neighbour any more, which
   * suggests that this node's own P2P lung is cut off.
   */
  markNonNeighboursDead(reason: string): void {
    for (const id of this.#peers.listIds()) {
      const isLinkedNonNeighbour = !this.#detector.isNeighbour(id) && this.#peers.isUp(id, 'p2p');
      if (isLinkedNonNeighbour) this.#markLinkDead(id, 'p2p', reason);
    }
  }

  /** Decides again which lung serves each peer. This is called when the mode (the lung that carries data) changes. */
  updateServingLungs(): void {
    for (const id of this.#peers.listIds()) this.#updateServingLung(id);
  }

  /** Polls every peer that has no poll in flight now, even if gossip reaches the peer and no poll is due. */
  pollAll(): void {
    for (const id of this.#peers.listIds()) {
      if (!this.#polls.isPollInFlight(id)) this.#polls.sendPoll(id, { allowLongPoll: false });
    }
  }

  /**
   * Closes all connections to a node that is not a member, and forgets that node.
   *
   * @returns Whether the node had an HTTP link.
   */
  expel(id: NodeId): boolean {
    const hadHttpLink = this.#peers.isUp(id, 'http');
    this.#peers.markLinkDown(id, 'http');
    this.view.setUrlKnown(id, false);

    for (const lung of ['p2p', 'http'] as const) this.#markLinkDead(id, lung, 'not_admitted');

    if (this.#peers.isUp(id, 'p2p')) this.#resetP2pLink(id);
    if (hadHttpLink) this.#dependencies.step.addEffect({ type: 'reset', peer: id, lung: 'http' });

    this.#forgetPeer(id);
    return hadHttpLink;
  }

  /** Whether some members are not neighbours. That is always so if the node has an active view. */
  get #hasNonNeighbours(): boolean {
    return this.#neighbourSelector.nonNeighbourCount > 0 || this.view.activeMembers !== null;
  }

  /**
   * Returns the extra pause between long polls, which are polls that the peer holds open until it has news. There is
   * such a pause only while the new records of all peers arrive without polling.
   */
  #getExtraLongPollPauseMs(): number {
    const isPollingNeeded = [...this.#peers.listIds()].some((id) => this.dependsOnPolls(id));
    return isPollingNeeded ? 0 : this.#options.extraLongPollPauseMs;
  }

  /** Updates the active view, reports a change to the P2P lung, and makes contact with the members of the view. */
  #applyActiveView(): void {
    const { view } = this;
    const hasViewChanged = view.update();
    if (hasViewChanged) {
      const activePeers = view.activeMembers === null ? null : [...view.activeMembers];
      this.#dependencies.step.addEffect({ type: 'view', peers: activePeers });
      this.#neighbourSelector.invalidate();
    }

    if (view.activeMembers !== null) {
      for (const id of view.activeMembers) this.#contactIfUnknown(id);
    } else if (hasViewChanged) {
      // The cluster has become small again, so this node needs contact with all members.
      for (const id of view.membersWithUrl) this.#contactIfUnknown(id);
    }

    // The node occasionally compares its state with a random passive member, in case all its neighbours are malicious.
    const spotCheckTarget = view.pickSpotCheckTarget();
    if (spotCheckTarget !== null) this.#contactIfUnknown(spotCheckTarget);
  }

  #contactIfUnknown(id: NodeId): void {
    if (this.#peers.has(id)) return;

    this.openTemporaryContact(id);
    this.#polls.sendPoll(id);
  }

  #addPeer(id: NodeId): void {
    const { step, listeners } = this.#dependencies;
    this.#peers.add(id, step.now);
    if (this.view.membersWithUrl.has(id)) this.#peers.markLinkUp(id, 'http', step.now);
    this.#neighbourSelector.addPeer(id);
    listeners.onPeerAdded(id);
    this.#detector.setServedByHttp(id, this.reachability.isServedByHttp(id));

    // The number of peers without a link is limited. If it is exceeded, the least recently seen of them is forgotten.
    const peerToEvict = this.#peers.peerToEvict;
    if (peerToEvict !== null) this.#forgetPeer(peerToEvict);
  }

  #forgetPeer(id: NodeId): void {
    // The detector also removes the peer from the peer table.
    this.#detector.forget(id);
    this.#neighbourSelector.invalidate();
    this.#polls.cancelNextPoll(id);
    this.#dependencies.listeners.onPeerForgotten(id);
  }

  #markLinkDead(id: NodeId, lung: LungName, reason: string): void {
    const transition = this.#detector.recordLinkLost(id, lung, reason);
    this.#applyHealthTransition(transition);
  }

  /** Applies all consequences of a change of a peer's health. A transition of null means that nothing has changed. */
  #applyHealthTransition(transition: HealthTransition | null): void {
    if (transition === null) return;
    const { peer: id, lung, to } = transition;
    const { step, listeners } = this.#dependencies;

    // The health of a temporary contact is not tracked, so its changes are not reported as events.
    const isTemporaryContact = this.#neighbourSelector.isTemporaryContact(id);
    if (!isTemporaryContact) {
      step.emit({ type: 'peer', ...transition });
      this.#neighbourSelector.invalidate();
      this.timerScheduler.requestTick();
    }

    if (lung === 'p2p' && to === 'dead') {
      if (this.#peers.isUp(id, 'p2p')) this.#resetP2pLink(id);

      // A peer in another zone may have been polled minutes ago. It is monitored closely now, because a write that
      // requires several zones must know whether the peer's zone is still reachable.
      if (!isTemporaryContact && this.#neighbourSelector.isInOtherZone(id))
        this.#neighbourSelector.monitorTemporarily(id);
    }

    listeners.onHealthChanged(transition);
    if (lung === 'p2p') this.#updateServingLung(id);
    else listeners.onSessionMayBeDue(id);
  }

  /** Checks which lung must carry this peer's data ("serve" the peer), and adjusts the peer's polls accordingly. */
  #updateServingLung(id: NodeId): void {
    const { listeners } = this.#dependencies;
    const isServedByHttp = this.reachability.isServedByHttp(id);
    // The detector chooses its HTTP timeout according to whether HTTP serves the peer.
    this.#detector.setServedByHttp(id, isServedByHttp);
    if (!isServedByHttp) listeners.onHttpNotNeeded(id);

    const needsNewPoll = this.#peers.isUp(id, 'http') && !this.#polls.isPollInFlight(id);
    if (needsNewPoll) {
      // The first poll is not a long poll, because this node must quickly learn whether the peer responds at all.
      if (isServedByHttp) this.#polls.sendPoll(id, { allowLongPoll: false });
      else this.#polls.scheduleNextPoll(id);
    }

    listeners.onSessionMayBeDue(id);
  }

  #sendHeartbeat(id: NodeId): void {
    if (!this.#peers.isUp(id, 'p2p')) return;
    const { step, createStateSummary } = this.#dependencies;

    const baseBeacon = {
      ...createStateSummary(id),
      wallMs: step.wallMs,
      isResting: this.timerScheduler.hasLongHeartbeatInterval,
      isWatching: this.#neighbourSelector.wantsHeartbeatsFrom(id),
    };
    // The flag `isLazy` means that the peer need not forward gossip to this node.
    const beacon = this.view.declinesGossipFrom(id) ? { ...baseBeacon, isLazy: true } : baseBeacon;
    step.addEffect({ type: 'beat', peer: id, beacon });
  }

  #resetP2pLink(id: NodeId): void {
    this.#peers.markLinkDown(id, 'p2p');
    this.view.invalidate();
    this.#dependencies.step.addEffect({ type: 'reset', peer: id, lung: 'p2p' });
  }
}
