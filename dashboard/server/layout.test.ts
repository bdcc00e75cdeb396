import { layoutOf } from './layout.ts';

it.each([
  ['abcde', '', { north: 'ab', south: 'cd' }, 'ab|cde'],
  ['abcde', 'xxyyz', { north: 'ab', south: 'cd' }, 'ab|cde'],
  ['abcdef', 'xxxyyy', { x: 'ab', y: 'de' }, 'abc|def'],
  ['abcdefgh', 'wwxxyyzz', { w: 'ab', x: 'cd', y: 'ef' }, 'ab|cdefgh'],
])('makes sites of the nodes %s in the zones "%s"', (nodes, zones, sites, sides) => {
  const layout = layoutOf(nodes.split(''), zones.split(''));
  expect(Object.entries(layout.sites).map(([name, its]) => [name, its.join('')])).toEqual(
    Object.entries(sites),
  );
  expect(layout.sides.map((side) => side.join('')).join('|')).toBe(sides);
});
