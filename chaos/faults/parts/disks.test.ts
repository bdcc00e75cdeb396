import type { NodeDisk } from '../../core/cluster.ts';
import { findDiskFaultUnsupportedReason } from './disks.ts';

const shared = {} as NodeDisk;
const NODES = [
  { name: 'a', disk: shared },
  { name: 'b', disk: shared },
  { name: 'c', disk: {} as NodeDisk },
  { name: 'd', disk: null },
];

it.each([
  [['a', 'b'], null],
  [['c'], null],
  [['a', 'c'], expect.stringContaining('share one disk')],
  [
    ['c', 'd'],
    "d has no disk for this fault. In the target file, set the service's `disk` to its data directory",
  ],
])('a fault of the disks of %j is refused with %s', (names, reason) => {
  expect(findDiskFaultUnsupportedReason(names, NODES)).toEqual(reason);
});
