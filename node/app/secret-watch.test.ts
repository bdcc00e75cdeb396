import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { HandClock } from '../../test/support/hand-clock.ts';
import { SecretWatch } from './secret-watch.ts';

it('reports each change once, when the file has settled', () => {
  const file = join(newDirectory(), 'key');
  writeFileSync(file, 'one');
  const clock = new HandClock();
  let changes = 0;
  const watch = new SecretWatch({
    clock,
    getPath: () => file,
    onChange: () => {
      changes += 1;
    },
  });
  watch.start();
  clock.pass(5_000);
  expect(changes).toBe(0);

  writeFileSync(file, 'half');
  clock.pass(500);
  writeFileSync(file, 'half and half');
  clock.pass(500);
  expect(changes).toBe(0);
  clock.pass(5_000);
  expect(changes).toBe(1);

  writeFileSync(`${file}.new`, 'two');
  renameSync(`${file}.new`, file);
  clock.pass(1_000);
  expect(changes).toBe(2);

  rmSync(file);
  clock.pass(5_000);
  watch.stop();
  writeFileSync(file, 'three');
  clock.pass(5_000);
  expect(changes).toBe(2);
});
