/** Random values that a test plants where private data may be, and the search for them in files. */
import { randomInt } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';

/** The lab cuts long texts, so the search also finds the beginning of a canary. */
const SEARCHED_LENGTH = 8;

/** Returns a canary for each name. A canary has only small letters, so that it looks like a word. */
export function createCanaries<Name extends string>(
  ...names: readonly Name[]
): Readonly<Record<Name, string>> {
  const createCanary = (): string =>
    String.fromCodePoint(...Array.from({ length: 14 }, () => randomInt(97, 123)));
  return Object.fromEntries(names.map((name) => [name, createCanary()])) as Record<Name, string>;
}

/** Searches files, directories and packs, and returns a line such as `cookie in junit.xml` for each find. */
export function findCanaries(
  canaries: Readonly<Record<string, string>>,
  ...places: readonly string[]
): readonly string[] {
  return places.flatMap((place) => {
    if (statSync(place).isDirectory())
      return findCanaries(canaries, ...readdirSync(place).map((name) => path.join(place, name)));

    const bytes = readFileSync(place);
    const text = `${place}\n${String(place.endsWith('.gz') ? gunzipSync(bytes) : bytes)}`;
    return Object.entries(canaries)
      .filter(([, canary]) => text.includes(canary.slice(0, SEARCHED_LENGTH)))
      .map(([name]) => `${name} in ${path.basename(place)}`);
  });
}
