/**
 * Drops gossip for a peer that has not taken the earlier messages yet. Anti-entropy brings it those records.
 *
 * A stream carries one window of 256 KiB in a round trip, and clients can write more. gossipsub would queue all of it
 * and then close the stream, so a bulk load would cause a failover (ADR 82).
 *
 * @see @libp2p/gossipsub, `stream.ts`; its callers count a message as not sent if `pushPrefixed` throws
 */

/** gossipsub's `OutboundStream`, with a private member. */
export interface OutboundStream {
  readonly rawStream: { readonly writeBufferLength: number };
  pushPrefixed(data: { readonly byteLength: number }): void;
}

/** Frames up to this size always pass: gossipsub does not repeat a GRAFT or a PRUNE. No record fits in one. */
const CONTROL_BYTES_MAX = 160;

/** @param streams gossipsub's streams by peer, still empty */
export function skipSlowPeers(streams: Map<string, OutboundStream>, backlogBytesMax: number): void {
  const set = streams.set.bind(streams);
  streams.set = (peer, stream) => {
    const push = stream.pushPrefixed.bind(stream);
    stream.pushPrefixed = (data) => {
      if (data.byteLength > CONTROL_BYTES_MAX && stream.rawStream.writeBufferLength > backlogBytesMax)
        throw new Error('the peer reads too slowly');
      push(data);
    };
    return set(peer, stream);
  };
}
