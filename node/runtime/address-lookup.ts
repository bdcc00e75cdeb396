/**
 * Learns a member's address for the other lung: a member met over HTTP is asked for its P2P addresses, and the other
 * way round. So one kind of address is enough to use both lungs. A member that does not listen yet is asked again for a
 * while.
 *
 * A member is asked at each new link and may lie, so only a limited number of its addresses are passed on.
 */
import { ADDRESS_FORGET_MS, type Clock } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';

/** How a member is asked, and where its addresses go. */
export interface AddressLookupModules {
  readonly clock: Clock;
  /** whether the other lung already knows an address of the member */
  readonly isKnown: (peer: NodeId) => boolean;
  /** @returns addresses for the other lung, perhaps none yet; null when the member did not answer */
  readonly addressesOf: (peer: NodeId) => Promise<readonly string[] | null>;
  readonly introduce: (address: string, source: NodeId) => void;
  /** how long an overloaded node delays a question, in ms. By then it may be unnecessary. Default: no delay */
  readonly putOffMs?: () => number;
}

/** When a member is asked, and how often. */
export interface AddressLookupOptions {
  /** Pause before the first question, in ms, in which the other lung may meet the member by itself. Default 0. */
  readonly firstMs: number;
  /**
   * Pause before a member without addresses is asked again, doubling, in ms. Default 500: P2P listens 0.4–1.5 s after
   * HTTP.
   */
  readonly retryMinMs: number;
  /** Questions to one member per link. Default 8, about two minutes. A member that starts P2P later dials us itself. */
  readonly triesMax: number;
}

export const ADDRESS_LOOKUP_DEFAULTS: AddressLookupOptions = { firstMs: 0, retryMinMs: 500, triesMax: 8 };

/**
 * For members met over P2P. HTTP usually meets them first: it reaches configured URLs within a second, and listens
 * before P2P.
 */
export const ADDRESS_LOOKUP_TO_HTTP: AddressLookupOptions = {
  firstMs: 1_000,
  retryMinMs: 1_000,
  triesMax: 3,
};

/**
 * Different addresses taken from one member within `ADDRESS_FORGET_MS`: two full answers. A guess; a liar with many
 * more pushes the addresses of others out of a lung.
 */
const ADDRESSES_PER_MEMBER_MAX = 32;

/** Asks a member that was met over one lung for its addresses on the other. */
export class AddressLookup {
  readonly #modules: AddressLookupModules;
  readonly #options: AddressLookupOptions;
  readonly #waiting = new Map<NodeId, () => void>();
  /** the addresses that each member has introduced since `#takenSince`, monotonic ms */
  readonly #taken = new Map<NodeId, Set<string>>();
  #takenSince = -Infinity;
  #isStopped = false;

  constructor(modules: AddressLookupModules, options: AddressLookupOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** A link to this member has come up over the first lung. */
  met(peer: NodeId): void {
    const firstMs = this.#options.firstMs + (this.#modules.putOffMs?.() ?? 0);
    if (firstMs === 0) void this.#ask(peer, 1);
    else this.#askLater(peer, 1, firstMs);
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#waiting.values()) cancel();
    this.#waiting.clear();
  }

  async #ask(peer: NodeId, tries: number): Promise<void> {
    this.#waiting.get(peer)?.();
    this.#waiting.delete(peer);
    if (this.#modules.isKnown(peer)) return;
    const addresses = await this.#modules.addressesOf(peer);
    if (this.#isStopped) return;
    if (addresses !== null && addresses.length > 0) {
      for (const address of addresses)
        if (this.#mayTake(peer, address)) this.#modules.introduce(address, peer);
      return;
    }
    if (tries >= this.#options.triesMax) return;
    this.#askLater(peer, tries + 1, this.#options.retryMinMs * 2 ** (tries - 1));
  }

  #mayTake(peer: NodeId, address: string): boolean {
    const now = this.#modules.clock.monotonicMs();
    if (now - this.#takenSince >= ADDRESS_FORGET_MS) {
      this.#taken.clear();
      this.#takenSince = now;
    }
    const taken = this.#taken.get(peer) ?? new Set();
    this.#taken.set(peer, taken);
    if (taken.size < ADDRESSES_PER_MEMBER_MAX) taken.add(address);
    return taken.has(address);
  }

  #askLater(peer: NodeId, tries: number, afterMs: number): void {
    if (this.#isStopped) return;
    this.#waiting.get(peer)?.();
    this.#waiting.set(
      peer,
      this.#modules.clock.after(afterMs, () => void this.#ask(peer, tries)),
    );
  }
}
