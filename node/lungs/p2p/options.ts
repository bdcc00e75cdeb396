/**
 * The options of the P2P lung. `P2P_DEFAULTS` is the tuned set; settings that depend on the deployment have none.
 */
import { ADDRESS_FORGET_MS } from '../../ports.ts';
import type { PrivateNetwork } from './private-network/private-network.ts';

export interface P2pSettings {
  /** multiaddrs to listen on, `/ip4/…/tcp/…` or `/ip6/…/tcp/…`; empty: dial only */
  readonly listen: readonly string[];
  /** gossipsub topic; only peers that subscribe to it become links */
  readonly topic: string;
  /** the cluster's secret, at least 32 bytes; peers with another one cannot finish a handshake */
  readonly clusterKey: Uint8Array;
  /** second secret that peers may use to dial in, while the secret is being changed */
  readonly acceptedKey?: Uint8Array | null;
  /** pass one if the keys may change at run time; default: a network with these two fixed keys */
  readonly network?: PrivateNetwork;
  /** multiaddrs with or without `/p2p/…`; dialled for ever */
  readonly bootstrap: readonly string[];
}

export interface P2pTuning {
  /**
   * ms for `start`, including the import of libp2p. Default 10,000: an unbundled start takes 0.7–1.3 s on an idle
   * machine, and longer on a starved one
   */
  readonly startTimeoutMs: number;
  /**
   * ms between the first two dials of an address; each failure multiplies the pause by 1.5. Default 250: measured, a
   * heal is noticed in 0.05–0.3 s
   */
  readonly redialMinMs: number;
  /**
   * longest pause between two dials of an address, ms. Default 1000, about the interval between two SYNs. It bounds how
   * long a heal after a long cut goes unnoticed. Only checks of a connected member's claim are rarer (address-book.ts)
   */
  readonly redialMaxMs: number;
  /**
   * ms within which the other process must answer a dial (two round trips). A place that was never reached gets each
   * value in turn; any other gets the smallest that was enough. Default 500, 1000, 500, 2000. A distant or slow peer
   * needs the longer ones. The short ones speed up a heal, because a dial that begins during a cut is lost
   */
  readonly dialTimeoutsMs: readonly [number, ...number[]];
  /**
   * ms for the cryptographic handshake after the other process has answered, and for inbound handshakes. Default 3000:
   * a starved machine is slow, not dead
   */
  readonly handshakeTimeoutMs: number;
  /**
   * dials at a time. Default 16: a guess, well above five nodes with two addresses each, so that silent members do not
   * delay others
   */
  readonly dialsMax: number;
  /**
   * ms after which a discovered address that never led to a member is forgotten, unless it is added again. Default
   * 600,000: a guess; containers get new addresses
   */
  readonly addressForgetMs: number;
  /** addresses known at most, bootstrap included. Default 512 */
  readonly addressesMax: number;
  /**
   * addresses kept on the word of one member; a further one replaces its oldest. Default 32: two full answers. In a
   * full address book, the member with the most addresses loses one
   */
  readonly addressesPerSourceMax: number;
  /** addresses accepted from what one peer announces about itself. Default 4 */
  readonly addressesPerPeerMax: number;
  /**
   * ms between gossipsub's heartbeats. Default 1000: with 200 an idle node cost a seventh more. A graft that
   * missed the subscription waits this long, and so does a link that lost its gossip stream. Meanwhile, new records are
   * still flooded to every linked member
   */
  readonly gossipHeartbeatMs: number;
  /**
   * ms in which gossip must work in both directions on a new connection before the connection is given up. Each failure
   * doubles it. Default 750: identify and a stream took 100–450 ms on a starved machine. With 3000 from the start, a
   * link came 3 s late in one of three restarts
   */
  readonly gossipTimeoutMinMs: number;
  /** upper limit of that time, ms. Default 3000: several handshakes */
  readonly gossipTimeoutMaxMs: number;
  /**
   * ms to open a stream. Default 3000: a overloaded machine took more than 1000. gossipsub opens its streams one after
   * another, so a silent peer delays the next one for this long
   */
  readonly streamTimeoutMs: number;
  /**
   * ms: when a connected peer dials again, its old connection counts as alive if something was heard on it this
   * recently, or during the new handshake. Default 1000: a few heartbeats
   */
  readonly aliveMs: number;
  /**
   * bytes that may wait for a slow gossip stream before further messages are dropped. Default 4 MiB. Raising it sends
   * more records twice, because sessions overtake the stream
   */
  readonly gossipBufferBytesMax: number;
  /** exchanges of one peer answered at a time; more are reset. Default 8 */
  readonly exchangesPerPeerMax: number;
  /** ms in which one incoming exchange must be read, answered and written. Default 10,000 */
  readonly exchangeLimitMs: number;
  /** connections at most. Default 256 */
  readonly connectionsMax: number;
  /** ms that `stop` allows connections to close gracefully before it aborts them. Default 300 */
  readonly closeTimeoutMs: number;
}

export type P2pOptions = P2pSettings & P2pTuning;

export const P2P_DEFAULTS: P2pTuning = {
  startTimeoutMs: 10_000,
  redialMinMs: 250,
  redialMaxMs: 1000,
  dialTimeoutsMs: [500, 1000, 500, 2000],
  handshakeTimeoutMs: 3000,
  dialsMax: 16,
  addressForgetMs: ADDRESS_FORGET_MS,
  addressesMax: 512,
  addressesPerSourceMax: 32,
  addressesPerPeerMax: 4,
  gossipHeartbeatMs: 1000,
  gossipTimeoutMinMs: 750,
  gossipTimeoutMaxMs: 3000,
  streamTimeoutMs: 3000,
  aliveMs: 1000,
  gossipBufferBytesMax: 4 * 1_048_576,
  exchangesPerPeerMax: 8,
  exchangeLimitMs: 10_000,
  connectionsMax: 256,
  closeTimeoutMs: 300,
};

/**
 * Gossip and exchanges are evidence too, and one event per peer in this many ms is enough. Heartbeats are always
 * reported.
 */
export const HEARD_EVERY_MS = 50;

/** Strangers from one host are reported once in this many ms. */
export const HANDSHAKE_FAILURE_EVERY_MS = 10_000;

/**
 * ms after which the next inbound handshake may begin although the previous one is not finished: two round trips and
 * the cryptography.
 */
export const HANDSHAKE_TURN_MS = 500;
