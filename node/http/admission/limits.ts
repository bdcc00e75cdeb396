/**
 * The table of all limits on clients of the HTTP API. Admission control creates one pool (a weighted semaphore, see
 * pool.ts) for each row of `POOLS`, and docs/reference/client-limits.md is generated from the same table.
 *
 * The sizes are chosen for a container with 512 MB of memory. The load tests in node/test/http-floods.test.ts and
 * node/test/bulk-load.test.ts verify them. Raising a limit gains little, because a single thread does all the work.
 */
import type { PoolOptions } from './pool.ts';

const MIB = 1_048_576;

/** A connection costs about 20 KB. A proxy keeps hundreds open, and a flood opens thousands. The limit is a guess. */
const MAX_CONNECTIONS = 4_224;
/**
 * The share of connections that ordinary requests cannot occupy, so that health probes and members (the other nodes of
 * the cluster) can still connect. The share is a guess, and amounts to 128 of 4,224 connections.
 */
const SPARE_CONNECTION_SHARE = 1 / 33;
const MIN_SPARE_CONNECTIONS = 4;
/**
 * The shares for the pools of event streams and watchers. One client address may use half of such a pool. An eighth is
 * reserved for operators, so that other clients cannot lock them out. Both shares are guesses.
 */
const STREAM_SHARES = { ownerShare: 1 / 2, reservedShare: 1 / 8 };

/**
 * The options of each pool. Besides the capacity, they are:
 *
 * - `ownerShare`: the fraction of the capacity that one client (an "owner") may hold.
 * - `reservedShare`: the fraction of the capacity that only operators may use.
 * - `maxQueueLength` and `maxWaitMs`: how many requests may wait for room, and for how long. By default, none may wait.
 * - `maxStallMs`: how long a request may hold its part without making progress while other requests are waiting.
 * - `isPaced`: after work that blocks the event loop, the pool admits nothing for as long as that work took.
 */
const POOLS = {
  // The capacities of these pools are numbers of requests.

  /**
   * Requests in progress, except for requests of health probes and members. Each write of a group counts as a request.
   * The capacity of 0 is a placeholder: `resolveClientLimits` derives it from the number of connections.
   */
  requests: { capacity: 0, ownerShare: 3 / 4 },
  /**
   * Requests that wait for the state's Merkle root to change. When the pool is full, further requests get their
   * response without waiting. The capacity is a guess.
   */
  longPolls: { capacity: 1_024 },
  /** Clients of `/api/lattice/events`. The capacity is a guess. */
  eventStreams: { capacity: 64, ...STREAM_SHARES },
  /** Clients of `/api/lattice/watch`. Each client may need 80 KiB. The capacity is a guess. */
  watchers: { capacity: 256, ...STREAM_SHARES },
  /** Reads with a Merkle proof. Such a read waits for the current flush to disk, and holds up to 3 MB meanwhile. */
  proofs: { capacity: 16, maxQueueLength: 4_096, maxWaitMs: 10_000 },

  // The capacities of these pools are bytes of memory.

  /** Pipelined requests that wait for an earlier response. One connection may have about 240 such requests. */
  pipelined: { capacity: 16 * MIB, ownerShare: 1 / 16 },
  /**
   * Request bodies above 4 KiB, weighted by their announced size. The queue is short because Node.js has already
   * buffered up to 128 KiB of each waiting body.
   */
  uploads: { capacity: 32 * MIB, maxQueueLength: 256, maxWaitMs: 10_000, maxStallMs: 1_000 },
  /**
   * The bodies of groups of writes above 4 KiB, until their last response. They have their own pool, so that the small
   * writes of a group never wait behind a bulk load.
   */
  groups: { capacity: 8 * MIB, maxQueueLength: 256, maxWaitMs: 10_000, maxStallMs: 1_000 },
  /** Large writes from parsing until the response, weighted by their estimated memory. */
  largeWrites: { capacity: 48 * MIB, maxQueueLength: 4_096, maxWaitMs: 10_000 },
  /**
   * Small writes from parsing until the response. The capacity fits one small write on every connection. More writes
   * accumulate only if the disk stalls and clients disconnect and retry.
   */
  smallWrites: { capacity: 64 * MIB },
  /**
   * Pages of listings until their clients have received them. The stall limit of 5 s lets a client with 1.7 Mbit/s
   * receive a page of 1 MiB.
   */
  pages: { capacity: 16 * MIB, maxQueueLength: 4_096, maxWaitMs: 15_000, maxStallMs: 5_000, isPaced: true },
  /** Responses that the kernel has not accepted yet, because their clients read slowly or not at all. */
  unsent: { capacity: 32 * MIB },
} satisfies Record<string, PoolOptions>;

export type PoolName = keyof typeof POOLS;

/** The limits that a server enforces, after overrides have been applied. */
export interface ClientLimits {
  readonly maxConnections: number;
  /**
   * The maximum size of one page of a listing, measured as the JSON text of its entries. A page with a single entry may
   * be larger.
   */
  readonly maxPageBytes: number;
  readonly pools: Readonly<Record<PoolName, PoolOptions>>;
}

/** Values that replace the defaults in this file. */
export interface LimitOverrides {
  /** The number of connections that the process can afford. The default, 4,224, is also the highest effective value. */
  readonly maxConnections?: number;
  /** The maximum number of clients of `/api/lattice/watch` (`AETHEL_WATCHERS_MAX`). Default: 256. */
  readonly maxWatchers?: number;
  /** The maximum number of clients of `/api/lattice/events` (`AETHEL_EVENT_STREAMS_MAX`). Default: 64. */
  readonly maxEventStreams?: number;
  /** The maximum size of one page of a listing. Default: 1 MiB. */
  readonly maxPageBytes?: number;
  /** Options of individual pools. They take precedence over the other overrides. */
  readonly pools?: Readonly<Partial<Record<PoolName, Partial<PoolOptions>>>>;
}

/** The defaults of the settings `AETHEL_WATCHERS_MAX` and `AETHEL_EVENT_STREAMS_MAX`. */
export const STREAM_DEFAULTS = {
  maxWatchers: POOLS.watchers.capacity,
  maxEventStreams: POOLS.eventStreams.capacity,
};

/** The shares of a pool as absolute amounts, in the pool's unit. */
interface PoolShares {
  /** How much one ordinary client may hold. */
  readonly perOwner: number;
  /** How much of the capacity only operators may use. */
  readonly reserved: number;
}

/** Returns how much of a pool one ordinary client may hold, and how much only operators may use. */
export function getPoolShares(options: PoolOptions): PoolShares {
  const { capacity, ownerShare = 1, reservedShare = 0 } = options;
  return { perOwner: Math.ceil(ownerShare * capacity), reserved: Math.floor(reservedShare * capacity) };
}

/** Returns the limits of this file with the overrides applied. */
export function resolveClientLimits(overrides: LimitOverrides): ClientLimits {
  const maxConnections = Math.min(overrides.maxConnections ?? Infinity, MAX_CONNECTIONS);
  const spareConnections = Math.max(
    MIN_SPARE_CONNECTIONS,
    Math.floor(maxConnections * SPARE_CONNECTION_SHARE),
  );

  const pools: Record<PoolName, PoolOptions> = {
    ...POOLS,
    requests: { ...POOLS.requests, capacity: Math.max(1, maxConnections - spareConnections) },
    watchers: { ...POOLS.watchers, capacity: overrides.maxWatchers ?? POOLS.watchers.capacity },
    eventStreams: {
      ...POOLS.eventStreams,
      capacity: overrides.maxEventStreams ?? POOLS.eventStreams.capacity,
    },
  };
  for (const name of Object.keys(pools) as PoolName[]) {
    pools[name] = { ...pools[name], ...overrides.pools?.[name] };
  }

  return { maxConnections, maxPageBytes: overrides.maxPageBytes ?? MIB, pools };
}
