/**
 * The NOTICE beside the bundle: the licence texts of every package that the build bundles or copies. The bundler drops
 * licence comments, and most licences ask that their text goes with each copy.
 *
 * A package without a licence file gets the standard text of the licence that it declares. The build fails where a
 * package declares none that is known here.
 */
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const STANDARD_TEXTS = fileURLToPath(new URL('./licences', import.meta.url));
const LICENCE_FILE = /^(licen[cs]e|copying|copyright|notice)/i;
/** Libraries compiled into a package's binary or bundle, with the files that hold their licences. */
const COMPILED_IN: Readonly<Record<string, readonly string[]>> = {
  lmdb: [
    'dependencies/lmdb/libraries/liblmdb/COPYRIGHT',
    'dependencies/lmdb/libraries/liblmdb/LICENSE',
    'dependencies/lz4/lib/LICENSE',
  ],
  'sodium-native': [path.join(STANDARD_TEXTS, 'libsodium.txt')],
  'swagger-ui-dist': ['swagger-ui-bundle.js.LICENSE.txt'],
};

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly author?: string | { readonly name: string };
}

/** @param packages directories of installed packages */
export function noticeOf(packages: Iterable<string>): string {
  const packagesOfText = new Map<string, Set<string>>();
  for (const directory of packages) {
    const manifest = JSON.parse(readFileSync(path.join(directory, 'package.json'), 'utf8')) as Manifest;
    for (const text of licenceTexts(directory, manifest)) {
      const named = packagesOfText.get(text) ?? new Set();
      packagesOfText.set(text, named.add(`${manifest.name}@${manifest.version}`));
    }
  }
  const sections = [...packagesOfText].map(([text, names]) => `${[...names].sort().join('\n')}\n\n${text}\n`);
  const rule = `\n${'='.repeat(80)}\n\n`;
  return ['Third-party software in this directory, with its licences.\n', ...sections.sort()].join(rule);
}

function licenceTexts(directory: string, manifest: Manifest): readonly string[] {
  const own = readdirSync(directory).filter((file) => LICENCE_FILE.test(file));
  const read = (file: string): string => readFileSync(path.resolve(directory, file), 'utf8').trim();
  // A package's NOTICE means nothing without its licence, so they stay together.
  const ownText = own.length > 0 ? own.map(read).join('\n\n') : standardText(manifest);
  return [ownText, ...(COMPILED_IN[manifest.name] ?? []).map(read)];
}

function standardText({ name, license = 'no licence', author = `the authors of ${name}` }: Manifest): string {
  // Where a package offers a choice, as `Apache-2.0 OR MIT`, we take the first.
  const [id] = license.replace(/[()]/g, '').split(' OR ');
  if (id !== 'Apache-2.0' && id !== 'MIT')
    throw new Error(`${name} has no licence file and declares ${license}`);
  const text = readFileSync(path.join(STANDARD_TEXTS, `${id}.txt`), 'utf8').trim();
  if (id === 'Apache-2.0') return text;
  return `MIT License\n\nCopyright (c) ${typeof author === 'string' ? author : author.name}\n\n${text}`;
}
