/**
 * A node has two transports, called lungs: P2P (libp2p) and HTTP. When it has reached a cluster member over one lung,
 * this file requests the member's addresses for the other lung. One kind of configured address is therefore enough to
 * use both lungs. app/peer-discovery.ts creates one lookup for each direction.
 *
 * If the member does not listen on the other lung yet, the request is repeated for a while. Every new link causes a
 * request, and a malicious member may return false addresses, so only a limited number of addresses is accepted from
 * each member.
 */
import { ADDRESS_EXPIRY_MS, type Clock } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';

/** The functions that request a member's addresses and pass them to the other lung. */
export interface AddressLookupDependencies {
  readonly clock: Clock;
  /** Returns whether the other lung already knows an address of the member. */
  readonly isAddressKnown: (peer: NodeId) => boolean;
  /**
   * Requests the member's addresses for the other lung.
   *
   * @returns an empty list if the member has no address yet, or null if the member did not respond
   */
  readonly requestAddresses: (peer: NodeId) => Promise<readonly string[] | null>;
  /** Passes an address to the other lung. `source` is the member that reported the address. */
  readonly addAddress: (address: string, source: NodeId) => void;
  /**
   * Returns the extra time for which an overloaded node delays the first request. The request may have become
   * unnecessary by then. By default, there is no extra delay.
   */
  readonly getOverloadDelayMs?: () => number;
}

/** The timing and the number of the requests to one member. */
export interface AddressLookupOptions {
  /** The delay before the first request, during which the other lung may find the member by itself. Default 0. */
  readonly initialDelayMs: number;
  /**
   * The delay before the first retry if the member returned no addresses. The delay doubles with each retry. Default
   * 500 ms, because a node starts to listen on P2P 0.4–1.5 s after HTTP.
   */
  readonly minRetryDelayMs: number;
  /**
   * The maximum number of requests to a member for each new link. Default 8, which takes about two minutes. A member
   * that starts P2P even later dials this node itself.
   */
  readonly maxAttempts: number;
}

export const ADDRESS_LOOKUP_DEFAULTS: AddressLookupOptions = {
  initialDelayMs: 0,
  minRetryDelayMs: 500,
  maxAttempts: 8,
};

/**
 * The options for finding the HTTP address of a member that was reached over P2P. The HTTP lung usually finds the
 * member without help, because it reaches configured URLs within a second and starts to listen before P2P does.
 */
export const HTTP_ADDRESS_LOOKUP_OPTIONS: AddressLookupOptions = {
  initialDelayMs: 1_000,
  minRetryDelayMs: 1_000,
  maxAttempts: 3,
};

/**
 * The maximum number of distinct addresses that are accepted from one member within `ADDRESS_EXPIRY_MS`. The value is
 * an estimate. With a much higher limit, a malicious member could crowd out the addresses of other members.
 */
const MAX_ADDRESSES_PER_MEMBER = 32;

/** Requests the addresses for one lung from members that the node has reached over the other lung. */
export class AddressLookup {
  readonly #dependencies: AddressLookupDependencies;
  readonly #options: AddressLookupOptions;
  /** For each member with a scheduled request, the function that cancels the request. */
  readonly #cancelRequestByPeer = new Map<NodeId, () => void>();
  /** The addresses that were accepted from each member in the current rate-limit window. */
  readonly #acceptedAddresses = new Map<NodeId, Set<string>>();
  /** The monotonic time at which the current rate-limit window began. */
  #windowStartMs = -Infinity;
  #isStopped = false;

  constructor(dependencies: AddressLookupDependencies, options: AddressLookupOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Starts to look up the member's addresses. Call this method when the first lung has a link to the member. */
  startLookup(peer: NodeId): void {
    const overloadDelayMs = this.#dependencies.getOverloadDelayMs?.() ?? 0;
    const delayMs = this.#options.initialDelayMs + overloadDelayMs;
    const firstAttempt = 1;

    if (delayMs === 0) void this.#sendRequest(peer, firstAttempt);
    else this.#scheduleRequest(peer, firstAttempt, delayMs);
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancelRequest of this.#cancelRequestByPeer.values()) cancelRequest();
    this.#cancelRequestByPeer.clear();
  }

  async #sendRequest(peer: NodeId, attempt: number): Promise<void> {
    this.#cancelScheduledRequest(peer);
    if (this.#dependencies.isAddressKnown(peer)) return;

    const addresses = await this.#dependencies.requestAddresses(peer);
    if (this.#isStopped) return;

    if (addresses !== null && addresses.length > 0) {
      for (const address of addresses) {
        if (this.#tryAcceptAddress(peer, address)) this.#dependencies.addAddress(address, peer);
      }
      return;
    }

    if (attempt >= this.#options.maxAttempts) return;
    const retryDelayMs = this.#options.minRetryDelayMs * 2 ** (attempt - 1);
    this.#scheduleRequest(peer, attempt + 1, retryDelayMs);
  }

  /** Counts the address against the member's limit, and returns whether the address may be used. */
  #tryAcceptAddress(peer: NodeId, address: string): boolean {
    const nowMs = this.#dependencies.clock.getMonotonicMs();
    if (nowMs - this.#windowStartMs >= ADDRESS_EXPIRY_MS) {
      this.#acceptedAddresses.clear();
      this.#windowStartMs = nowMs;
    }

    const peerAddresses = this.#acceptedAddresses.get(peer) ?? new Set();
    this.#acceptedAddresses.set(peer, peerAddresses);
    if (peerAddresses.size < MAX_ADDRESSES_PER_MEMBER) peerAddresses.add(address);
    return peerAddresses.has(address);
  }

  /** Schedules a request, which replaces any request that is already scheduled for the member. */
  #scheduleRequest(peer: NodeId, attempt: number, delayMs: number): void {
    if (this.#isStopped) return;

    this.#cancelScheduledRequest(peer);
    const cancelRequest = this.#dependencies.clock.setTimer(delayMs, () => {
      void this.#sendRequest(peer, attempt);
    });
    this.#cancelRequestByPeer.set(peer, cancelRequest);
  }

  #cancelScheduledRequest(peer: NodeId): void {
    const cancelRequest = this.#cancelRequestByPeer.get(peer);
    cancelRequest?.();
    this.#cancelRequestByPeer.delete(peer);
  }
}
