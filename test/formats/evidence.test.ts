/**
 * Today's checkers judge the evidence packs of 1.0 again, with the same results. The signing key's seed is 32 bytes
 * of 1. No run has the name of a shipped scenario, because such a run must match the scenario as it is shipped now.
 */
import { verifyPack } from '../../chaos/pack/verify.ts';
import { fixture } from './fixtures.ts';

const SIGNER = 'fd110d301d2f077de1414b8f99f441b1403fab207b2052fbd2c065e4ee8e7dc2';

it.each([
  ['a simulated run of the lattice', 'run', [['frozen-run', 'pass']]],
  [
    'the gate of a fake target',
    'gate',
    [
      ['shop/holds', 'pass'],
      ['shop/forgets', 'fail'],
    ],
  ],
])('verifies the pack of %s, with its in-toto statement', async (_what, name, verdicts) => {
  const { manifest, runs, attestation } = await verifyPack(fixture(`${name}.evidence.tar.gz`), SIGNER);
  expect(manifest.verdict).toBe('pass');
  expect(runs.map(({ results }) => [results.scenario, results.verdict])).toEqual(verdicts);
  expect(attestation?.signers).toEqual([SIGNER]);
});
