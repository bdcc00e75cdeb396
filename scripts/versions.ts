/**
 * Checks that the project's version is the same in every file that states it. The root package.json defines the
 * version, and programs read it from there, but a few files must repeat it. release.ts runs this check before a build.
 */
import { readFileSync } from 'node:fs';
import { VERSION } from '../node/version.ts';

/** Maps each file that repeats the version to a pattern that captures every occurrence of the version. */
const VERSION_PATTERNS = {
  'package-lock.json': /"name": "aethel-(?:lattice|chaos|node)",\s+"version": "(.+)"/g,
  'chaos/package.json': /^ {2}"version": "(.+)"/gm,
  'node/package.json': /^ {2}"version": "(.+)"/gm,
  'kubernetes/chart/Chart.yaml': /^(?:version|appVersion): (.+)/gm,
  'kubernetes/aethel.yaml': /(?:io\/version: "|aethel\/node:)(.+)"/g,
  // The pattern matches only the first heading with a version, because the other sections describe earlier versions.
  // (`[^]*?` skips any text, including line breaks.)
  'CHANGELOG.md': /^[^]*?\n## (\d\S*)/g,
};

/** Returns one message for each file that states a different version, or no version at all. */
export function listVersionMismatches(expectedVersion = VERSION): readonly string[] {
  const mismatches: string[] = [];
  for (const [file, pattern] of Object.entries(VERSION_PATTERNS)) {
    const text = readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');
    const distinctVersions = new Set(Array.from(text.matchAll(pattern), (match) => match[1]));
    const statedVersions = [...distinctVersions].join(' and ');
    // The joined text equals the expected version only if the file states that version and no other.
    if (statedVersions === expectedVersion) continue;

    const description = statedVersions === '' ? 'no version' : statedVersions;
    mismatches.push(`${file} has ${description}, but package.json has ${expectedVersion}.`);
  }
  return mismatches;
}
