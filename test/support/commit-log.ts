/** Logs of commits in memory, and RFC 6962 written down as the RFC has it, to compare them with. */
import { createHash } from 'node:crypto';
import { CommitLog } from '../../node/protocol/state/log/commit-log.ts';
import { appendLogEntries, type LogEntry, type LogPage } from '../../node/protocol/state/log/log-page.ts';

/** Commits of three records each, with a gap of seven sequences after each. */
export function testEntries(length: number, from = 0): readonly LogEntry[] {
  return Array.from({ length }, (_, i) => ({
    firstSequence: 10 * (from + i + 1),
    recordCount: 3,
    hash: sha256(Buffer.from(`\0${from + i}`)),
  }));
}

/**
 * @param oldestPageNumber earlier pages are dropped, and reading one throws
 * @param damaged the numbers of pages that cannot be read
 */
export function logOf(
  entries: readonly LogEntry[],
  oldestPageNumber = 0,
  damaged: readonly number[] = [],
): CommitLog {
  const pages = appendLogEntries(null, entries);
  const readOlderPage = (number: number): LogPage | null => {
    if (number < oldestPageNumber) throw new Error(`page ${number} was dropped`);
    return damaged.includes(number) ? null : (pages[number] ?? null);
  };
  return new CommitLog({ newestPage: pages.at(-1) as LogPage, oldestPageNumber, readOlderPage });
}

/** MTH of section 2.1. */
export function rfcRoot(leaves: readonly Uint8Array[]): Buffer {
  if (leaves.length === 1) return Buffer.from(leaves[0] as Uint8Array);
  const k = splitOf(leaves);
  return sha256(Buffer.concat([Buffer.of(1), rfcRoot(leaves.slice(0, k)), rfcRoot(leaves.slice(k))]));
}

/** PATH of section 2.1.1. */
export function rfcPath(m: number, leaves: readonly Uint8Array[]): readonly Buffer[] {
  if (leaves.length === 1) return [];
  const k = splitOf(leaves);
  return m < k
    ? [...rfcPath(m, leaves.slice(0, k)), rfcRoot(leaves.slice(k))]
    : [...rfcPath(m - k, leaves.slice(k)), rfcRoot(leaves.slice(0, k))];
}

/** SUBPROOF of section 2.1.2. */
export function rfcProof(m: number, leaves: readonly Uint8Array[], isOld = true): readonly Buffer[] {
  if (m === leaves.length) return isOld ? [] : [rfcRoot(leaves)];
  const k = splitOf(leaves);
  return m <= k
    ? [...rfcProof(m, leaves.slice(0, k), isOld), rfcRoot(leaves.slice(k))]
    : [...rfcProof(m - k, leaves.slice(k), false), rfcRoot(leaves.slice(0, k))];
}

function splitOf({ length }: readonly unknown[]): number {
  return 2 ** (31 - Math.clz32(length - 1));
}

function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest();
}
