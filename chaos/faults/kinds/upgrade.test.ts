import { FULLY_EQUIPPED } from '../../backends/site.ts';
import { whyNot } from '../cluster.ts';
import { preparationFor } from '../registry.ts';

const spec = { kind: 'upgrade', nodes: ['node1'] } as const;

it('starts the cluster with the image that `from` names', () => {
  expect(preparationFor([{ ...spec, from: 'old:1' }]).firstImage).toBe('old:1');
  expect(preparationFor([{ ...spec, image: 'new:2' }]).firstImage).toBeUndefined();
});

it('does not call a restart an upgrade', () => {
  expect(whyNot(spec, 'containers', FULLY_EQUIPPED)).toBe('an upgrade needs the name of another image');
});
