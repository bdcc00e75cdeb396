/** Sigstore's cosign verifies our envelopes, with a key and without a network. `.ci/run --full` installs it. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { attest, envelopeFileOf } from './attestation.ts';
import { loadKey } from './key.ts';
import { verifyPack } from './verify.ts';
import { newDirectory } from '../../test/support/directory.ts';
import { simulatedPack } from '../../test/support/lab/simulated-pack.ts';

const hasCosign = spawnSync('cosign', ['version']).status === 0;
if (!hasCosign) process.stderr.write('no cosign here: no foreign verifier checks the in-toto statement\n');

(hasCosign ? describe : describe.skip)('cosign', () => {
  let original = '';
  let pack = '';

  beforeAll(() => {
    original = simulatedPack();
  }, 120_000);

  beforeEach(async () => {
    pack = path.join(newDirectory(), 'pack.tar.gz');
    copyFileSync(original, pack);
    for (const name of ['packer', 'tester']) {
      const verified = await verifyPack(pack, null);
      attest(pack, verified, verified.attestation, keyOf(name));
    }
  });

  it('verifies a countersigned pack with the key of either signer, and with no other', () => {
    expect(['packer', 'tester', 'stranger'].map((name) => cosign(name).status)).toEqual([0, 0, 1]);
  }, 120_000);

  it('refuses a changed archive', () => {
    appendFileSync(pack, 'x');
    expect(cosign('packer')).toMatchObject({ status: 1, stderr: expect.stringContaining('subject digest') });
  }, 120_000);

  it('refuses a changed result', () => {
    const envelope = JSON.parse(readFileSync(envelopeFileOf(pack), 'utf8')) as { payload: string };
    const payload = btoa(atob(envelope.payload).replace('"PASSED"', '"FAILED"'));
    writeFileSync(envelopeFileOf(pack), JSON.stringify({ ...envelope, payload }));
    expect(cosign('packer')).toMatchObject({ status: 1, stderr: expect.stringContaining('signature') });
  }, 120_000);

  function keyOf(name: string) {
    return loadKey(`${pack}.${name}.key`);
  }

  /** The command of docs/how-to/evidence.md. */
  function cosign(signer: string) {
    writeFileSync(`${pack}.pem`, keyOf(signer).publicKey.export({ type: 'spki', format: 'pem' }));
    const options = ['--key', `${pack}.pem`, '--signature', envelopeFileOf(pack), '--insecure-ignore-tlog'];
    const type = ['--type', 'https://in-toto.io/attestation/test-result/v0.1'];
    return spawnSync('cosign', ['verify-blob-attestation', ...options, ...type, pack], { encoding: 'utf8' });
  }
});
