/**
 * A limited resource that clients share: a weighted semaphore with a bounded, fair queue. Every limit on clients is one
 * of these (limits.ts), so all follow the same rules:
 *
 *   - A caller gets a lease at once if its weight fits and nobody waits. Otherwise it waits, or is refused.
 *   - The waiting caller whose owner holds least goes first. So a client with a thousand requests delays nobody else.
 *   - While callers wait, a holder that is stalled by its own client is evicted.
 */

/** The limits of one pool. Weights are bytes or requests. */
export interface PoolOptions {
  /** the total weight of all leases. A single lease may exceed it */
  readonly capacity: number;
  /** an owner that holds this share of the capacity is refused; default: no limit */
  readonly ownerShare?: number;
  /** the share of the capacity that only privileged callers may use; default 0 */
  readonly reservedShare?: number;
  /** callers that may wait; default 0 */
  readonly queueMax?: number;
  /** a caller is refused after waiting this long; default 0 */
  readonly waitMs?: number;
  /** how long an evictable holder may stall while callers wait; default: for ever */
  readonly stallMs?: number;
  /** for work that blocks the thread: after each lease, the pool pauses for as long as the work took */
  readonly isPaced?: boolean;
}

/** Whose lease it is, for fairness: a client's address, or its connection. */
type Owner = string | object;

/** A part of a pool's capacity. */
export interface Lease {
  /** Replaces an estimate by the real weight. It may exceed the capacity. */
  resize(weight: number): void;
  /**
   * Says that the holder now waits for its client, and starts `stallMs` anew.
   *
   * @param evict must lead to `release`. null: the holder no longer waits for its client
   */
  setEvictable(evict: (() => void) | null): void;
  /** Idempotent. */
  release(): void;
}

interface Holder {
  readonly owner: Owner;
  weight: number;
  evict: (() => void) | null;
  evictableSince: number;
}

interface Waiter {
  readonly owner: Owner;
  readonly weight: number;
  readonly resolveWith: (lease: Lease | null) => void;
}

/** Longest pause of a paced pool. A turn takes longer than this only if other work ran in it. */
const PAUSE_MS_MAX = 50;
/** An overdrawn pool evicts down to this share of its capacity, so that it is not full again at once. */
const LOW_WATER_SHARE = 0.75;

/** See the rules at the top of this file. */
export class Pool {
  readonly #options: PoolOptions;
  /** oldest first */
  readonly #holders = new Set<Holder>();
  /** oldest first */
  readonly #waiters = new Set<Waiter>();
  readonly #usedBy = new Map<Owner, number>();
  #used = 0;
  #isPaused = false;
  #stopWatching: (() => void) | null = null;

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  /** Whether the leases exceed the capacity. Evicted holders count until they release. */
  get isOverdrawn(): boolean {
    return this.#used > this.#options.capacity;
  }

  /**
   * @param isPrivileged only the capacity limits this caller
   * @returns null if the caller would have to wait
   */
  tryAcquire(owner: Owner, weight: number, isPrivileged = false): Lease | null {
    return this.#waiters.size === 0 && this.#fits(owner, weight, isPrivileged)
      ? this.#grant(owner, weight)
      : null;
  }

  /** Resolves with null if the queue is full, or after `waitMs`. */
  async acquire(owner: Owner, weight: number): Promise<Lease | null> {
    const { queueMax = 0 } = this.#options;
    return (
      this.tryAcquire(owner, weight) ?? (this.#waiters.size < queueMax ? this.#wait(owner, weight) : null)
    );
  }

  /** Takes a lease for memory that is already in use. Beyond the capacity, it evicts the oldest holders at once. */
  overdraw(owner: Owner, weight: number, evict: () => void): Lease {
    const lease = this.#grant(owner, weight);
    lease.setEvictable(evict);
    if (!this.isOverdrawn) return lease;
    let kept = 0;
    for (const holder of [...this.#holders].reverse()) {
      if (holder.evict !== null) kept += holder.weight;
      if (kept > LOW_WATER_SHARE * this.#options.capacity) evictOnce(holder);
    }
    return lease;
  }

  #fits(owner: Owner, weight: number, isPrivileged = false): boolean {
    const { capacity, ownerShare = Infinity, reservedShare = 0 } = this.#options;
    if (this.#isPaused || capacity === 0) return false;
    if (!isPrivileged && this.#heldBy(owner) >= ownerShare * capacity) return false;
    const reserved = isPrivileged ? 0 : Math.floor(reservedShare * capacity);
    return this.#used === 0 || this.#used + weight <= capacity - reserved;
  }

  #grant(owner: Owner, weight: number): Lease {
    const holder: Holder = { owner, weight: 0, evict: null, evictableSince: 0 };
    this.#holders.add(holder);
    this.#account(holder, weight);
    if (this.#options.isPaced === true) this.#pause();
    const resize = (newWeight: number): void => {
      if (!this.#holders.has(holder)) return;
      this.#account(holder, newWeight);
      this.#serveWaiters();
    };
    return {
      resize,
      setEvictable: (evict) => {
        holder.evict = evict;
        holder.evictableSince = performance.now();
      },
      release: () => {
        holder.evict = null;
        resize(0);
        this.#holders.delete(holder);
      },
    };
  }

  #account(holder: Holder, weight: number): void {
    const ofOwner = this.#heldBy(holder.owner) + weight - holder.weight;
    if (ofOwner > 0) this.#usedBy.set(holder.owner, ofOwner);
    else this.#usedBy.delete(holder.owner);
    this.#used += weight - holder.weight;
    holder.weight = weight;
  }

  #heldBy(owner: Owner): number {
    return this.#usedBy.get(owner) ?? 0;
  }

  /** The event loop accepts one connection in each turn. Without short turns, new clients would wait for seconds. */
  #pause(): void {
    const grantedAt = performance.now();
    this.#isPaused = true;
    const resume = (): void => {
      this.#isPaused = false;
      this.#serveWaiters();
    };
    setImmediate(() => setTimeout(resume, Math.min(PAUSE_MS_MAX, performance.now() - grantedAt)).unref());
  }

  #wait(owner: Owner, weight: number): Promise<Lease | null> {
    const { promise, resolve } = Promise.withResolvers<Lease | null>();
    const resolveWith = (lease: Lease | null): void => {
      clearTimeout(timeout);
      this.#waiters.delete(waiter);
      if (this.#waiters.size === 0) this.#stopWatching?.();
      resolve(lease);
    };
    const timeout = setTimeout(() => {
      resolveWith(null);
      this.#serveWaiters();
    }, this.#options.waitMs).unref();
    const waiter = { owner, weight, resolveWith };
    this.#waiters.add(waiter);
    this.#watchForStalls();
    return promise;
  }

  #serveWaiters(): void {
    while (this.#waiters.size > 0 && !this.#isPaused) {
      const next = [...this.#waiters].reduce((a, b) =>
        this.#heldBy(b.owner) < this.#heldBy(a.owner) ? b : a,
      );
      if (!this.#fits(next.owner, next.weight)) return;
      next.resolveWith(this.#grant(next.owner, next.weight));
    }
  }

  #watchForStalls(): void {
    const { stallMs } = this.#options;
    if (stallMs === undefined || this.#stopWatching !== null) return;
    const evictStalled = (now: number): void => {
      for (const holder of this.#holders) if (now - holder.evictableSince > stallMs) evictOnce(holder);
    };
    let immediate: NodeJS.Immediate | undefined;
    // After a long turn of the event loop, bytes may be waiting unread. Node reads them before it runs immediates.
    const timer = setInterval(() => (immediate = setImmediate(evictStalled, performance.now())), stallMs / 4);
    timer.unref();
    this.#stopWatching = () => {
      clearInterval(timer);
      clearImmediate(immediate);
      this.#stopWatching = null;
    };
  }
}

function evictOnce(holder: Holder): void {
  const { evict } = holder;
  holder.evict = null;
  evict?.();
}
