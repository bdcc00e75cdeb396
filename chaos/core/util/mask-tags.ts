/**
 * Tells apart requests that differ only in masked words of equal length (./plain-words.ts). Their masks get a tag, as
 * in `••••••••#kq`, which has two letters from the hash of each of the other words.
 *
 * A tag excludes words, and does not identify one. If the words were random values after all, the next ones still
 * match.
 */
import { crc32 } from 'node:zlib';
import { mask, MASK_CHARACTER } from './plain-words.ts';

/** The words of a request, and what may be shown of each. */
export interface MaskedWords {
  readonly words: readonly string[];
  readonly labels: readonly string[];
}

const TAGS = new RegExp(`(?<=${MASK_CHARACTER})#(?:[a-z]{2})+`, 'g');

/** More words than this in one place are values. */
const MAX_TAGGED_WORDS = 4;
const LETTERS = 'abcdefghijklmnopqrstuvwxyz';

/**
 * Returns a function that gives the labels of one of these requests, with tags where others have the same labels.
 *
 * @param minCount A word that fewer requests have is taken for a value.
 */
export function createTagger(
  requests: readonly MaskedWords[],
  minCount: number,
): (request: MaskedWords) => readonly string[] {
  const getPlace = (labels: readonly string[], index: number): string => `${index} ${labels.join('/')}`;
  const countsByPlace = new Map<string, Map<string, number>>();
  for (const { words, labels } of requests) {
    for (const [index, word] of words.entries()) {
      if (labels[index] !== mask(word)) continue;
      const counts = countsByPlace.getOrInsertComputed(getPlace(labels, index), () => new Map());
      counts.set(word, (counts.get(word) ?? 0) + 1);
    }
  }

  return ({ words, labels }) =>
    labels.map((label, index) => {
      const counts = countsByPlace.get(getPlace(labels, index));
      if (counts === undefined || counts.size > MAX_TAGGED_WORDS) return label;
      if (counts.values().some((count) => count < minCount)) return label;

      const otherCodes = new Set(counts.keys().map(computeCode));
      otherCodes.delete(computeCode(words[index] ?? ''));
      return otherCodes.size === 0 ? label : `${label}#${[...otherCodes].toSorted().join('')}`;
    });
}

/** Returns whether the label has no tag, or one that admits the word. */
export function fitsTag(word: string, label: string): boolean {
  const codes: readonly string[] = label.match(TAGS)?.[0].slice(1).match(/../g) ?? [];
  return codes.length === 0 || !codes.includes(computeCode(word));
}

export function removeTags(text: string): string {
  return text.replaceAll(TAGS, '');
}

function computeCode(word: string): string {
  const hash = crc32(word);
  return [hash, Math.floor(hash / LETTERS.length)].map((number) => LETTERS[number % LETTERS.length]).join('');
}
