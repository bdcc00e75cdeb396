/**
 * The options of the HTTP lung, for both its client and its server side. Settings that depend on the deployment have no
 * default.
 */
import { ADDRESS_FORGET_MS } from '../../ports.ts';
import type { Proxies } from './client/proxies.ts';

export interface HttpLungSettings {
  /**
   * base URLs of members; probed for ever. A URL that turns out to be this node's own is probed only every
   * `addressForgetMs`
   */
  readonly urls: readonly string[];
  /** proxies on the way to members; default none */
  readonly proxies?: Proxies;
}

export interface HttpLungTuning {
  /**
   * ms for dialling and answering, beyond the time a poll is held. Default 1000: it bounds how late a black hole is
   * noticed. Raising it delays the change to another URL
   */
  readonly answerMs: number;
  /**
   * ms between the first two probes of a URL; the pause doubles with each probe. Default 250: a member that starts is
   * found at once
   */
  readonly probeFirstMs: number;
  /**
   * ms between two probes at most. Default 10,000: the contract's poll interval. Raising it delays the return of a lost
   * member
   */
  readonly probeMaxMs: number;
  /**
   * failures in a row after which a URL is probed again and counts as silent. Default 3: a guess that tolerates a lost
   * packet
   */
  readonly failuresMax: number;
  /**
   * ms after which a discovered URL that does not answer is forgotten, and this node's own URL is tried again. Default
   * 600,000: as the P2P lung's addresses
   */
  readonly addressForgetMs: number;
  /**
   * URLs known at most. Default 1024: a guess, several times a large cluster. Each one costs a probe every `probeMaxMs`
   */
  readonly endpointsMax: number;
  /** when polls become short because a proxy cuts off long ones */
  readonly longPolls: LongPollOptions;
}

export interface LongPollOptions {
  /**
   * held polls cut off in a row before polls become short. Default 3: a guess; connections break for other reasons too
   */
  readonly cutsMax: number;
  /** ms of short polls before a held one is tried again, ±25 %. Default 60,000: a try costs one poll that is cut off */
  readonly againMs: number;
  /** ms between the first two short polls, doubling, ±25 %. Default 100: a guess, a few round trips */
  readonly pauseMs: number;
}

const LONG_POLL_DEFAULTS: LongPollOptions = { cutsMax: 3, againMs: 60_000, pauseMs: 100 };

export const HTTP_LUNG_DEFAULTS: HttpLungTuning = {
  answerMs: 1000,
  probeFirstMs: 250,
  probeMaxMs: 10_000,
  failuresMax: 3,
  addressForgetMs: ADDRESS_FORGET_MS,
  endpointsMax: 1024,
  longPolls: LONG_POLL_DEFAULTS,
};

/**
 * Limit on concurrent probes and other low-priority requests when the node is not overloaded. A guess: 64 silent hosts
 * delay the others by a second.
 */
export const PROBES_AT_ONCE = 64;

/** Largest answer to a GET, in bytes. A state takes a few hundred, which leaves room for future fields. */
export const STATE_BYTES_MAX = 65_536;

/** Longest time that a member may hold a poll, in ms: the contract's longest `wait`. */
export const WAIT_MS_MAX = 30_000;

export interface SyncRouteOptions {
  /** exchanges answered at once. Default 16: a guess. Each may hold 2 × 4 MiB */
  readonly exchangesMax: number;
  /** the same for one member. Default 4: a guess; below `exchangesMax`, so that one member cannot take every place */
  readonly exchangesPerMemberMax: number;
  /**
   * ms for the body to arrive, and again for the answer to be found. Default 10,000: above the driver's exchange
   * time-out
   */
  readonly timeLimitMs: number;
}

export const SYNC_ROUTE_DEFAULTS: SyncRouteOptions = {
  exchangesMax: 16,
  exchangesPerMemberMax: 4,
  timeLimitMs: 10_000,
};
