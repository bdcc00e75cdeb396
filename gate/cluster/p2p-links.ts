/**
 * Decides from a node's status whether the node has all the P2P links that it should have. The tests use this to wait
 * until a cluster is fully connected.
 */
import type { StatusResponse } from '../../node/http/schemas.ts';

/**
 * Returns whether the node is fully linked.
 *
 * In a small cluster, the node must have a P2P link to every other running node. In a large cluster, a node links only
 * with a subset of the members, its active view, and assumes that the other members are up. The node must then have a
 * P2P link to every responsive member of that view, and must count the right number of members as present.
 *
 * @param runningNodeCount The number of running nodes, including this node.
 */
export function hasAllP2pLinks(status: StatusResponse, runningNodeCount: number): boolean {
  const { peers, members: membership } = status;
  const activeView = membership?.active_view;
  const isSmallCluster = membership === undefined || activeView === undefined;
  if (isSmallCluster) {
    const linkedPeers = peers.filter(({ p2p }) => p2p.state === 'alive');
    return linkedPeers.length === runningNodeCount - 1;
  }

  const neighbours = peers.filter((peer) => activeView.includes(peer.peer_id));
  const responsiveNeighbours = neighbours.filter(
    ({ p2p, http }) => p2p.state === 'alive' || http.state === 'alive',
  );
  const areNeighboursLinked =
    responsiveNeighbours.length > 0 && responsiveNeighbours.every(({ p2p }) => p2p.state === 'alive');

  // `counted` is the number of members that count towards write quorums, including this node.
  const presentMemberCount = membership.counted - membership.absent_count;
  return areNeighboursLinked && presentMemberCount === runningNodeCount;
}
