/**
 * Computes the edges of the cluster graph on the demo's page. Each node has two transports, P2P and HTTP, which are
 * called lungs.
 *
 * A lung connects two nodes if each reports the other as alive on that lung. If both lungs connect them, P2P carries
 * the data.
 */
import { isResponding } from '../cluster-view.ts';
import type { ClusterView, NodeView } from '../cluster-view.ts';

export interface PairLink {
  readonly firstNode: string;
  readonly secondNode: string;
  readonly isP2pConnected: boolean;
  readonly isHttpConnected: boolean;
  /** The lung that carries the data between the two nodes, or null if they are not connected. */
  readonly activeLung: 'p2p' | 'http' | null;
}

/** The state of one node's link to a peer on each lung, such as `alive` or `dead`. */
interface PeerLinkStates {
  readonly p2p: string;
  readonly http: string;
}

/** Returns one link for each pair of responding nodes, in the order of the nodes. */
export function computePairLinks(view: ClusterView): readonly PairLink[] {
  const nodes = view.nodes.filter(isResponding);
  const peerLinksByNode = new Map(nodes.map((node) => [node, indexLinksByPeerId(node)]));

  const findReportedLink = (reporter: NodeView, peer: NodeView): PeerLinkStates | undefined => {
    // `said` is the status that the peer last reported, and contains its id. If there is none, '' matches no link.
    const peerStatus = peer.said;
    return peerLinksByNode.get(reporter)?.get(peerStatus?.peerId ?? '');
  };

  const links: PairLink[] = [];
  for (const [index, first] of nodes.entries()) {
    for (const second of nodes.slice(index + 1)) {
      const forwardLink = findReportedLink(first, second);
      const backwardLink = findReportedLink(second, first);
      const isP2pConnected = forwardLink?.p2p === 'alive' && backwardLink?.p2p === 'alive';
      const isHttpConnected = forwardLink?.http === 'alive' && backwardLink?.http === 'alive';

      links.push({
        firstNode: first.name,
        secondNode: second.name,
        isP2pConnected,
        isHttpConnected,
        activeLung: selectActiveLung(isP2pConnected, isHttpConnected),
      });
    }
  }
  return links;
}

function indexLinksByPeerId(node: NodeView): ReadonlyMap<string, PeerLinkStates> {
  const status = node.said;
  const links = status?.links ?? [];
  return new Map(links.map((link) => [link.peerId, link]));
}

function selectActiveLung(isP2pConnected: boolean, isHttpConnected: boolean): 'p2p' | 'http' | null {
  if (isP2pConnected) return 'p2p';
  if (isHttpConnected) return 'http';
  return null;
}
