/**
 * Tracks the nodes that may not take part. With an operator's key, those are all that the operator did not admit;
 * without one, those that this node was told to revoke. Their connections are closed, and their messages are ignored.
 *
 * A member that was just revoked gets a short grace period. That lets the revocation reach it, so it stops accepting
 * writes that would never spread. A node that is recovering the member list grants none, because the revocations that
 * it learns of are old.
 */
import type { Input } from '../inputs-effects.ts';
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { OUTSIDER_GRACE_MS } from './options.ts';

type Link = Extract<Input, { readonly type: 'link' }>;

export interface OutsidersModules {
  readonly step: Step;
  readonly contact: {
    ids(): Iterable<NodeId>;
    /** ends its connections and forgets it; @returns whether it had an HTTP link */
    expel(id: NodeId): boolean;
    linkUp(link: Link): void;
  };
  /** false while this node is recovering the member list (sync/recovery.ts) */
  readonly hasMemberList: () => boolean;
  /** requests a tick soon */
  readonly requestTick: () => void;
}

type Spoken = Extract<Input, { readonly peer: NodeId }>;

/** Disconnects and ignores the nodes that were revoked or never admitted. */
export class Outsiders {
  readonly #modules: OutsidersModules;
  /** null: everybody may take part */
  #mayTakePart: ((id: NodeId) => boolean) | null = null;
  readonly #leaving = new Set<NodeId>();
  /** when the connections end, ms monotonic; null: there is nothing to end */
  #endAt: number | null = null;
  /** outsiders with a known URL: the HTTP lung reports each node only once, and they may be admitted later */
  readonly #withUrl = new Set<NodeId>();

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
    const { step, contact, requestTick, hasMemberList } = this.#modules;
    const wereLeaving = this.#leaving.size;
    if (this.#mayTakePart !== null && hasMemberList())
      for (const id of contact.ids()) if (!this.has(id) && !mayTakePart(id)) this.#leaving.add(id);
    this.#mayTakePart = mayTakePart;
    // Other changes must not extend the grace period, because a revoked member can cause them.
    if (this.#endAt === null || this.#leaving.size > wereLeaving) this.#endAt = step.now + OUTSIDER_GRACE_MS;
    for (const peer of this.#withUrl) {
      if (!mayTakePart(peer)) continue;
      this.#withUrl.delete(peer);
      contact.linkUp({ type: 'link', peer, lung: 'http', state: 'up', reason: 'admitted' });
    }
    requestTick();
  }

  /** Once in every step. */
  update(): void {
    const { step, contact, requestTick } = this.#modules;
    if (this.#endAt === null) return;
    if (step.now < this.#endAt) return requestTick();
    this.#endAt = null;
    this.#leaving.clear();
    for (const id of contact.ids()) if (this.has(id) && contact.expel(id)) this.#withUrl.add(id);
  }

  /** Handles an outsider's input, which no other module gets. */
  reject(input: Spoken): void {
    const { step } = this.#modules;
    if (input.type === 'link') return this.#rejectLink(input);
    if (input.type !== 'request-received') return;
    step.output({
      type: 'send-response',
      exchange: input.exchange,
      message: { type: 'refused', reason: 'not_admitted' },
    });
  }

  /** A P2P connection that opened before this node heard of the list can become a link after it. */
  #rejectLink({ peer, lung, state }: Link): void {
    if (lung === 'p2p' && state === 'up') this.#modules.step.output({ type: 'reset', peer, lung });
    if (lung !== 'http') return;
    if (state === 'up') this.#withUrl.add(peer);
    else this.#withUrl.delete(peer);
  }
}
