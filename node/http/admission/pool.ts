/**
 * A pool is a limited resource that clients of the HTTP API share. It is a weighted semaphore with a bounded, fair
 * queue. A caller acquires a lease (a share of the pool's capacity) on behalf of an owner (a client), and releases the
 * lease later. Every limit in limits.ts is a pool, so all limits follow the same rules:
 *
 * - A caller gets a lease at once if its weight fits and no other caller is waiting. Otherwise the caller waits in the
 *   queue, or is refused.
 * - Of the waiting callers, the caller whose owner holds the least weight is served first. A client with a thousand
 *   requests therefore does not delay other clients.
 * - While callers are waiting, the pool evicts lease holders that are stalled by their own clients, such as slow
 *   uploads.
 */

/** The limits of one pool. Depending on the pool, capacity and weights are bytes or numbers of requests. */
export interface PoolOptions {
  /** The maximum total weight of all leases. An empty pool also grants a single lease that is larger. */
  readonly capacity: number;
  /** An owner that holds this fraction of the capacity gets no further lease. Default: no limit. */
  readonly ownerShare?: number;
  /** The fraction of the capacity that only privileged callers may use. Default: 0. */
  readonly reservedShare?: number;
  /** The number of callers that may wait for a lease. Default: 0. */
  readonly maxQueueLength?: number;
  /** A caller is refused after it has waited this long. Default: 0. */
  readonly maxWaitMs?: number;
  /** How long an evictable lease holder may stall while other callers are waiting. Default: no limit. */
  readonly maxStallMs?: number;
  /**
   * Set this option for work that blocks the event loop. The pool then pauses after each lease holder's work, for as
   * long as that work took. It grants no lease during the pause.
   */
  readonly isPaced?: boolean;
}

/** The client to which a lease is attributed for fairness: either the client's address or its socket. */
type Owner = string | object;

/** A share of a pool's capacity. */
export interface Lease {
  /** Replaces the estimated weight with the real weight. The new weight may take the pool over its capacity. */
  resize(weight: number): void;
  /**
   * Declares that the lease holder is now waiting for its client and may be evicted. Each call restarts the timer for
   * `maxStallMs`.
   *
   * @param evict Called to evict the holder. It must cause `release` to be called. Pass null when the holder is no
   *   longer waiting for its client.
   */
  setEvictable(evict: (() => void) | null): void;
  /** Returns the lease to the pool. Further calls have no effect. */
  release(): void;
}

/** The pool's record of a lease that it has granted. */
interface Holder {
  readonly owner: Owner;
  weight: number;
  /** Evicts the holder. Null means that the holder cannot be evicted now. */
  evict: (() => void) | null;
  /** The time of the latest call of `setEvictable`, by `performance.now()`. */
  evictableSinceMs: number;
}

/** A caller that is waiting in the queue. */
interface Waiter {
  readonly owner: Owner;
  readonly weight: number;
  /** Removes the waiter from the queue, and passes it a lease, or null to refuse it. */
  readonly finishWaiting: (lease: Lease | null) => void;
}

/** The longest pause of a paced pool. It is limited because the measured time may include unrelated work. */
const MAX_PAUSE_MS = 50;
/** A pool that is over capacity evicts down to this fraction of its capacity, so that it is not full again at once. */
const EVICTION_TARGET_SHARE = 0.75;
/** How many times the pool looks for stalled holders within one period of `maxStallMs`. */
const CHECKS_PER_STALL_PERIOD = 4;

/** A weighted semaphore with a bounded, fair queue. The comment at the top of this file lists its rules. */
export class Pool {
  readonly #options: PoolOptions;
  /** The holders in the order in which their leases were granted. */
  readonly #holders = new Set<Holder>();
  /** The waiters in the order in which they arrived. */
  readonly #waiters = new Set<Waiter>();
  readonly #weightByOwner = new Map<Owner, number>();
  #totalWeight = 0;
  #isPaused = false;
  /** Stops the periodic check for stalled holders. Null while that check is not running. */
  #stopStallChecks: (() => void) | null = null;

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  /** Whether the leases exceed the capacity. An evicted holder still counts until it has released its lease. */
  get isOverCapacity(): boolean {
    return this.#totalWeight > this.#options.capacity;
  }

  /**
   * Acquires a lease without waiting.
   *
   * @param isPrivileged If true, `ownerShare` and `reservedShare` do not apply to this caller.
   * @returns The lease, or null if the caller would have to wait.
   */
  tryAcquire(owner: Owner, weight: number, isPrivileged = false): Lease | null {
    const isAvailableNow = this.#waiters.size === 0 && this.#canGrant(owner, weight, isPrivileged);
    return isAvailableNow ? this.#grant(owner, weight) : null;
  }

  /** Acquires a lease, and waits if necessary. Resolves with null if the queue is full or `maxWaitMs` has passed. */
  async acquire(owner: Owner, weight: number): Promise<Lease | null> {
    const { maxQueueLength = 0 } = this.#options;
    const lease = this.tryAcquire(owner, weight);
    if (lease !== null) return lease;

    const hasRoomInQueue = this.#waiters.size < maxQueueLength;
    return hasRoomInQueue ? this.#waitInQueue(owner, weight) : null;
  }

  /**
   * Acquires an evictable lease for memory that is already in use, so the call always succeeds. If the pool is then
   * over its capacity, the oldest holders are evicted at once.
   */
  forceAcquire(owner: Owner, weight: number, evict: () => void): Lease {
    const lease = this.#grant(owner, weight);
    lease.setEvictable(evict);
    if (this.isOverCapacity) this.#evictOldestHolders();
    return lease;
  }

  /** Keeps the newest evictable holders that fit into the target weight, and evicts all older holders. */
  #evictOldestHolders(): void {
    const targetWeight = EVICTION_TARGET_SHARE * this.#options.capacity;
    const holdersNewestFirst = [...this.#holders].reverse();
    let cumulativeWeight = 0;
    for (const holder of holdersNewestFirst) {
      if (holder.evict !== null) cumulativeWeight += holder.weight;
      if (cumulativeWeight > targetWeight) evictIfEvictable(holder);
    }
  }

  #canGrant(owner: Owner, weight: number, isPrivileged = false): boolean {
    const { capacity, ownerShare = Infinity, reservedShare = 0 } = this.#options;
    if (this.#isPaused || capacity === 0) return false;
    if (!isPrivileged && this.#getOwnerWeight(owner) >= ownerShare * capacity) return false;

    // An empty pool grants any weight. Otherwise a lease that is larger than the capacity could never be granted.
    const isEmpty = this.#totalWeight === 0;
    const reservedWeight = isPrivileged ? 0 : Math.floor(reservedShare * capacity);
    return isEmpty || this.#totalWeight + weight <= capacity - reservedWeight;
  }

  #grant(owner: Owner, weight: number): Lease {
    const holder: Holder = { owner, weight: 0, evict: null, evictableSinceMs: 0 };
    this.#holders.add(holder);
    this.#setHolderWeight(holder, weight);
    if (this.#options.isPaced === true) this.#pauseAfterGrant();

    const resize = (newWeight: number): void => {
      const isReleased = !this.#holders.has(holder);
      if (isReleased) return;
      this.#setHolderWeight(holder, newWeight);
      this.#serveWaiters();
    };
    return {
      resize,
      setEvictable: (evict) => {
        holder.evict = evict;
        holder.evictableSinceMs = performance.now();
      },
      release: () => {
        holder.evict = null;
        // A weight of 0 returns the holder's share to the pool, and serves the waiters.
        resize(0);
        this.#holders.delete(holder);
      },
    };
  }

  /** Changes a holder's weight, and updates the totals of its owner and of the pool. */
  #setHolderWeight(holder: Holder, weight: number): void {
    const ownerWeight = this.#getOwnerWeight(holder.owner) + weight - holder.weight;
    if (ownerWeight > 0) this.#weightByOwner.set(holder.owner, ownerWeight);
    else this.#weightByOwner.delete(holder.owner);

    this.#totalWeight += weight - holder.weight;
    holder.weight = weight;
  }

  #getOwnerWeight(owner: Owner): number {
    return this.#weightByOwner.get(owner) ?? 0;
  }

  /**
   * Stops granting leases while the new holder works. If the work takes 10 ms, the pause lasts another 10 ms.
   *
   * The event loop accepts only one connection per turn. The pause gives the loop many short turns, without which new
   * clients would wait for seconds.
   */
  #pauseAfterGrant(): void {
    const grantedAtMs = performance.now();
    this.#isPaused = true;
    const resume = (): void => {
      this.#isPaused = false;
      this.#serveWaiters();
    };

    // The immediate runs after the holder's blocking work, so the elapsed time is the duration of that work.
    setImmediate(() => {
      const workDurationMs = performance.now() - grantedAtMs;
      setTimeout(resume, Math.min(MAX_PAUSE_MS, workDurationMs)).unref();
    });
  }

  #waitInQueue(owner: Owner, weight: number): Promise<Lease | null> {
    const { promise, resolve } = Promise.withResolvers<Lease | null>();
    const finishWaiting = (lease: Lease | null): void => {
      clearTimeout(timeout);
      this.#waiters.delete(waiter);
      if (this.#waiters.size === 0) this.#stopStallChecks?.();
      resolve(lease);
    };
    const timeout = setTimeout(() => {
      finishWaiting(null);
      // The waiter that timed out may have been blocking smaller requests.
      this.#serveWaiters();
    }, this.#options.maxWaitMs).unref();

    const waiter: Waiter = { owner, weight, finishWaiting };
    this.#waiters.add(waiter);
    this.#startStallChecks();
    return promise;
  }

  /** Grants leases to waiters in fair order, until the next waiter does not fit. */
  #serveWaiters(): void {
    while (this.#waiters.size > 0 && !this.#isPaused) {
      const waiter = this.#pickNextWaiter();
      if (!this.#canGrant(waiter.owner, waiter.weight)) return;
      waiter.finishWaiting(this.#grant(waiter.owner, waiter.weight));
    }
  }

  /** Returns the waiter whose owner holds the least weight. In a tie, the waiter that arrived first wins. */
  #pickNextWaiter(): Waiter {
    return [...this.#waiters].reduce((chosen, candidate) =>
      this.#getOwnerWeight(candidate.owner) < this.#getOwnerWeight(chosen.owner) ? candidate : chosen,
    );
  }

  /** Starts to evict stalled holders periodically, unless the pool has no stall limit or the checks already run. */
  #startStallChecks(): void {
    const { maxStallMs } = this.#options;
    if (maxStallMs === undefined || this.#stopStallChecks !== null) return;

    const evictStalledHolders = (nowMs: number): void => {
      for (const holder of this.#holders) {
        if (nowMs - holder.evictableSinceMs > maxStallMs) evictIfEvictable(holder);
      }
    };

    // After a long turn of the event loop, a holder may look stalled although its bytes have arrived and are unread.
    // Node.js reads sockets before it runs immediates, so each check is deferred to an immediate.
    let pendingCheck: NodeJS.Immediate | undefined;
    const timer = setInterval(() => {
      pendingCheck = setImmediate(evictStalledHolders, performance.now());
    }, maxStallMs / CHECKS_PER_STALL_PERIOD);
    timer.unref();

    this.#stopStallChecks = () => {
      clearInterval(timer);
      clearImmediate(pendingCheck);
      this.#stopStallChecks = null;
    };
  }
}

/** Calls the holder's eviction callback, if it has one. The callback is cleared first, so that it runs only once. */
function evictIfEvictable(holder: Holder): void {
  const { evict } = holder;
  holder.evict = null;
  evict?.();
}
