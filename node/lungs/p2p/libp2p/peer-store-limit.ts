/**
 * Bounds libp2p's peer store. It gets an entry for each identity that connects or is dialled, and drops an expired
 * entry only when somebody reads it. We keep addresses elsewhere, so only the entries of connected peers matter.
 *
 * An entry cannot go as soon as its peer disconnects: libp2p reads it then, to tell gossipsub.
 */
import type { PeerId, Stack } from './types.ts';

/** @param peersMax entries kept; well above the number of connections */
export function forgetPastPeers(stack: Stack, peersMax: number): void {
  /** oldest first */
  const peers = new Map<string, PeerId>();
  const track = (newest: PeerId): void => {
    peers.delete(newest.toString());
    peers.set(newest.toString(), newest);
    for (const [name, peer] of peers) {
      if (peers.size <= peersMax) return;
      if (stack.getConnections(peer).length > 0) continue;
      peers.delete(name);
      // A failure leaves one entry behind.
      stack.peerStore.delete(peer).catch(() => undefined);
    }
  };
  stack.addEventListener('peer:update', ({ detail }) => track(detail.peer.id));
  stack.addEventListener('peer:disconnect', ({ detail }) => track(detail));
}
