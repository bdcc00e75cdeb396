import { hash } from 'node:crypto';
import { toNodeId } from '../../ids.ts';
import { Fingerprinter } from './fingerprinter.ts';

const CACHED_MAX = 8_192;

/** The fingerprint of a dot calls `of` only if its author is not in the cache. */
class Counting extends Fingerprinter {
  misses = 0;

  override hashHexDigest(digest: string): number {
    this.misses += 1;
    return super.hashHexDigest(digest);
  }
}

it('caches the authors of a full cluster', () => {
  expect(missesOfSecondPass(CACHED_MAX / 2)).toBe(0);
});

it('keeps a bounded number of invented authors', () => {
  expect(missesOfSecondPass(CACHED_MAX + 100)).toBeGreaterThanOrEqual(100);
});

/** Also checks that both passes give the same fingerprints. */
function missesOfSecondPass(authors: number): number {
  const fingerprinter = new Counting(Buffer.from('secret'));
  const ids = Array.from({ length: authors }, (_, i) => toNodeId(hash('sha256', String(i), 'buffer')));
  const pass = (): string => ids.map((author) => fingerprinter.hashDot({ author, sequence: 1 })).join();
  const first = pass();
  fingerprinter.misses = 0;
  expect(pass()).toBe(first);
  return fingerprinter.misses;
}
