/** The vectors suffice for another implementation: a small one in Python agrees with them. */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { checkCommand, needs } from '../../../chaos/test/support/requirements.ts';

const VERIFIER = fileURLToPath(new URL('verify.py', import.meta.url));
const PYTHON = checkCommand('python3 with the package cryptography', 'python3 -c "import cryptography"');

needs(PYTHON).it('a verifier in Python agrees with all vectors', () => {
  const { status, stdout, stderr } = spawnSync('python3', [VERIFIER], { encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout.trim().split('\n')).toHaveLength(6);
});
