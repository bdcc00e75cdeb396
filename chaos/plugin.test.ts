import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';

it("the lab has none of the lattice's words in its sources", () => {
  const cwd = import.meta.dirname;
  const sources = globSync('**/*.{ts,pl,Dockerfile}', { cwd, exclude: ['node_modules', 'test'] }).filter(
    (file) => !file.endsWith('.test.ts'),
  );
  const mentions = sources.flatMap((file) =>
    readFileSync(path.join(cwd, file), 'utf8')
      .split('\n')
      .flatMap((line, i) => (/lattice|p2p|lung|sync_mode|merkle/i.test(line) ? `${file}:${i + 1}` : [])),
  );
  expect(sources).toContain('plugin.ts');
  expect(mentions).toEqual([]);
});
