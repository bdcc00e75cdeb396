/** actionlint reads GitHub's workflows, and ShellCheck the scripts of CI. Both come from conda-forge. */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { condaFile } from '../../chaos/test/support/conda.ts';
import { checkProgram, needs } from '../../chaos/test/support/requirements.ts';

const SILENT_SUCCESS = { status: 0, stdout: '', stderr: '' };

needs(checkProgram('micromamba')).describe('the definition of CI', () => {
  it('has well-formed workflows', () => {
    const args = ['-shellcheck', installShellCheck()];
    const lint = spawnSync(condaFile('actionlint=1.7.12', 'bin/actionlint'), args, { encoding: 'utf8' });
    expect(lint).toMatchObject(SILENT_SUCCESS);
  });

  it('has well-formed scripts', () => {
    const lint = spawnSync(installShellCheck(), globSync('.ci/*'), { encoding: 'utf8' });
    expect(lint).toMatchObject(SILENT_SUCCESS);
  });
});

function installShellCheck(): string {
  return condaFile('shellcheck=0.11.0', 'bin/shellcheck');
}
