/**
 * Starts the program behind a command of this package. A checkout runs the TypeScript sources. An installation from a
 * git URL has no sources, and runs what scripts/prepare.ts has built.
 */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const EXIT_UNSUITABLE_ENVIRONMENT = 3;

/**
 * @param {string} sourceFile the program in a checkout, relative to the package's root
 * @param {string} builtFile the program in an installation, relative to the package's root
 */
export async function startProgram(sourceFile, builtFile) {
  const program = [sourceFile, builtFile]
    .map((file) => fileURLToPath(new URL(`../../${file}`, import.meta.url)))
    .find((file) => existsSync(file));
  if (program === undefined) {
    console.error(
      'This package was installed from git without its build, because npm was told to run no scripts. ' +
        'Uninstall it, and install it again with --ignore-scripts=false.',
    );
    process.exit(EXIT_UNSUITABLE_ENVIRONMENT);
  }

  // launch.mjs runs when it is imported, and expects the program as the first command-line argument.
  process.argv.splice(2, 0, program);
  await import('../launch.mjs');
}
