/**
 * Assembles libp2p. Only this file imports its packages, and it does so when called, so that a process serves HTTP
 * before it has read libp2p's hundred files.
 *
 * Some parts of libp2p are switched off: its connection monitor (our beats notice failures sooner), its reconnecting
 * (our dialer is faster), its limit of five inbound connections per second and host (five nodes may share one address),
 * and idle timeouts and yamux's keep-alive (beats decide who is alive).
 */
import { hash } from 'node:crypto';
import { MESSAGE_BYTES_MAX } from '../../../ports.ts';
import type { Clock, Identity } from '../../../ports.ts';
import { identityFromSeed } from '../../../protocol/state/signature.ts';
import type { HandshakeLimiter } from '../links/handshake-limiter.ts';
import { P2pStartError } from '../../../errors.ts';
import { isUnsupportedListenAddress, reasonOf } from './errors.ts';
import { clearCachesWhenClockGoesBack, skipSlowPeers } from '../internals/gossipsub.ts';
import { greeting } from '../private-network/greeting.ts';
import { INBOUND_STREAMS_MAX, WINDOW_BYTES, withLimits } from '../internals/muxer-limits.ts';
import { requireEarlyMuxer } from '../internals/negotiation.ts';
import { readLengthsWithoutThrowing } from '../internals/packet-cost.ts';
import type { P2pOptions } from '../options.ts';
import { noiseCrypto } from './noise-crypto.ts';
import { forgetPastPeers } from './peer-store-limit.ts';
import type { protect as Protect } from '../private-network/pnet.ts';
import { PrivateNetwork } from '../private-network/private-network.ts';
import { messageOf } from '../streams/recipients.ts';
import type { Gater, MakeEncrypter, MakeProtector, Stack } from './types.ts';

/** Room for the protobuf around one message. Our RPCs never carry two. */
const RPC_BYTES_MAX = MESSAGE_BYTES_MAX + 65_536;

/**
 * Receivers of a message this large tell their neighbours not to forward it to them. A guess: telling them costs more
 * than it saves for smaller messages, because few are forwarded at all.
 */
const IDONTWANT_BYTES_MIN = 131_072;

/** SHA-256 */
const MESSAGE_ID_BYTES = 32;

/** Longest time for which peers may be pruned from the mesh: one second, the minimum of gossipsub's wire format. */
const PRUNE_BACKOFF_MS = 1000;

/** Factor by which a overloaded node may exceed its usual times. */
const OVERLOADED_TIMES = 5;

/** Twice our own longest timeout (overload.ts), for the answer and for the handshake, and a margin. */
const DIAL_LIMIT_MS = 40_000;

/** Connections that the system keeps until they are accepted. With Node's 511, further ones retry after a second. */
const BACKLOG = 4_096;

/** Progress event of a dial: the other machine has accepted the connection, and its process may answer. */
export const ACCEPTED = 'aethel:accepted';
/** Progress event of a dial: the greeting was wrong or did not come. Its detail is the error of `greeting`. */
export const UNGREETED = 'aethel:ungreeted';

export interface StackModules {
  readonly identity: Identity;
  readonly gater: Gater;
  readonly handshakes: HandshakeLimiter;
  readonly onRefusedMessage: (peer: string, reason: string) => void;
  readonly clock: Clock;
}

/** @returns libp2p, assembled but not started */
export async function assembleStack(modules: StackModules, options: P2pOptions): Promise<Stack> {
  const [
    { createLibp2p },
    { gossipsub, StrictNoSign, TopicValidatorResult },
    { noise },
    { yamux },
    { tcp },
    { identify },
    { privateKeyFromRaw },
    { peerIdFromPrivateKey },
    { multiaddr },
    { protect },
  ] = await Promise.all([
    import('libp2p'),
    import('@chainsafe/libp2p-gossipsub'),
    import('@chainsafe/libp2p-noise'),
    import('@chainsafe/libp2p-yamux'),
    import('@libp2p/tcp'),
    import('@libp2p/identify'),
    import('@libp2p/crypto/keys'),
    import('@libp2p/peer-id'),
    import('@multiformats/multiaddr'),
    import('../private-network/pnet.ts'),
  ]);
  for (const address of options.listen) {
    try {
      multiaddr(address);
    } catch (error) {
      throw new P2pStartError('p2p_listen_failed', `${address}: ${reasonOf(error)}`, error);
    }
  }
  const { seed } = modules.identity;
  // libp2p would take 40 ms to derive the public key from the seed, with big integers. Ours takes microseconds.
  const privateKey = privateKeyFromRaw(Buffer.concat([seed, identityFromSeed(seed).publicKey]));
  const peerId = peerIdFromPrivateKey(privateKey).toString();
  if (peerId !== modules.identity.id) {
    throw new P2pStartError('p2p_bad_key', `the identity's seed makes ${peerId}, not ${modules.identity.id}`);
  }
  // mutation point: noise-cipher
  const encrypter = noise({ crypto: noiseCrypto });
  const stack = (await createLibp2p({
    start: false,
    privateKey,
    addresses: { listen: [...options.listen] },
    transports: [
      tcp({ inboundSocketInactivityTimeout: 0, outboundSocketInactivityTimeout: 0, backlog: BACKLOG }),
    ],
    connectionProtector: watchedProtector(protectorOf(protect, modules, options), modules.handshakes),
    connectionEncrypters: [withHandshakeHooks(encrypter)],
    streamMuxers: [
      withLimits(
        yamux({
          enableKeepAlive: false,
          maxInboundStreams: INBOUND_STREAMS_MAX,
          streamOptions: { maxStreamWindowSize: WINDOW_BYTES },
        }),
        modules.clock,
      ),
    ],
    connectionGater: modules.gater,
    connectionMonitor: { enabled: false },
    connectionManager: {
      maxConnections: options.connectionsMax,
      // The handshake limiter limits pending connections and chooses which to close.
      maxIncomingPendingConnections: Number.MAX_SAFE_INTEGER,
      inboundConnectionThreshold: options.connectionsMax,
      // libp2p's own limits cannot follow local health, and include the wait for a turn. So they are longer than ours,
      // which apply first.
      addressDialTimeout: DIAL_LIMIT_MS,
      inboundUpgradeTimeout: OVERLOADED_TIMES * options.handshakeTimeoutMs,
      outboundStreamProtocolNegotiationTimeout: OVERLOADED_TIMES * options.streamTimeoutMs,
      inboundStreamProtocolNegotiationTimeout: OVERLOADED_TIMES * options.streamTimeoutMs,
      reconnectRetries: 0,
    },
    services: {
      identify: identify({ timeout: OVERLOADED_TIMES * options.handshakeTimeoutMs }),
      gossip: gossipsub({
        globalSignaturePolicy: StrictNoSign,
        allowedTopics: [options.topic],
        msgIdFn: (message) => hash('sha256', messageOf(message.data) ?? message.data, 'buffer'),
        // gossipsub limits the number of ids in a control message, but not their length.
        msgIdToStrFn: (id) => Buffer.from(id.subarray(0, MESSAGE_ID_BYTES)).toString('base64'),
        // The author sends to every linked member; gossip.ts decides whether receivers forward.
        floodPublish: true,
        asyncValidation: true,
        // encodes a message once for all recipients
        batchPublish: true,
        idontwantMinDataSize: IDONTWANT_BYTES_MIN,
        allowPublishToZeroTopicPeers: true,
        ignoreDuplicatePublishError: true,
        fallbackToFloodsub: false,
        heartbeatInterval: options.gossipHeartbeatMs,
        pruneBackoff: PRUNE_BACKOFF_MS,
        unsubcribeBackoff: PRUNE_BACKOFF_MS,
        graftFloodThreshold: 0,
        // Without IHAVE there is no IWANT, whose answer would put several messages into one RPC. An RPC above the limit
        // ends gossip with that peer. Anti-entropy repairs what eager pushes miss.
        Dlazy: 0,
        gossipFactor: 0,
        // in heartbeats. Without IWANT, no messages need to be kept
        mcacheLength: 1,
        mcacheGossip: 1,
        // Members hold the cluster's key, so scores would only mute members that share an address or were just cut off.
        scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0 },
        tagMeshPeers: false,
        maxInboundDataLength: RPC_BYTES_MAX,
        // Only control messages get this far (`skipSlowPeers`).
        maxOutboundBufferSize: options.gossipBufferBytesMax + 2 * RPC_BYTES_MAX,
        decodeRpcLimits: {
          maxSubscriptions: 16,
          maxMessages: 16,
          maxIhaveMessageIDs: 512,
          maxIwantMessageIDs: 512,
          maxIdontwantMessageIDs: 512,
          maxControlMessages: 512,
          maxPeerInfos: 16,
        },
      }),
    },
  })) as Stack;
  // negotiation.ts needs a single proposal.
  stack.services.gossip.protocols = ['/meshsub/1.2.0'];
  stack.services.gossip.topicValidators.set(options.topic, (peer, message) => {
    const bytes = messageOf(message.data)?.length ?? Infinity;
    if (bytes <= MESSAGE_BYTES_MAX) return TopicValidatorResult.Accept;
    modules.onRefusedMessage(peer.toString(), `gossip of ${message.data.length} bytes`);
    return TopicValidatorResult.Reject;
  });
  skipSlowPeers(stack.services.gossip, options.gossipBufferBytesMax);
  forgetPastPeers(stack, 2 * options.connectionsMax);
  clearCachesWhenClockGoesBack(stack.services.gossip);
  return Object.assign(stack, { multiaddr });
}

type Protector = ReturnType<MakeProtector>;
type ProtectOptions = Parameters<Protector['protect']>[1] & {
  readonly onProgress?: (event: CustomEvent) => void;
};

/**
 * libp2p does not report when TCP is connected, and starts all inbound handshakes at once. The private network's
 * protector is the first to see a connection, so it handles both. It also checks the greeting.
 */
function watchedProtector(make: MakeProtector, handshakes: HandshakeLimiter): MakeProtector {
  return (components) => {
    const protector = make(components);
    return {
      // the options contain the dialler's progress callback, although their type does not say so
      protect: async (connection, options: ProtectOptions) => {
        options?.onProgress?.(new CustomEvent(ACCEPTED));
        const own = await protector.protect(connection, options);
        const greeted = greeting(own, options?.signal);
        if (connection.direction === 'inbound') {
          await greeted;
          await handshakes.enter(connection);
        } else {
          // The dialling side speaks first. If the answer is wrong, the aborted connection ends the dial.
          greeted.catch((detail: unknown) => options?.onProgress?.(new CustomEvent(UNGREETED, { detail })));
        }
        return own;
      },
    };
  };
}

function protectorOf(
  protect: typeof Protect,
  { clock }: StackModules,
  { clusterKey, acceptedKey = null, network }: P2pOptions,
): MakeProtector {
  try {
    const unchanging = { own: clusterKey, accepted: acceptedKey };
    return (network ?? new PrivateNetwork(unchanging, clock, Math.random)).protector(protect);
  } catch (error) {
    throw new P2pStartError('p2p_bad_key', reasonOf(error), error);
  }
}

/** Starts libp2p, and stops it again when that fails. */
export async function startStack(stack: Stack): Promise<void> {
  try {
    await stack.start();
  } catch (error) {
    const code = isUnsupportedListenAddress(error) ? 'p2p_listen_failed' : 'p2p_start_failed';
    throw new P2pStartError(code, causeOf(error), error);
  }
}

/** libp2p's message lists each address with a stack. Only the lines that name the cause are kept. */
function causeOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  const lines = text.split('\n').filter((line) => /E[A-Z]{4,}|Error:/.test(line));
  return (lines.length > 0 ? lines : [text])
    .map((line) => line.trim())
    .join('; ')
    .slice(0, 400);
}

function withHandshakeHooks(make: MakeEncrypter): MakeEncrypter {
  return (components) => {
    const encrypter = make(components);
    for (const method of ['secureInbound', 'secureOutbound'] as const) {
      const secure = encrypter[method].bind(encrypter);
      encrypter[method] = async (connection, options) => {
        const secured = await secure(connection, options);
        requireEarlyMuxer(secured);
        readLengthsWithoutThrowing(secured.connection);
        return secured;
      };
    }
    return encrypter;
  };
}
