/**
 * Wraps the private parts of gossipsub (libp2p's publish/subscribe protocol) that the node's P2P transport needs. The
 * library's exported type omits these parts, so this is the only file that touches them. gossipsub.test.ts runs these
 * functions against the real library.
 *
 * In gossipsub, the "mesh" of a topic is the set of peers to which a node forwards the messages of that topic.
 *
 * This folder holds the code that depends on undocumented parts of libp2p. Read this file first, then muxer-limits.ts
 * and negotiation.ts for the safeguards against hostile peers, and packet-cost.ts for two optimisations.
 *
 * @see @libp2p/gossipsub, `gossipsub.ts`, `stream.ts`, `utils/time-cache.ts` and `score/message-deliveries.ts`
 */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';

/** Members of gossipsub's class that its exported type leaves out. */
interface GossipsubInternals {
  getMeshPeers(topic: string): readonly string[];
  /** Marks a message as valid. gossipsub forwards the message to the mesh before this call returns. */
  reportMessageValidationResult(id: string, from: string, result: 'accept'): void;
  /** The ids of the peers in the mesh, keyed by topic. */
  readonly mesh: Map<string, Set<string>>;
  /** The streams on which gossipsub sends, keyed by peer id. */
  readonly streamsOutbound: Map<string, OutboundStream>;
  readonly seenCache: { clear(): void };
  readonly publishedMessageIds: { clear(): void };
  readonly score: { readonly deliveryRecords: { clear(): void } };
}

interface OutboundStream {
  readonly rawStream: { readonly writeBufferLength: number };
  /** Sends a length-prefixed message. If this method throws, gossipsub counts the message as not sent. */
  pushPrefixed(data: { readonly byteLength: number }): void;
}

/** A message that gossipsub has received and not forwarded yet. */
export interface ReceivedGossipMessage {
  readonly topic: string;
  readonly id: string;
  /** The id of the peer that sent the message to this node. */
  readonly from: string;
}

/**
 * Messages up to this size are sent even to a slow peer. They may be the control messages GRAFT and PRUNE, which change
 * the mesh and which gossipsub does not repeat. A message with a data record is always larger.
 */
const MAX_CONTROL_MESSAGE_BYTES = 160;

/** Returns the ids of the peers to which gossipsub forwards the messages of a topic. */
export function getMeshPeers(gossip: GossipSub, topic: string): readonly string[] {
  return getInternals(gossip).getMeshPeers(topic);
}

/**
 * Forwards a message to the mesh by reporting it as valid. gossipsub documents this call for its option
 * `asyncValidation`.
 */
export function forwardToMesh(gossip: GossipSub, { id, from }: ReceivedGossipMessage): void {
  getInternals(gossip).reportMessageValidationResult(id, from, 'accept');
}

/**
 * Forwards a message to exactly the given peers. gossipsub can forward only to its mesh, so these peers replace the
 * mesh for the duration of the call. ADR 67 explains why large clusters need this.
 */
export function forwardToPeers(
  gossip: GossipSub,
  message: ReceivedGossipMessage,
  peers: readonly string[],
): void {
  const { mesh: meshByTopic } = getInternals(gossip);
  const originalMesh = meshByTopic.get(message.topic);
  if (peers.length === 0 || originalMesh === undefined) return;

  meshByTopic.set(message.topic, new Set(peers));
  try {
    forwardToMesh(gossip, message);
  } finally {
    meshByTopic.set(message.topic, originalMesh);
  }
}

/**
 * Makes gossipsub drop messages for a peer that has not yet read the earlier messages. The peer gets the dropped
 * records later through anti-entropy, which compares the states of two nodes and repairs the difference. Call this
 * function before libp2p starts.
 *
 * A stream carries at most 256 KiB per round trip, and clients can write faster than that. gossipsub would queue all of
 * the excess and then close the stream. Loading a lot of data would thus cause a failover to the HTTP transport.
 */
export function dropGossipForSlowPeers(gossip: GossipSub, maxBacklogBytes: number): void {
  const streams = getInternals(gossip).streamsOutbound;
  const registerStream = streams.set.bind(streams);

  // gossipsub adds every new stream to this map, so overriding `set` lets us wrap each stream.
  streams.set = (peer, stream) => {
    const push = stream.pushPrefixed.bind(stream);
    stream.pushPrefixed = (data) => {
      const isLargerThanControlMessage = data.byteLength > MAX_CONTROL_MESSAGE_BYTES;
      if (isLargerThanControlMessage && stream.rawStream.writeBufferLength > maxBacklogBytes) {
        throw new Error('the peer reads too slowly');
      }
      push(data);
    };
    return registerStream(peer, stream);
  };
}

/**
 * Empties gossipsub's caches of message ids whenever the system clock is set back.
 *
 * gossipsub expires the ids by the wall clock, in the order of their arrival, and stops at the first id that is still
 * valid. After the clock is set back, the existing ids stay valid until the clock has caught up. Meanwhile they would
 * block the expiry of all later ids. Emptying the caches may let a message arrive twice, which is harmless.
 */
export function clearCachesWhenClockGoesBack(gossip: GossipSub): void {
  const { seenCache, publishedMessageIds, score } = getInternals(gossip);

  // gossipsub reads the system clock directly, so this check must use `Date.now` instead of the node's `Clock`.
  let previousHeartbeatMs = Date.now();
  gossip.addEventListener('gossipsub:heartbeat', () => {
    const nowMs = Date.now();
    if (nowMs < previousHeartbeatMs) {
      for (const cache of [seenCache, publishedMessageIds, score.deliveryRecords]) cache.clear();
    }
    previousHeartbeatMs = nowMs;
  });
}

function getInternals(gossip: GossipSub): GossipsubInternals {
  return gossip as unknown as GossipsubInternals;
}
