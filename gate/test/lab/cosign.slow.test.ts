/** cosign verifies the manifest of a pack, with a key and without a network. `.ci/run --full` installs it. */
import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { loadOrCreateSigningKey } from '../../../chaos/pack/key.ts';
import { newDirectory } from '../../../chaos/test/support/directory.ts';
import { simulatedPack } from '../support/simulated-pack.ts';
import { checkProgram, needs } from '../../../chaos/test/support/requirements.ts';

needs(checkProgram('cosign', ['version'])).it(
  'cosign verifies the manifest, but not with another key or after a change',
  () => {
    const cwd = newDirectory();
    execFileSync('tar', ['xzf', simulatedPack()], { cwd });
    const stranger = loadOrCreateSigningKey(path.join(cwd, 'stranger.key')).publicKey;
    writeFileSync(path.join(cwd, 'stranger.pem'), stranger.export({ type: 'spki', format: 'pem' }));
    // The command of docs/how-to/evidence.md.
    const cosign = (key: string) => {
      const words = `verify-blob --key ${key} --signature manifest.sig --insecure-ignore-tlog manifest.json`;
      return spawnSync('cosign', words.split(' '), { cwd, encoding: 'utf8' });
    };
    const refused = { status: 1, stderr: expect.stringContaining('signature') };
    expect(cosign('signer.pem')).toMatchObject({ status: 0 });
    expect(cosign('stranger.pem')).toMatchObject(refused);
    appendFileSync(path.join(cwd, 'manifest.json'), ' ');
    expect(cosign('signer.pem')).toMatchObject(refused);
  },
  120_000,
);
