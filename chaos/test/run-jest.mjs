/** `npm test` of this package. The sources need Node 24, so jest runs on the Node that `npm install` has fetched. */
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import path from 'node:path';

const require = createRequire(import.meta.url);

const jestArguments = [require.resolve('jest/bin/jest'), ...process.argv.slice(2)];
const { status } = spawnSync(findNode(), ['--experimental-vm-modules', '--no-warnings', ...jestArguments], {
  stdio: 'inherit',
});
process.exitCode = status ?? 1;

/** npm installs only the optional dependency that fits this machine. Without any, this Node has to do. */
function findNode() {
  const fileName = process.platform === 'win32' ? 'node.exe' : 'node';
  for (const name of Object.keys(require('../package.json').optionalDependencies)) {
    try {
      return require.resolve(path.posix.join(name, 'bin', fileName));
    } catch {
      // This package is for another machine.
    }
  }
  return process.execPath;
}
