import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import labManifest from '../chaos/package.json' with { type: 'json' };
import { newDirectory } from '../chaos/test/support/directory.ts';
import manifest from '../package.json' with { type: 'json' };
import { copyPages } from './packing.ts';

it('keeps the picture of a copied page', () => {
  const directory = newDirectory();

  copyPages(['chaos/README.md', 'docs/img/sweep.png'], directory);

  expect(readdirSync(directory).toSorted()).toEqual(['README.md', 'sweep.png']);
  expect(readFileSync(path.join(directory, 'README.md'), 'utf8')).toMatch(/^!\[.+\]\(sweep\.png\)$/m);
  expect(readFileSync(path.join(directory, 'sweep.png')).equals(readFileSync('docs/img/sweep.png'))).toBe(
    true,
  );
});

it("gives an installation from git the exports of the lab's package", () => {
  const exportsWithoutFolder = JSON.stringify(manifest.exports).replaceAll('./built/lab/', './');

  expect(JSON.parse(exportsWithoutFolder)).toEqual(labManifest.publishConfig.exports);
});
