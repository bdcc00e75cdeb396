/**
 * All limits on clients, in one table. The sizes are chosen for a container of 512 MB; the floods in
 * node/test/http-floods.test.ts and node/test/bulk-load.test.ts check them. Raising one gains little, because one
 * thread does all the work. docs/reference/client-limits.md is generated from this table.
 */
import type { PoolOptions } from './pool.ts';

const MIB = 1_048_576;

/** A guess: a connection costs some 20 KB; a proxy keeps hundreds, a flood thousands. */
const CONNECTIONS_MAX = 4_224;
/** Connections that ordinary requests cannot keep busy, so that probes and members get in. A guess: 128 of 4,224. */
const SPARE_SHARE = 1 / 33;
const SPARE_MIN = 4;
/** Guesses: one address gets half of the streams, and other clients cannot lock an operator out. */
const STREAM_SHARES = { ownerShare: 1 / 2, reservedShare: 1 / 8 };

const POOLS = {
  // Weights are requests.

  /** Requests under way, except probes and those of members. `limitsOf` derives the capacity from the connections. */
  requests: { capacity: 0, ownerShare: 3 / 4 },
  /** Held requests for the root. Any beyond are answered at once. A guess. */
  longPolls: { capacity: 1_024 },
  /** Clients of `/api/lattice/events`. A guess. */
  eventStreams: { capacity: 64, ...STREAM_SHARES },
  /** Clients of `/api/lattice/watch`. A guess: each may take 80 KiB. */
  watchers: { capacity: 256, ...STREAM_SHARES },
  /** A proof waits for the flush under way. With sixteen large siblings it holds 3 MB meanwhile. */
  proofs: { capacity: 16, queueMax: 4_096, waitMs: 10_000 },

  // Weights are bytes of memory.

  /** Pipelined requests that wait for an earlier answer. One connection may have about 240. */
  pipelined: { capacity: 16 * MIB, ownerShare: 1 / 16 },
  /** Bodies above 4 KiB, by their announced size. Node has already read up to 128 KiB of each waiting one. */
  uploads: { capacity: 32 * MIB, queueMax: 256, waitMs: 10_000, stallMs: 1_000 },
  /** Parsed writes, by an estimate, until they are answered. */
  largeWrites: { capacity: 48 * MIB, queueMax: 4_096, waitMs: 10_000 },
  /** All connections together fit. More pile up only if clients hang up on a stalled disk and try again. */
  smallWrites: { capacity: 64 * MIB },
  /** Pages of listings, until their clients have them. A reader at 1.7 Mbit/s receives 1 MiB in 5 s. */
  pages: { capacity: 16 * MIB, queueMax: 4_096, waitMs: 15_000, stallMs: 5_000, isPaced: true },
  /** Answers that the kernel has not taken, because their clients read slowly or not at all. */
  unsent: { capacity: 32 * MIB },
} satisfies Record<string, PoolOptions>;

/** A row of the table. */
export type PoolName = keyof typeof POOLS;

/** The limits in force. */
export interface Limits {
  readonly connectionsMax: number;
  /** of one page of a listing, as the JSON text of its entries. A single entry may be larger */
  readonly pageBytesMax: number;
  readonly pools: Readonly<Record<PoolName, PoolOptions>>;
}

/** What differs from the table. */
export interface LimitOverrides {
  /** connections that the process can afford; default and at most 4,224 */
  readonly connectionsMax?: number;
  /** Clients of `/api/lattice/watch`; default 256. */
  readonly watchersMax?: number;
  /** Clients of `/api/lattice/events`; default 64. */
  readonly eventStreamsMax?: number;
  /** default 1 MiB */
  readonly pageBytesMax?: number;
  readonly pools?: Readonly<Partial<Record<PoolName, Partial<PoolOptions>>>>;
}

/** The default capacities that settings can change. */
export const STREAM_DEFAULTS = {
  watchersMax: POOLS.watchers.capacity,
  eventStreamsMax: POOLS.eventStreams.capacity,
};

/** Returns how much of a pool one ordinary client may hold, and how much only operators may use. */
export function getPoolShares({ capacity, ownerShare = 1, reservedShare = 0 }: PoolOptions): {
  readonly perOwner: number;
  readonly reserved: number;
} {
  return { perOwner: Math.ceil(ownerShare * capacity), reserved: Math.floor(reservedShare * capacity) };
}

/** The table with the overrides applied. */
export function limitsOf(overrides: LimitOverrides): Limits {
  const connectionsMax = Math.min(overrides.connectionsMax ?? Infinity, CONNECTIONS_MAX);
  const spare = Math.max(SPARE_MIN, Math.floor(connectionsMax * SPARE_SHARE));
  const pools: Record<PoolName, PoolOptions> = {
    ...POOLS,
    requests: { ...POOLS.requests, capacity: Math.max(1, connectionsMax - spare) },
    watchers: { ...POOLS.watchers, capacity: overrides.watchersMax ?? POOLS.watchers.capacity },
    eventStreams: {
      ...POOLS.eventStreams,
      capacity: overrides.eventStreamsMax ?? POOLS.eventStreams.capacity,
    },
  };
  for (const name of Object.keys(pools) as PoolName[])
    pools[name] = { ...pools[name], ...overrides.pools?.[name] };
  return { connectionsMax, pageBytesMax: overrides.pageBytesMax ?? MIB, pools };
}
