/**
 * Implements `aethel audit`, which prints a node's audit log (the actions of its operators) and checks that no line was
 * changed or removed.
 *
 * Each line is signed, and contains the hash of the line before it. That chain cannot reveal that lines were cut off at
 * the end, so the node also publishes the hash of its last line to the cluster. A place where lines are missing or
 * changed is called a *gap*.
 */
import { join } from 'node:path';
import { readFileSync } from 'node:fs';
import { getErrorCode, CommandError, EXIT_CODE } from '../errors.ts';
import type { EntriesResponse } from '../http/schemas.ts';
import {
  checkAuditLog,
  describeProblem,
  type AuditProblem,
  type AuditReport,
} from '../observe/audit-check.ts';
import { AUDIT_FILE } from '../observe/audit-log.ts';
import type { NodeId } from '../protocol/ids.ts';
import { getAuditEndKey } from '../protocol/members/audit-end.ts';
import type { CommandContext, Command } from './command.ts';
import { escapeInvisibleCharacters } from './entry-commands.ts';
import { fetchNodeStatus } from './node-commands.ts';
import { readLocalSetting } from './settings.ts';

/** The published hash may be up to this many lines behind the end of the log. */
const MAX_UNPUBLISHED_LINES = 20;

export const AUDIT_COMMAND: Command = {
  name: 'audit',
  summary: 'print the audit log of operator actions on a node, and check that the log was not altered',
  args: '[file]',
  options: [
    [
      '--acknowledge <gap>',
      'record in the log that you know of this gap; the gap is still reported, but no longer fails the check',
    ],
    ['--reason <text>', 'why the lines are missing; needed with --acknowledge'],
  ],
  needsNode: true,
  help:
    'Without a file, reads the audit log of the local node, and compares its end with the last line that the ' +
    'cluster recorded. Exits with 7 if lines were changed or are missing, and no operator has acknowledged that ' +
    'gap.',
  examples: [
    'aethel audit',
    'aethel audit copy-of-audit.jsonl',
    'aethel audit --acknowledge GAP --reason "new disk"',
  ],
  run: runAudit,
};

async function runAudit(context: CommandContext): Promise<number> {
  // Without a file argument, the command checks the log of the running node.
  const [fileArgument] = context.args;
  const isNodeLog = fileArgument === undefined;
  const status = isNodeLog ? await fetchNodeStatus(context.createClient()) : null;
  const file = fileArgument ?? getAuditLogPath(status?.slot ?? null);

  const logText = readAuditLog(file, { mayBeAbsent: isNodeLog });
  const report = checkAuditLog(file);
  const problems = [...report.problems];
  if (status !== null) {
    const publishedHash = await fetchPublishedHash(context, status.peer_id);
    if (publishedHash !== null)
      problems.push(...checkEndOfLog(report, logText, publishedHash, status.peer_id));
  }

  if (context.getOption('acknowledge') !== undefined) return acknowledgeGap(context, problems);

  // A tampered file could use terminal escape sequences to hide lines or the result of the check.
  const escapedLines = logText.split('\n').map(escapeInvisibleCharacters);
  await context.write(escapedLines.join('\n'));

  // An acknowledged gap does not affect the exit code. It is therefore printed even with `--json`, so that it is not
  // overlooked.
  for (const gap of report.acknowledged) context.warn(escapeInvisibleCharacters(gap));
  if (!context.isJson) context.warn(describeResult(report, problems));
  return problems.length === 0 ? EXIT_CODE.ok : EXIT_CODE.negativeResult;
}

/** Compares the end of a node's log with the hash that the node published, and returns the problems. */
function checkEndOfLog(
  report: AuditReport,
  logText: string,
  publishedHash: string,
  nodeId: string,
): readonly AuditProblem[] {
  const problems: AuditProblem[] = [];

  const hasPublishedLine =
    publishedHash === report.lastLineHash || hasRecentLineAfter(logText, publishedHash);
  if (!hasPublishedLine) {
    problems.push({
      text: 'the last lines are missing: the cluster recorded a different last line',
      // The id with which an operator can acknowledge this gap.
      gap: report.computeTrailingGapId(publishedHash),
    });
  }

  // Checking the signer of the last line is enough, because the chain of hashes ties all earlier lines to that line.
  if (report.lineCount > 0 && report.signers.at(-1) !== nodeId)
    problems.push({ text: 'the last line is not signed by this node', gap: null });
  return problems;
}

/**
 * Returns whether the line with the given hash is near the end of the log, but is not the last line. That is normal
 * while the hash of the last line has not been published yet.
 */
function hasRecentLineAfter(logText: string, lineHash: string): boolean {
  const recentLines = logText.trimEnd().split('\n').slice(-MAX_UNPUBLISHED_LINES);
  return recentLines.some((line) => line.includes(`"previous":"${lineHash}"`));
}

function describeResult(report: AuditReport, problems: readonly AuditProblem[]): string {
  if (problems.length > 0) return problems.map(describeProblem).join('\n');

  const verdict =
    report.acknowledged.length === 0 ? 'all genuine' : 'genuine apart from the acknowledged gaps';
  const signedBy = report.lineCount === 0 ? '' : `, signed by ${report.signers.join(' and ')}`;
  return `${report.lineCount} lines, ${verdict}${signedBy}`;
}

/**
 * Makes the node record that an operator knows about a gap. The operator must give the id of the gap, so a gap that
 * appeared after they looked at the log is not acknowledged by accident.
 */
async function acknowledgeGap(context: CommandContext, problems: readonly AuditProblem[]): Promise<number> {
  const gap = context.getOption('acknowledge');
  const reason = context.getOption('reason');
  if (context.args.length > 0)
    throw new CommandError(
      '--acknowledge works on the log of a running node, not on a file; omit the file argument',
    );
  if (reason === undefined)
    throw new CommandError('--acknowledge needs --reason TEXT, which explains why the lines are missing');

  const problem = problems.find((candidate) => candidate.gap === gap);
  if (problem === undefined)
    throw new CommandError(
      'the audit log has no such gap, or the gap is already acknowledged; `aethel audit` lists the gaps',
    );

  const body = JSON.stringify({ gap, reason });
  const response = await context.createClient().request('/api/lattice/audit/gaps', { method: 'POST', body });
  context.printResult(`acknowledged: ${describeProblem(problem)}`, JSON.parse(response.text));
  return EXIT_CODE.ok;
}

/** Fetches the hash that the node last published for the end of its log. Returns null if it has published none. */
async function fetchPublishedHash(context: CommandContext, nodeId: string): Promise<string | null> {
  // The node publishes the hash as the field `last` of a reserved key, which is a key for the cluster's own data.
  const prefix = encodeURIComponent(getAuditEndKey(nodeId as NodeId));
  const response = await context
    .createClient()
    .request(`/api/lattice/state?entries=1&reserved=1&prefix=${prefix}`);

  const { entries } = JSON.parse(response.text) as EntriesResponse;
  const value = entries[0]?.value as { readonly last?: unknown } | undefined;
  return typeof value?.last === 'string' ? value.last : null;
}

/**
 * Returns the path of the audit log of the node on this machine.
 *
 * @param slot The number of the node's directory on a volume that replicas share, or null if it uses no such volume.
 */
function getAuditLogPath(slot: number | null): string {
  const stateDir =
    slot === null
      ? readLocalSetting('AETHEL_STATE_DIR')
      : join(readLocalSetting('AETHEL_STATE_SLOTS') ?? '', `slot-${slot}`);
  return join(stateDir ?? '', AUDIT_FILE);
}

/**
 * Reads a log. With `mayBeAbsent`, a missing file counts as empty, because a node has no log before the first action.
 */
function readAuditLog(file: string, options: { readonly mayBeAbsent: boolean }): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if (options.mayBeAbsent && getErrorCode(error) === 'ENOENT') return '';
    throw new CommandError(
      `${file} cannot be read (${getErrorCode(error)}); check the path and permissions of the audit log`,
      EXIT_CODE.store,
    );
  }
}
