/** The known members, and the lungs over which each has a link. A link says nothing about health: see the detector. */
import type { LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { STRANGERS_MAX } from './options.ts';

interface Known {
  readonly isUp: Record<LungName, boolean>;
  /** when its P2P link came up */
  p2pSince: number;
  /** last evidence over any lung */
  heardAt: number;
}

/** All times are ms, monotonic. */
export class Links {
  readonly #known = new Map<NodeId, Known>();
  /** members without any link, least recently heard first */
  readonly #strangers = new Set<NodeId>();

  /** In order of first acquaintance. */
  ids(): IterableIterator<NodeId> {
    return this.#known.keys();
  }

  get size(): number {
    return this.#known.size;
  }

  has(id: NodeId): boolean {
    return this.#known.has(id);
  }

  meet(id: NodeId, now: number): void {
    this.#known.set(id, { isUp: { p2p: false, http: false }, p2pSince: now, heardAt: now });
    this.#strangers.add(id);
  }

  forget(id: NodeId): void {
    this.#known.delete(id);
    this.#strangers.delete(id);
  }

  /** The member to forget because there are too many strangers. */
  get surplus(): NodeId | null {
    if (this.#strangers.size <= STRANGERS_MAX) return null;
    const [longest = null] = this.#strangers;
    return longest;
  }

  up(id: NodeId, lung: LungName, now: number): void {
    const known = this.#known.get(id);
    if (known === undefined) return;
    known.isUp[lung] = true;
    this.#strangers.delete(id);
    if (lung === 'p2p') known.p2pSince = now;
  }

  down(id: NodeId, lung: LungName): void {
    const known = this.#known.get(id);
    if (known === undefined) return;
    known.isUp[lung] = false;
    if (!known.isUp.p2p && !known.isUp.http) this.#strangers.add(id);
  }

  isUp(id: NodeId, lung: LungName): boolean {
    return this.#known.get(id)?.isUp[lung] ?? false;
  }

  heard(id: NodeId, now: number): void {
    const known = this.#known.get(id);
    if (known === undefined) return;
    known.heardAt = now;
    if (this.#strangers.delete(id)) this.#strangers.add(id);
  }

  /** How long the P2P link has been up. */
  p2pAgeMs(id: NodeId, now: number): number {
    return now - (this.#known.get(id)?.p2pSince ?? now);
  }

  silentMs(id: NodeId, now: number): number {
    return now - (this.#known.get(id)?.heardAt ?? now);
  }
}
