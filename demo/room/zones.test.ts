import { listNodeNamesByZone, listZones } from './zones.ts';

const NODES = [
  { name: 'node1', zone: 'b' },
  { name: 'node2', zone: null },
  { name: 'node3', zone: 'a' },
  { name: 'node4', zone: 'b' },
];

it('sets each zone against all other nodes, also those without a zone', () => {
  expect(listZones(NODES)).toEqual([
    { name: 'a', nodes: ['node3'], otherNodes: ['node1', 'node2', 'node4'] },
    { name: 'b', nodes: ['node1', 'node4'], otherNodes: ['node2', 'node3'] },
  ]);
});

it('puts the nodes of a zone side by side', () => {
  expect(listNodeNamesByZone(NODES)).toEqual(['node3', 'node1', 'node4', 'node2']);
});
