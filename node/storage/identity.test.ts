import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { useDirectory } from '../../chaos/test/support/directory.ts';
import { loadOrCreateIdentity } from './identity.ts';
import { IdentityError } from '../errors.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

describe('the identity of a node', () => {
  let parent: string;
  let dir: string;
  useDirectory((directory) => {
    parent = directory;
    dir = join(parent, 'state');
  });

  it('is created once, and is the same after a restart', async () => {
    const made = await loadOrCreateIdentity(dir);
    const read = await loadOrCreateIdentity(dir);
    expect(read.id).toBe(made.id);
    expect(read.sign(Buffer.from('x'))).toEqual(made.sign(Buffer.from('x')));
  });

  it('is readable by its owner alone, and leaves nothing else behind', async () => {
    await loadOrCreateIdentity(dir);
    const file = join(dir, 'identity.key');
    expectFileMode(file, 0o600);
    expectFileMode(dir, 0o700);
    expect(await readFile(file)).toHaveLength(32);
    expect(await readdir(dir)).toEqual(['identity.key']);
  });

  it('is the same for several processes that start at once', async () => {
    const made = await Promise.all([1, 2, 3, 4].map(() => loadOrCreateIdentity(dir)));
    expect(new Set(made.map(({ id }) => id)).size).toBe(1);
  });

  it('is refused when the file has the wrong size', async () => {
    await loadOrCreateIdentity(dir);
    const file = join(dir, 'identity.key');
    await writeFile(file, 'short');
    await expect(loadOrCreateIdentity(dir)).rejects.toMatchObject({
      constructor: IdentityError,
      code: 'SIZE',
      file,
    });
    expect(await readFile(file, 'utf8')).toBe('short');
  });

  it('is not replaced when it was lost, and the error says what to do', async () => {
    const loaded = loadOrCreateIdentity(dir, { mayCreate: false });
    await expect(loaded).rejects.toMatchObject({ constructor: IdentityError, code: 'GONE' });
    await expect(loaded).rejects.toThrow(/identity\.key: is missing.*restore this key file.*accept-loss/);
    const made = await loadOrCreateIdentity(dir);
    expect((await loadOrCreateIdentity(dir, { mayCreate: false })).id).toBe(made.id);
  });

  it('names the file and the reason when the disk refuses', async () => {
    await writeFile(join(parent, 'file'), '');
    const loaded = loadOrCreateIdentity(join(parent, 'file'));
    await expect(loaded).rejects.toMatchObject({ constructor: IdentityError, code: 'ENOTDIR' });
  });
});
