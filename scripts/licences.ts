/**
 * Creates the text of the file NOTICE, which contains the licences of all third-party packages that a build bundles or
 * copies. The bundler drops licence comments, but most licences require that their text accompanies every copy.
 *
 * For a package without a licence file, NOTICE contains the standard text of the licence that the package declares. The
 * build fails if the folder scripts/licences has no standard text for that licence.
 */
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const STANDARD_TEXTS_DIRECTORY = fileURLToPath(new URL('./licences', import.meta.url));
const LICENCE_FILE_PATTERN = /^(licen[cs]e|copying|copyright|notice)/i;
/**
 * Lists, for each package, the licence files of the other libraries that are compiled into the package. Relative paths
 * start at the package's directory.
 */
const EMBEDDED_LICENCE_FILES: Readonly<Record<string, readonly string[]>> = {
  lmdb: [
    'dependencies/lmdb/libraries/liblmdb/COPYRIGHT',
    'dependencies/lmdb/libraries/liblmdb/LICENSE',
    'dependencies/lz4/lib/LICENSE',
  ],
  'sodium-native': [path.join(STANDARD_TEXTS_DIRECTORY, 'libsodium.txt')],
  'swagger-ui-dist': ['swagger-ui-bundle.js.LICENSE.txt'],
};

/** The fields of a package.json that this file needs. */
interface PackageManifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly author?: string | { readonly name: string };
}

/**
 * Returns the text of NOTICE. Each distinct licence text appears once, below the names of the packages that use it.
 *
 * @param packageDirectories the directories of the installed packages
 */
export function createLicenceNotice(packageDirectories: Iterable<string>): string {
  const packagesByLicenceText = new Map<string, Set<string>>();
  for (const directory of packageDirectories) {
    const manifest = JSON.parse(
      readFileSync(path.join(directory, 'package.json'), 'utf8'),
    ) as PackageManifest;
    for (const text of readLicenceTexts(directory, manifest)) {
      const packageNames = packagesByLicenceText.get(text) ?? new Set();
      packageNames.add(`${manifest.name}@${manifest.version}`);
      packagesByLicenceText.set(text, packageNames);
    }
  }

  const sections = [...packagesByLicenceText].map(([text, packageNames]) => {
    const heading = [...packageNames].sort().join('\n');
    return `${heading}\n\n${text}\n`;
  });
  const separator = `\n${'='.repeat(80)}\n\n`;
  return ['Third-party software in this directory, with its licences.\n', ...sections.sort()].join(separator);
}

/** Returns the package's own licence text, followed by the licence texts of the libraries compiled into it. */
function readLicenceTexts(directory: string, manifest: PackageManifest): readonly string[] {
  const readText = (file: string): string => readFileSync(path.resolve(directory, file), 'utf8').trim();

  // The files are joined into one text, because a package's own NOTICE file makes no sense without its licence.
  const licenceFiles = readdirSync(directory).filter((file) => LICENCE_FILE_PATTERN.test(file));
  const packageText =
    licenceFiles.length > 0 ? licenceFiles.map(readText).join('\n\n') : readStandardLicenceText(manifest);

  const embeddedLicenceFiles = EMBEDDED_LICENCE_FILES[manifest.name] ?? [];
  return [packageText, ...embeddedLicenceFiles.map(readText)];
}

/** Returns the standard text of the licence that a package declares. Throws unless that is Apache-2.0 or MIT. */
function readStandardLicenceText(manifest: PackageManifest): string {
  const { name, license = 'no licence', author = `the authors of ${name}` } = manifest;

  // If a package offers a choice, such as `(Apache-2.0 OR MIT)`, we take the first licence.
  const [licenceId] = license.replace(/[()]/g, '').split(' OR ');
  if (licenceId !== 'Apache-2.0' && licenceId !== 'MIT')
    throw new Error(`${name} has no licence file and declares ${license}`);

  const text = readFileSync(path.join(STANDARD_TEXTS_DIRECTORY, `${licenceId}.txt`), 'utf8').trim();
  if (licenceId === 'Apache-2.0') return text;

  // The MIT licence begins with a copyright line, which differs for each package.
  const authorName = typeof author === 'string' ? author : author.name;
  return `MIT License\n\nCopyright (c) ${authorName}\n\n${text}`;
}
