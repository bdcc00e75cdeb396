import type { NodeId } from '../ids.ts';
import { PeerTable } from './peers.ts';

it('names without a way to them make room for each other, never for a member that a lung reaches', () => {
  const peers = new PeerTable();
  peers.add('member' as NodeId, 0);
  peers.markLinkUp('member' as NodeId, 'http', 0);
  peers.add('behind a firewall' as NodeId, 0);
  for (let n = 0; n < 10_000; n += 1) {
    peers.add(`invented ${n}` as NodeId, n);
    peers.markSeen('behind a firewall' as NodeId, n);
    const { peerToEvict } = peers;
    if (peerToEvict !== null) peers.remove(peerToEvict);
  }
  expect(peers.size).toBe(257);
  expect(peers.has('member' as NodeId) && peers.has('behind a firewall' as NodeId)).toBe(true);
});
