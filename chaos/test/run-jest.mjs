/** `npm test` of this package. jest needs an option of Node, and npm may have installed jest in a parent directory. */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const jestArguments = [fileURLToPath(import.meta.resolve('jest/bin/jest')), ...process.argv.slice(2)];
const { status } = spawnSync(
  process.execPath,
  ['--experimental-vm-modules', '--no-warnings', ...jestArguments],
  {
    stdio: 'inherit',
  },
);
process.exitCode = status ?? 1;
