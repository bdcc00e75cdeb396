import type { ContainerCluster } from '../cluster/containers/cluster.ts';
import { computeLatticePreparation } from './index.ts';
import { upgradeFault } from './upgrade.ts';
const spec = { kind: 'upgrade', nodes: ['node1'] } as const;

it('starts the cluster with the image that `from` names', () => {
  expect(computeLatticePreparation([{ ...spec, from: 'old:1' }]).firstImage).toBe('old:1');
  expect(computeLatticePreparation([{ ...spec, image: 'new:2' }]).firstImage).toBeUndefined();
});

it('does not call a restart an upgrade', () => {
  expect(upgradeFault.findUnsupportedReason?.(spec, { backend: 'containers' } as ContainerCluster)).toBe(
    'an upgrade needs the name of another image',
  );
});
