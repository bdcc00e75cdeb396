/**
 * Which members the lung links with. In a small cluster it links with all of them. In a large one the core names its
 * active view (ADR 67), and only those members are dialled.
 *
 * A node closes only the surplus connections that it dialled itself. So two nodes with different views never keep
 * opening and closing the same connection.
 */
import type { Clock } from '../../../ports.ts';
import { isNodeId, type NodeId } from '../../../protocol/ids.ts';
import { scaledMs, type Health } from '../../overload.ts';
import type { AddressBook } from './address-book.ts';
import type { Dialer } from './dialer.ts';
import type { Links } from '../links/links.ts';
import type { Stack } from '../libp2p/types.ts';

export interface ActiveViewModules {
  readonly clock: Clock;
  readonly health: Health;
  /** called when a member enters the view, so that its address can be looked up */
  readonly onWanted: (peer: NodeId) => void;
}

export interface ActiveViewParts {
  readonly stack: Pick<Stack, 'getConnections'>;
  readonly links: Pick<Links, 'abort' | 'isUp' | 'isConnected'>;
  readonly book: Pick<AddressBook, 'explore' | 'located'>;
  readonly dialer: Pick<Dialer, 'wake'>;
}

/** A connection is closed when two checks in a row find it surplus. By then its heartbeats have slowed down. */
const CHECK_MS = 2_500;
/** With fewer links to wanted members, a node closes none. Three random links per node keep a graph connected. */
const LINKS_ENOUGH = 3;
/** Checks between two dials of unknown addresses by a node that has enough links. A guess: once a minute. */
const EXPLORE_EVERY = 24;

/** Says which members are dialled, and closes links to others. Until `set` is called, all members are in it. */
export class ActiveView {
  readonly #modules: ActiveViewModules;
  #view: ReadonlySet<NodeId> | null = null;
  #parts: ActiveViewParts | null = null;
  #surplus: ReadonlySet<NodeId> = new Set();
  #checks = 0;
  #cancel: (() => void) | null = null;

  constructor(modules: ActiveViewModules) {
    this.#modules = modules;
  }

  /** @param peer null: whoever is at an address where nobody has answered yet */
  has(peer: NodeId | null): boolean {
    return this.#view === null || (peer !== null && this.#view.has(peer));
  }

  /** @param peers null: everybody */
  set(peers: readonly NodeId[] | null): void {
    const added = (peers ?? []).filter((peer) => this.#view?.has(peer) !== true);
    this.#view = peers && new Set(peers);
    for (const peer of added) this.#modules.onWanted(peer);
    this.#parts?.dialer.wake();
    this.#checkLater();
  }

  start(parts: ActiveViewParts): void {
    this.#parts = parts;
    this.#checkLater();
  }

  stop(): void {
    this.#parts = null;
    this.#cancel?.();
  }

  #checkLater(): void {
    if (this.#cancel !== null || this.#parts === null || this.#view === null) return;
    this.#cancel = this.#modules.clock.after(scaledMs(CHECK_MS, this.#modules.health()), () => {
      this.#cancel = null;
      if (this.#parts !== null && this.#view !== null) this.#check(this.#parts, [...this.#view]);
      this.#checkLater();
    });
  }

  #check(parts: ActiveViewParts, view: readonly NodeId[]): void {
    const { stack, links } = parts;
    const hasEnough = view.filter((peer) => links.isUp(peer)).length >= Math.min(LINKS_ENOUGH, view.length);
    const dialled = stack.getConnections().filter(({ direction }) => direction === 'outbound');
    const peers = dialled.map(({ remotePeer }) => remotePeer.toString()).filter(isNodeId);
    const surplus = hasEnough ? peers.filter((peer) => !this.has(peer)) : [];
    for (const peer of surplus) if (this.#surplus.has(peer)) links.abort(peer, 'not in the view');
    this.#surplus = new Set(surplus);
    this.#checks += 1;
    if (!hasEnough || this.#checks % EXPLORE_EVERY === 0) this.#explore(parts, view);
  }

  /** Dials an unidentified address or a seed, in case HTTP has not supplied the address of a wanted member. */
  #explore({ links, book, dialer }: ActiveViewParts, view: readonly NodeId[]): void {
    const located = book.located();
    if (view.every((peer) => located.has(peer) || links.isConnected(peer))) return;
    book.explore((peer) => links.isConnected(peer));
    dialer.wake();
  }
}
