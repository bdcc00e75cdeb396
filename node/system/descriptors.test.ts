import { computeMaxClientConnections, findDescriptorShortage } from './descriptors.ts';

it('says what is short, in one line', () => {
  expect(findDescriptorShortage(24)).toMatch(
    /^the limit on open file descriptors is 24, but a node needs about 64, .*ulimit -n.*$/,
  );
  expect(findDescriptorShortage(64)).toBeNull();
  expect(findDescriptorShortage(Number.POSITIVE_INFINITY)).toBeNull();
});

it.each([
  [64, 16],
  [256, 96],
  [1024, 480],
  [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY],
])('of %d descriptors leaves clients %d', (limit, connections) => {
  expect(computeMaxClientConnections(limit)).toBe(connections);
});
