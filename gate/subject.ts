/**
 * The plug-in module behind `use(lattice)` in a test (see ./api.ts). "Lattice" is the name of our key-value cluster.
 * The chaos lab loads this module in its own process, and calls `createSubject` to turn the test's options into the
 * system under test, which the lab calls the target.
 */
import path from 'node:path';
import type { PluginModule } from 'aethel-chaos/plugin';
import { LATTICE_SERVICE } from './cluster/ports.ts';
import { createLatticeTarget } from './target.ts';

/** Validates the test's compose files and replica counts, and returns the target with its number of nodes. */
export const createSubject: PluginModule['createSubject'] = ({ compose: composeFiles, scale }) => {
  const composeFile = composeFiles[0] ?? '';
  if (path.basename(composeFile) !== 'docker-compose.yml' || composeFiles.length > 1)
    throw new TypeError(
      'use(lattice) supports only the docker-compose.yml of Aethel Lattice. ' +
        'Pass that file, and no other compose file, to Lab.compose()',
    );

  const scalesOtherService = Object.keys(scale).some((service) => service !== LATTICE_SERVICE);
  if (scalesOtherService)
    throw new RangeError(
      `use(lattice) can scale only the service ${LATTICE_SERVICE}. Remove the other services from \`scale\``,
    );

  const checkout = path.dirname(path.resolve(composeFile));
  // Null selects the target's default number of nodes.
  const nodeCount = scale[LATTICE_SERVICE] ?? null;
  return { target: createLatticeTarget({ checkout }), nodes: nodeCount };
};
