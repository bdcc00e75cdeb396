/** Implements the command `merge`, which combines the results of a sweep's shards into one report and one verdict. */
import { existsSync, globSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { UsageError } from '../../core/util/usage-error.ts';
import { SHARED_FOLDER } from '../../report/shared/folder.ts';
import { OTHER_SHARDS_TEXT } from './coverage.ts';
import { readSweepSummary, SUMMARY_FILE } from './report-files.ts';
import { toSharedSummary } from './shared-summary.ts';
import { getTexts } from './summary.ts';
import type { BaselineEntrySummary, SweepSummary } from './summary.ts';
import { decideVerdict } from './verdict.ts';

/** The first of these statuses that any shard gives to an entry of the baseline is the merged status. */
const ENTRY_STATUS_PRECEDENCE = ['occurs', 'undecided', 'gone', 'elsewhere', 'unknown'] as const;

/**
 * Reads the summaries of shards. Each directory is that of one shard, or has such directories one or two levels below.
 *
 * @throws UsageError if a directory has no summary.
 * @throws BadFileError if a summary is invalid.
 */
export function readShardSummaries(directories: readonly string[]): readonly SweepSummary[] {
  const files = directories.flatMap((directory) => {
    const patterns = ['', '*/', '*/*/'].map((prefix) => `${prefix}${SUMMARY_FILE}`);
    const names = existsSync(directory) ? globSync(patterns, { cwd: directory }) : [];
    if (names.length === 0)
      throw new UsageError(`${directory} has no results of a shard. Pass the directories of the shards`);
    // The link `latest` leads to one of the other directories.
    return names.map((name) => realpathSync(path.join(directory, name)));
  });

  // A shard whose local summary is present must not count again with its shared one.
  const sharedCopies = files.map((file) => path.join(path.dirname(file), SHARED_FOLDER, SUMMARY_FILE));
  return [...new Set(files).difference(new Set(sharedCopies))].map(readSweepSummary);
}

/**
 * Merges the shards of one sweep. The result passes only if every shard is present and has passed.
 *
 * @throws UsageError if the summaries belong to different sweeps.
 */
export function mergeSummaries(shards: readonly SweepSummary[]): SweepSummary {
  return { ...mergeShards(shards), shared: getTexts(mergeShards(shards.map(toSharedSummary))) };
}

function mergeShards(unsortedShards: readonly SweepSummary[]): Omit<SweepSummary, 'shared'> {
  const shards = unsortedShards.toSorted((a, b) => a.shard.index - b.shard.index);
  const [firstShard] = shards;
  const indexes = new Set(shards.map(({ shard }) => shard.index));
  const isOneSweep = shards.every(
    ({ target, shard }) => target === firstShard?.target && shard.count === firstShard.shard.count,
  );
  if (firstShard === undefined || !isOneSweep || indexes.size < shards.length) {
    const names = shards.map(({ target, shard }) => `${target} ${shard.index}/${shard.count}`).join(', ');
    throw new UsageError(
      `these results are not the shards of one sweep: ${names}. Pass each shard exactly once`,
    );
  }

  const { count } = firstShard.shard;
  const missingIndexes = Array.from({ length: count }, (_, index) => index + 1).filter(
    (index) => !indexes.has(index),
  );
  const findings = shards.flatMap((shard) => shard.findings);
  const collectLines = (select: (shard: SweepSummary) => readonly string[]): string[] => [
    ...new Set(shards.flatMap(select)),
  ];

  return {
    target: firstShard.target,
    seed: firstShard.seed,
    shard: { index: 1, count: 1 },
    verdict: decideVerdict({
      findings,
      isCovered: missingIndexes.length === 0 && shards.every(({ verdict }) => verdict === 'pass'),
      hasGivenUp: shards.some(({ verdict }) => verdict === 'error'),
      isInterrupted: false,
    }),
    durationMs: Math.max(...shards.map(({ durationMs }) => durationMs)),
    trials: shards.flatMap(({ trials }) => trials),
    findings,
    baselineEntries: missingIndexes.length === 0 ? mergeBaselineEntries(shards) : [],
    uncheckedItems: collectLines(({ uncheckedItems }) => uncheckedItems).filter(
      (item) => !item.endsWith(OTHER_SHARDS_TEXT),
    ),
    callErrors: collectLines(({ callErrors }) => callErrors),
    remarks: [
      ...missingIndexes.map(
        (index) => `The results of shard ${index}/${count} are missing. Check that its job has ended.`,
      ),
      ...shards.flatMap(({ shard, remarks }) =>
        remarks.map((remark) => `Shard ${shard.index}/${count}: ${remark}`),
      ),
    ],
  };
}

function mergeBaselineEntries(shards: readonly SweepSummary[]): readonly BaselineEntrySummary[] {
  const entries = shards.flatMap(({ baselineEntries }) => baselineEntries);
  return Array.from(
    Map.groupBy(entries, ({ description }) => description),
    ([description, sameEntries]) => {
      const status = ENTRY_STATUS_PRECEDENCE.find((candidate) =>
        sameEntries.some((entry) => entry.status === candidate),
      );
      return { description, status: status ?? 'unknown' };
    },
  );
}
