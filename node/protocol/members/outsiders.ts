/**
 * Tracks the nodes that may not take part. With an operator's key, those are all that the operator did not admit;
 * without one, those that this node was told to revoke. Their connections are closed, and their messages are ignored.
 *
 * A member that was just revoked gets a short grace period. That lets the revocation reach it, so it stops accepting
 * writes that would never spread.
 */
import type { Input } from '../inputs-effects.ts';
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { FAREWELL_MS } from './options.ts';

type Link = Extract<Input, { readonly type: 'link' }>;

export interface OutsidersModules {
  readonly step: Step;
  readonly contact: {
    ids(): Iterable<NodeId>;
    /** ends its connections and forgets it; @returns whether it had an HTTP link */
    expel(id: NodeId): boolean;
    linkUp(link: Link): void;
  };
  /** requests a tick soon */
  readonly stir: () => void;
}

type Spoken = Extract<Input, { readonly peer: NodeId }>;

export class Outsiders {
  readonly #modules: OutsidersModules;
  /** null: everybody may take part */
  #mayTakePart: ((id: NodeId) => boolean) | null = null;
  readonly #leaving = new Set<NodeId>();
  /** when the connections end, ms monotonic; null: there is nothing to end */
  #endAt: number | null = null;
  /** outsiders with a known URL: the HTTP lung reports each node only once, and they may be admitted later */
  readonly #doors = new Set<NodeId>();

  constructor(modules: OutsidersModules) {
    this.#modules = modules;
  }

  has(id: NodeId): boolean {
    return this.#mayTakePart !== null && !this.#mayTakePart(id) && !this.#leaving.has(id);
  }

  /** Whether a rule that excludes nodes has been set. */
  get areNamed(): boolean {
    return this.#mayTakePart !== null;
  }

  /** The list may have changed. */
  follow(mayTakePart: (id: NodeId) => boolean): void {
    const { step, contact, stir } = this.#modules;
    const wereLeaving = this.#leaving.size;
    if (this.#mayTakePart !== null)
      for (const id of contact.ids()) if (!this.has(id) && !mayTakePart(id)) this.#leaving.add(id);
    this.#mayTakePart = mayTakePart;
    // Other changes must not extend the grace period, because a revoked member can cause them.
    if (this.#endAt === null || this.#leaving.size > wereLeaving) this.#endAt = step.now + FAREWELL_MS;
    for (const peer of this.#doors) {
      if (!mayTakePart(peer)) continue;
      this.#doors.delete(peer);
      contact.linkUp({ type: 'link', peer, lung: 'http', state: 'up', reason: 'admitted' });
    }
    stir();
  }

  /** Once in every step. */
  settle(): void {
    const { step, contact, stir } = this.#modules;
    if (this.#endAt === null) return;
    if (step.now < this.#endAt) return stir();
    this.#endAt = null;
    this.#leaving.clear();
    for (const id of contact.ids()) if (this.has(id) && contact.expel(id)) this.#doors.add(id);
  }

  /** Handles an outsider's input, which no other module gets. */
  turnAway(input: Spoken): void {
    const { step } = this.#modules;
    if (input.type === 'link') return this.#turnAwayLink(input);
    if (input.type !== 'asked') return;
    step.say({
      type: 'answer',
      exchange: input.exchange,
      message: { type: 'refused', reason: 'not_admitted' },
    });
  }

  /** A P2P connection that opened before this node heard of the list can become a link after it. */
  #turnAwayLink({ peer, lung, state }: Link): void {
    if (lung === 'p2p' && state === 'up') this.#modules.step.say({ type: 'reset', peer, lung });
    if (lung !== 'http') return;
    if (state === 'up') this.#doors.add(peer);
    else this.#doors.delete(peer);
  }
}
