/** The module that `use(lattice)` names. The lab's process loads it, and gives it the test's files and scale. */
import path from 'node:path';
import type { PluginModule } from 'aethel-chaos/plugin';
import { LATTICE_SERVICE } from './cluster/ports.ts';
import { lattice } from './target.ts';

export const createSubject: PluginModule['createSubject'] = ({ compose: [file = '', ...more], scale }) => {
  if (path.basename(file) !== 'docker-compose.yml' || more.length > 0)
    throw new TypeError('use(lattice) needs Lab.compose() with the docker-compose.yml of Aethel Lattice');
  const { [LATTICE_SERVICE]: nodes = null, ...others } = scale;
  if (Object.keys(others).length > 0) throw new RangeError(`the lattice scales only ${LATTICE_SERVICE}`);
  return { target: lattice({ checkout: path.dirname(path.resolve(file)) }), nodes };
};
