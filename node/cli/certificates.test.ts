import { execFileSync, spawnSync } from 'node:child_process';
import { lstatSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { initTls } from './certificates.ts';
import { needs, POSIX_SHELL, SYMBOLIC_LINKS } from '../../chaos/test/support/requirements.ts';

it('makes one authority if several commands start at once', async () => {
  const authority = newDirectory();
  const made = await Promise.all([1, 2, 3].map(() => initTls(authority, newDirectory(), [])));
  for (const { ca } of made)
    expect(readFileSync(join(authority, 'authority.pem'), 'utf8')).toContain(readFileSync(ca, 'utf8'));
});

describe('a place that is no regular file, or a full disk', () => {
  needs(SYMBOLIC_LINKS).it('replaces neither a symbolic link nor its target', async () => {
    const out = newDirectory();
    const real = join(newDirectory(), 'real.pem');
    writeFileSync(real, 'old');
    symlinkSync(real, join(out, 'node.pem'));
    await expect(initTls(newDirectory(), out, [])).rejects.toThrow('not a regular file');
    expect(readFileSync(join(out, 'node.pem'), 'utf8')).toBe('old');
  });

  needs(POSIX_SHELL).it('does not replace a named pipe', async () => {
    const out = newDirectory();
    execFileSync('mkfifo', [join(out, 'node.pem')]);
    await expect(initTls(newDirectory(), out, [])).rejects.toThrow('not a regular file');
    expect(lstatSync(join(out, 'node.pem')).isFIFO()).toBe(true);
  });

  needs(POSIX_SHELL).it.each(['tls init --authority . --out .', 'token add ada read --file tokens'])(
    '%s leaves no empty file if it cannot write',
    (command) => {
      const cwd = newDirectory();
      const args = ['-c', `ulimit -f 0; "$0" "$BUILT_NODE" ${command}`, process.execPath];
      expect(spawnSync('sh', args, { cwd, encoding: 'utf8' }).stderr).toContain('cannot write');
      expect(readdirSync(cwd)).toEqual([]);
    },
  );
});
