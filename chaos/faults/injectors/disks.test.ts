import type { Disk } from '../../backends/disk.ts';
import { whyNotOnDisks } from './disks.ts';

const shared = {} as Disk;
const NODES = [
  { name: 'a', disk: shared },
  { name: 'b', disk: shared },
  { name: 'c', disk: {} as Disk },
  { name: 'd', disk: null },
];

it.each([
  [['a', 'b'], undefined],
  [['c'], undefined],
  [['a', 'c'], 'unsupported.shared-disk'],
  [['c', 'd'], 'unsupported.no-disk'],
])('a fault of the disks of %j is refused with %s', (names, code) => {
  expect(whyNotOnDisks(names, NODES)?.code).toBe(code);
});
