import { PREVIOUS_VERSION } from '../../worlds/lab-node.ts';
import { preparationFor } from '../registry.ts';
import { hasLeftPrevious } from './upgrade.ts';

const OURS = '[STARTUP] Aethel Lattice node\n';
const PREVIOUS = `${PREVIOUS_VERSION.firstLine}\n${OURS}`;

it.each([
  ['the previous version, then ours', PREVIOUS + OURS, true],
  ['the previous version alone', PREVIOUS, false],
  ['the previous version twice', PREVIOUS + PREVIOUS, false],
  ['our version twice', OURS + OURS, false],
])('tells from a log of %s whether the node was upgraded', (_what, log, isUpgraded) => {
  expect(hasLeftPrevious(log)).toBe(isUpgraded);
});

it('starts the cluster with the previous version only where no image is named', () => {
  const spec = { kind: 'upgrade', nodes: ['node1'] } as const;
  expect(preparationFor([spec]).previousVersion).toBe(true);
  expect(preparationFor([{ ...spec, image: 'other' }]).previousVersion).toBe(false);
});
