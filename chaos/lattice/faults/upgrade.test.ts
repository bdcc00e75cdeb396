import { FULLY_EQUIPPED } from '../cluster/cluster.ts';
import { whyNot } from '../cluster/open.ts';
import { preparationFor } from '../../faults/registry.ts';

const spec = { kind: 'upgrade', nodes: ['node1'] } as const;

it('starts the cluster with the image that `from` names', () => {
  expect(preparationFor([{ ...spec, from: 'old:1' }]).firstImage).toBe('old:1');
  expect(preparationFor([{ ...spec, image: 'new:2' }]).firstImage).toBeUndefined();
});

it('does not call a restart an upgrade', () => {
  expect(whyNot(spec, 'containers', FULLY_EQUIPPED)).toBe('an upgrade needs the name of another image');
});
