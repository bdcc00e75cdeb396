/**
 * The few libp2p types that this folder uses, derived from its direct dependencies, so that no other file names a
 * transitive package. It contains only types, so importing it loads nothing of libp2p.
 */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';
import type { Identify } from '@libp2p/identify';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Libp2p, Libp2pOptions } from 'libp2p';

/** libp2p with the services that stack.ts gives it. */
export type Stack = Libp2p<{ identify: Identify; gossip: GossipSub }> & {
  /** parses an address; it is loaded together with libp2p */
  readonly multiaddr: (text: string) => Multiaddr;
};
export type Connection = Awaited<ReturnType<Stack['dial']>>;
export type Stream = Awaited<ReturnType<Connection['newStream']>>;
export type PeerId = Stack['peerId'];
export type MakeProtector = NonNullable<Libp2pOptions['connectionProtector']>;
/** factory for the encrypter of a connection between two nodes */
export type MakeEncrypter = NonNullable<Libp2pOptions['connectionEncrypters']>[number];
export type MakeMuxers = NonNullable<Libp2pOptions['streamMuxers']>[number];
/** carries the streams of one connection */
export type Muxer = ReturnType<ReturnType<MakeMuxers>['createStreamMuxer']>;
/** a connection after Noise and before multiplexing */
export type SecuredConnection = Parameters<ReturnType<MakeMuxers>['createStreamMuxer']>[0];
export type Gater = NonNullable<Libp2pOptions['connectionGater']>;
/** encrypts a socket with the private network's key */
export type ConnectionProtector = ReturnType<MakeProtector>;
/** a socket before encryption and multiplexing */
export type RawConnection = Parameters<NonNullable<Gater['denyInboundConnection']>>[0];
