/** Whether a node has all P2P links that it should have, by its status. */
import type { StatusResponse } from '../../node/http/schemas.ts';

/**
 * In a small lattice a node links with all others. In a large one it links with the living members of its active view,
 * and assumes that all others are up.
 *
 * @param running nodes that run, this one included
 */
export function isLinkedWithAll({ peers, members }: StatusResponse, running: number): boolean {
  const view = members?.active_view;
  if (members === undefined || view === undefined)
    return peers.filter(({ p2p }) => p2p.state === 'alive').length === running - 1;
  const living = peers.filter(
    ({ peer_id: id, p2p, http }) => view.includes(id) && (p2p.state === 'alive' || http.state === 'alive'),
  );
  const areLinked = living.length > 0 && living.every(({ p2p }) => p2p.state === 'alive');
  return areLinked && members.counted - members.absent_count === running;
}
