import { countLabels, matchesSearch, type SearchableNode } from './search.ts';

const NODES: readonly SearchableNode[] = [
  { name: 'node1', labels: ['dc2', 'P2P'], identifiers: ['12D3KooWabcd', 'f00dcafe'] },
  { name: 'node2', labels: ['dc1', 'P2P cut'], identifiers: ['12D3KooWwxyz', 'f00dcafe'] },
  { name: 'node12', labels: ['dc1', 'killed'], identifiers: [] },
];

describe('the search for nodes', () => {
  it.each([
    ['', 'node1 node2 node12'],
    ['12', 'node12'],
    [' DC1 ', 'node2 node12'],
    ['p2p', 'node1'],
    ['wxyz', 'node2'],
    ['f00d', 'node1 node2'],
    ['nobody', ''],
  ])('finds for "%s": %s', (search, names) => {
    expect(NODES.flatMap((node) => (matchesSearch(node, search) ? node.name : [])).join(' ')).toBe(names);
  });

  it('counts zones first, then states', () => {
    expect([...countLabels(NODES)].join(' ')).toBe('dc1,2 dc2,1 killed,1 P2P,1 P2P cut,1');
  });
});
