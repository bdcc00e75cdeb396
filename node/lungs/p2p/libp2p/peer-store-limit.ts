/**
 * Limits the size of libp2p's peer store. The store would otherwise grow without limit: libp2p adds an entry for every
 * identity that connects or is dialled, and drops an expired entry only when that entry is read. The node keeps
 * addresses in its own address book, so only the entries of connected peers matter.
 *
 * An entry cannot be deleted as soon as its peer disconnects, because libp2p reads the entry at that moment in order to
 * notify its gossip protocol (gossipsub).
 */
import type { PeerId, Libp2pStack } from './types.ts';

/**
 * Deletes the oldest entries of disconnected peers whenever the peer store has too many entries.
 *
 * @param maxPeers the number of entries to keep. It should be well above the number of connections.
 */
export function limitPeerStore(stack: Libp2pStack, maxPeers: number): void {
  /** The peers in the store, with the least recently updated peer first. */
  const peersById = new Map<string, PeerId>();

  const trackPeer = (updatedPeer: PeerId): void => {
    // Deleting the peer before adding it moves it to the end of the map.
    peersById.delete(updatedPeer.toString());
    peersById.set(updatedPeer.toString(), updatedPeer);

    for (const [id, peer] of peersById) {
      if (peersById.size <= maxPeers) return;

      const isConnected = stack.getConnections(peer).length > 0;
      if (isConnected) continue;

      peersById.delete(id);
      // A failed deletion is ignored, because it only leaves one extra entry in the store.
      stack.peerStore.delete(peer).catch(() => undefined);
    }
  };

  stack.addEventListener('peer:update', ({ detail }) => trackPeer(detail.peer.id));
  stack.addEventListener('peer:disconnect', ({ detail }) => trackPeer(detail));
}
