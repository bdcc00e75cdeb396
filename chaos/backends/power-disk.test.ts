import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../test/support/directory.ts';
import { writeUnflushed } from './power-disk.ts';

it('writes through no link that a container has put on its disk', () => {
  const directory = newDirectory();
  const [disk, precious] = [path.join(directory, 'disk'), path.join(directory, 'precious')];
  mkdirSync(disk);
  writeFileSync(precious, 'kept');
  symlinkSync(precious, path.join(disk, 'lab-canary'));
  expect(() => writeUnflushed(disk)).toThrow('EEXIST');
  expect(readFileSync(precious, 'utf8')).toBe('kept');
});
