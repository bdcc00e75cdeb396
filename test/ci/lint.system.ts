/** actionlint reads GitHub's workflows, and ShellCheck the scripts in them. Both come from conda-forge. */
import { spawnSync } from 'node:child_process';
import { condaFile, hasMicromamba } from '../support/conda.ts';

(hasMicromamba() ? describe : describe.skip)('the workflows', () => {
  it('are well-formed', () => {
    const args = ['-shellcheck', condaFile('shellcheck=0.11.0', 'bin/shellcheck')];
    const lint = spawnSync(condaFile('actionlint=1.7.12', 'bin/actionlint'), args, { encoding: 'utf8' });
    expect(lint).toMatchObject({ status: 0, stdout: '', stderr: '' });
  });
});
