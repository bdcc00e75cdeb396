/**
 * Names the libp2p types that the P2P transport uses. The types are derived from our direct dependencies, so that no
 * file has to import a transitive dependency. This file contains only types, so importing it does not load libp2p.
 */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';
import type { Identify } from '@libp2p/identify';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Libp2p, Libp2pOptions } from 'libp2p';

/** A libp2p instance with the services that stack.ts configures. */
export type Libp2pStack = Libp2p<{ identify: Identify; gossip: GossipSub }> & {
  /** Parses a libp2p address (a multiaddr). The parser is attached here because it is loaded together with libp2p. */
  readonly parseMultiaddr: (text: string) => Multiaddr;
};

export type Connection = Awaited<ReturnType<Libp2pStack['dial']>>;
export type Stream = Awaited<ReturnType<Connection['newStream']>>;
export type PeerId = Libp2pStack['peerId'];

/** The function that libp2p calls to create its `ConnectionProtector`. */
export type ProtectorProvider = NonNullable<Libp2pOptions['connectionProtector']>;

/** The function that libp2p calls to create the component that encrypts connections with the Noise protocol. */
export type EncrypterProvider = NonNullable<Libp2pOptions['connectionEncrypters']>[number];

/** The function that libp2p calls to create its `MuxerFactory`. */
export type MuxerFactoryProvider = NonNullable<Libp2pOptions['streamMuxers']>[number];

/** Creates a `Muxer` for each connection. */
type MuxerFactory = ReturnType<MuxerFactoryProvider>;

/** A stream multiplexer, which carries all streams of one connection. */
export type Muxer = ReturnType<MuxerFactory['createStreamMuxer']>;

/** A connection that Noise has encrypted, but that is not multiplexed yet. */
export type SecuredConnection = Parameters<MuxerFactory['createStreamMuxer']>[0];

/** The hooks that libp2p calls to decide whether a connection is allowed. */
export type ConnectionGater = NonNullable<Libp2pOptions['connectionGater']>;

/** Encrypts a socket with the key that all members of the cluster share. libp2p calls this a private network. */
export type ConnectionProtector = ReturnType<ProtectorProvider>;

/** A socket before encryption and multiplexing. */
export type RawConnection = Parameters<NonNullable<ConnectionGater['denyInboundConnection']>>[0];
