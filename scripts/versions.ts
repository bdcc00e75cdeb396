/** package.json has the version. Programs and packages read it there; a few files must repeat it. */
import { readFileSync } from 'node:fs';
import { VERSION } from '../node/version.ts';

const COPIES = {
  'package-lock.json': /"name": "aethel-(?:lattice|chaos|node)",\s+"version": "(.+)"/g,
  'chaos/package.json': /^ {2}"version": "(.+)"/gm,
  'node/package.json': /^ {2}"version": "(.+)"/gm,
  'kubernetes/chart/Chart.yaml': /^(?:version|appVersion): (.+)/gm,
  'kubernetes/aethel.yaml': /(?:io\/version: "|aethel\/node:)(.+)"/g,
  // The first section only.
  'CHANGELOG.md': /^[^]*?\n## (\d\S*)/g,
};

/** @returns a sentence for each file that has another version, or none */
export function versionMismatches(version = VERSION): readonly string[] {
  return Object.entries(COPIES).flatMap(([file, pattern]) => {
    const text = readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');
    const found = [...new Set(Array.from(text.matchAll(pattern), ([, copy]) => copy))].join(' and ');
    return found === version
      ? []
      : [`${file} has ${found || 'no version'}, but package.json has ${version}.`];
  });
}
