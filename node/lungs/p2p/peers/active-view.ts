/**
 * Tracks the active view, which is the set of cluster members to which the P2P transport keeps links (connections that
 * are ready to carry gossip). In a small cluster the view contains all members. In a large cluster the node's protocol
 * logic chooses a subset (see ADR 67), and only those members are dialled.
 *
 * A connection to a member outside the view is called surplus. A node closes only the surplus connections that it
 * dialled itself, so two nodes with different views never keep opening and closing the same connection.
 */
import type { Clock } from '../../../ports.ts';
import { isNodeId, type NodeId } from '../../../protocol/ids.ts';
import { scaleDurationMs, type HealthMultiplierSource } from '../../overload.ts';
import type { AddressBook } from './address-book.ts';
import type { Dialer } from './dialer.ts';
import type { Links } from '../links/links.ts';
import type { Libp2pStack } from '../libp2p/types.ts';

export interface ActiveViewDependencies {
  readonly clock: Clock;
  /** Returns the factor by which this node lengthens its timeouts while it is overloaded. */
  readonly getHealthMultiplier: HealthMultiplierSource;
  /** Called when a member enters the view, so that its address can be looked up. */
  readonly onPeerAdded: (peer: NodeId) => void;
}

/** The components that exist only once the transport has started. */
export interface ActiveViewComponents {
  readonly stack: Pick<Libp2pStack, 'getConnections'>;
  readonly links: Pick<Links, 'abort' | 'isUp' | 'isConnected'>;
  readonly addressBook: Pick<AddressBook, 'allowExploratoryDial' | 'listLocatedPeers'>;
  readonly dialer: Pick<Dialer, 'wake'>;
}

/**
 * The interval between checks of the connections. A connection is closed when two consecutive checks find it surplus.
 */
const CHECK_INTERVAL_MS = 2_500;

/**
 * A node closes surplus connections only if it has at least this many links to members of its view. Three random links
 * per node are enough to keep the cluster connected.
 */
const MIN_LINKS = 3;

/**
 * To explore is to dial an address without knowing which member is behind it. A node with enough links explores only
 * once in this many checks, which is once a minute. The value is an estimate.
 */
const CHECKS_PER_EXPLORATION = 24;

/**
 * Decides which members are dialled, and closes the connections to other members. Until `set` is called, the view
 * contains all members.
 */
export class ActiveView {
  readonly #dependencies: ActiveViewDependencies;
  /** The members in the view, or null if the view contains all members. */
  #view: ReadonlySet<NodeId> | null = null;
  /** Null before `start` and after `stop`. */
  #components: ActiveViewComponents | null = null;
  /** The peers whose connections were surplus at the previous check. */
  #previousSurplusPeers: ReadonlySet<NodeId> = new Set();
  #checkCount = 0;
  #cancelCheck: (() => void) | null = null;

  constructor(dependencies: ActiveViewDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Returns whether the peer is in the view.
   *
   * @param peer null stands for the unknown node at an address that has never responded. Such a node is in the view
   *   only if the view contains all members.
   */
  has(peer: NodeId | null): boolean {
    if (this.#view === null) return true;
    return peer !== null && this.#view.has(peer);
  }

  /**
   * Replaces the view.
   *
   * @param peers the members of the new view, or null for all members
   */
  set(peers: readonly NodeId[] | null): void {
    // If the old view was unlimited (null), every member of the new view counts as added.
    const addedPeers = (peers ?? []).filter((peer) => !this.#view?.has(peer));
    this.#view = peers === null ? null : new Set(peers);

    for (const peer of addedPeers) this.#dependencies.onPeerAdded(peer);
    this.#components?.dialer.wake();
    this.#scheduleCheck();
  }

  start(components: ActiveViewComponents): void {
    this.#components = components;
    this.#scheduleCheck();
  }

  stop(): void {
    this.#components = null;
    this.#cancelCheck?.();
  }

  /** Schedules the next check, unless one is already scheduled, the transport is stopped, or the view is unlimited. */
  #scheduleCheck(): void {
    if (this.#cancelCheck !== null || this.#components === null || this.#view === null) return;

    const delayMs = scaleDurationMs(CHECK_INTERVAL_MS, this.#dependencies.getHealthMultiplier());
    this.#cancelCheck = this.#dependencies.clock.setTimer(delayMs, () => {
      this.#cancelCheck = null;
      if (this.#components !== null && this.#view !== null)
        this.#checkConnections(this.#components, [...this.#view]);
      this.#scheduleCheck();
    });
  }

  /** Closes surplus connections, and looks for members of the view that are not connected. */
  #checkConnections(components: ActiveViewComponents, view: readonly NodeId[]): void {
    const { stack, links } = components;
    const linkCount = view.filter((peer) => links.isUp(peer)).length;
    const hasEnoughLinks = linkCount >= Math.min(MIN_LINKS, view.length);

    const outboundConnections = stack.getConnections().filter(({ direction }) => direction === 'outbound');
    const dialledPeers = outboundConnections.map(({ remotePeer }) => remotePeer.toString()).filter(isNodeId);
    const surplusPeers = hasEnoughLinks ? dialledPeers.filter((peer) => !this.has(peer)) : [];
    for (const peer of surplusPeers) {
      if (this.#previousSurplusPeers.has(peer)) links.abort(peer, 'not in the view');
    }
    this.#previousSurplusPeers = new Set(surplusPeers);

    this.#checkCount += 1;
    const isExplorationDue = this.#checkCount % CHECKS_PER_EXPLORATION === 0;
    if (!hasEnoughLinks || isExplorationDue) this.#exploreAddresses(components, view);
  }

  /**
   * If the address of some member of the view is unknown, dials one more address in the hope of finding that member
   * there. This is only a fallback, because the HTTP transport normally supplies the addresses.
   */
  #exploreAddresses({ links, addressBook, dialer }: ActiveViewComponents, view: readonly NodeId[]): void {
    const peersWithAddress = addressBook.listLocatedPeers();
    const areAllLocated = view.every((peer) => peersWithAddress.has(peer) || links.isConnected(peer));
    if (areAllLocated) return;

    addressBook.allowExploratoryDial((peer) => links.isConnected(peer));
    dialer.wake();
  }
}
