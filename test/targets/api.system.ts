/** Part of `npm run test:system -- targets`: the API on the lattice, as a user writes it. */
import { Lab, lattice } from 'aethel-chaos';
import 'aethel-chaos/jest';

it('falls back to HTTP and converges', async () => {
  await using lab = await Lab.compose('docker-compose.yml').scale('node', 5).use(lattice).start();
  const [a] = lab.nodes;
  const cut = await lab.partition(a, { port: 'p2p' });
  await expect(a).toReachMode('HTTP');
  await cut.heal();
  await expect(a).toReachMode('P2P');
  await expect(lab).toLoseNoWrites();
  await expect(lab).toConverge();
});
