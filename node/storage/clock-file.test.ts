import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { measureClockJump } from './clock-file.ts';

it('measures a jump against the first start of the same boot, at every later start', () => {
  const directory = newDirectory();
  const jumps = [1_000, 9_000, 9_000, 500, 1_000].map((atMs) =>
    measureClockJump(directory, { id: 'a', atMs }),
  );
  expect(jumps).toEqual([0, 8_000, 8_000, 0, 0]);
});

it('starts anew after a reboot, and after damage to its file', () => {
  const directory = newDirectory();
  measureClockJump(directory, { id: 'a', atMs: 1_000 });
  expect(measureClockJump(directory, { id: 'b', atMs: 9_000 })).toBe(0);

  writeFileSync(join(directory, 'clock.json'), '{"id":');
  expect(measureClockJump(directory, { id: 'b', atMs: 20_000 })).toBe(0);
  expect(measureClockJump(directory, { id: 'b', atMs: 21_000 })).toBe(1_000);
});
