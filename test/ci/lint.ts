/** `npm run test:system -- ci/lint`: actionlint reads GitHub's workflows, and ShellCheck the scripts in them. */
import { spawnSync } from 'node:child_process';
import { condaFile, hasMicromamba } from '../support/conda.ts';

if (hasMicromamba()) {
  const args = ['-shellcheck', condaFile('shellcheck=0.11.0', 'bin/shellcheck'), ...process.argv.slice(2)];
  process.exit(
    spawnSync(condaFile('actionlint=1.7.12', 'bin/actionlint'), args, { stdio: 'inherit' }).status ?? 1,
  );
}
console.log('skipped: actionlint comes from conda-forge, and micromamba is not installed');
