/**
 * This folder describes the lattice (our key-value cluster) and the ledger as plain compose projects for the lab.
 * Start with ./lattice/target.yml, which this file tests, and then read ./ledger/sweep.yml.
 */
import path from 'node:path';
import { readTarget } from '../../chaos/compose/compose-target.ts';

it('describes the lattice as a plain compose project with a gate', async () => {
  const { gate } = await readTarget(path.join(import.meta.dirname, 'lattice/target.yml'));

  expect(gate.length).toBeGreaterThan(2);
});
