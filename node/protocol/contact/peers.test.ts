import type { NodeId } from '../ids.ts';
import { Peers } from './peers.ts';

it('names without a way to them make room for each other, never for a member that a lung reaches', () => {
  const peers = new Peers();
  peers.meet('member' as NodeId, 0);
  peers.up('member' as NodeId, 'http', 0);
  peers.meet('behind a firewall' as NodeId, 0);
  for (let n = 0; n < 10_000; n += 1) {
    peers.meet(`invented ${n}` as NodeId, n);
    peers.heard('behind a firewall' as NodeId, n);
    const { surplus } = peers;
    if (surplus !== null) peers.forget(surplus);
  }
  expect(peers.size).toBe(257);
  expect(peers.has('member' as NodeId) && peers.has('behind a firewall' as NodeId)).toBe(true);
});
