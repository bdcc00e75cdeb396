/**
 * Checks an audit log (see audit-log.ts) without a running node. Each line is signed, and holds the hash of the line
 * before it in the field `previous`. The check verifies both. The command `aethel audit` uses this check.
 *
 * A place where lines are missing or changed is called a gap. An operator can acknowledge a gap, which appends a line
 * with the gap's id to the log. The id is a hash of the lines on both sides of the gap, so a gap that grows or moves
 * gets a new id and must be acknowledged again.
 */
import { hash } from 'node:crypto';
import {
  MAX_AUDIT_FILE_BYTES,
  parseAuditEntry,
  hashAuditLine,
  readAuditLines,
  INITIAL_HASH,
  type AuditEntry,
} from './audit-log.ts';

const GAP_ID_HEX_DIGITS = 32;

/** A problem that the check has found. */
export interface AuditProblem {
  /** Describes what is wrong, including the number of the line. */
  readonly text: string;
  /** The id by which an operator acknowledges the gap, or null if the problem cannot be acknowledged. */
  readonly gap: string | null;
}

export interface AuditReport {
  /** The number of lines in the checked file. */
  readonly lineCount: number;
  /** The problems that no operator has acknowledged. */
  readonly problems: readonly AuditProblem[];
  /** A description of each acknowledged gap, including who acknowledged it, when and why. */
  readonly acknowledged: readonly string[];
  /** The hash of the last line, or null if the log is empty. */
  readonly lastLineHash: string | null;
  /** The nodes that signed the lines, in order. There are several if the node lost its identity and got a new one. */
  readonly signers: readonly string[];
  /** Computes the id of the gap at the end of a log that should have ended in the line with the given hash. */
  readonly computeTrailingGapId: (expectedLastHash: string) => string;
}

interface LogLine {
  /** Names the line in messages, such as "line 3". */
  readonly location: string;
  readonly hash: string;
  /** The content of the line, or null if the line is malformed or its signature is invalid. */
  readonly entry: AuditEntry | null;
}

/**
 * Checks the audit log in `file`. If the log has been rotated, the previous file `<file>.1` is checked too.
 *
 * Anybody can sign a forged log with a key of their own, so the caller must also check the report's `signers`.
 */
export function checkAuditLog(file: string): AuditReport {
  const currentLines = readAuditLines(file).map((text, index) => parseLine(text, `line ${index + 1}`));
  // The very first line of a log has no predecessor, and refers to `INITIAL_HASH` instead.
  const isFirstFile = currentLines[0]?.entry?.previous === INITIAL_HASH;
  const olderTexts = isFirstFile ? [] : readAuditLines(`${file}.1`);
  const olderLines = olderTexts.map((text, index) =>
    parseLine(text, `line ${index + 1} of the previous file`),
  );
  const allLines = [...olderLines, ...currentLines];

  // Rotation deletes the oldest file, so the first line of the previous file may refer to a deleted line. This is
  // accepted only if the previous file is full. Only full files are rotated, so a smaller file has lost lines.
  const isOlderFileFull = computeFileBytes(olderTexts) > MAX_AUDIT_FILE_BYTES;
  const signers = listSigners(currentLines);
  const acknowledgementsByGap = collectAcknowledgements(allLines, signers.at(-1));

  const problems: AuditProblem[] = [];
  const acknowledged: string[] = [];
  for (const problem of findProblems(allLines, isOlderFileFull)) {
    const acknowledgement = problem.gap === null ? undefined : acknowledgementsByGap.get(problem.gap);
    if (acknowledgement === undefined) problems.push(problem);
    else acknowledged.push(`${describeProblem(problem)}: ${acknowledgement}`);
  }

  return {
    lineCount: currentLines.length,
    problems,
    acknowledged,
    lastLineHash: currentLines.at(-1)?.hash ?? null,
    signers,
    computeTrailingGapId: (expectedLastHash) => computeGapId('missing', allLines.at(-1), expectedLastHash),
  };
}

/** Formats a problem for the operator. The text is followed by `(gap <id>)` if the problem can be acknowledged. */
export function describeProblem({ text, gap }: AuditProblem): string {
  return gap === null ? text : `${text} (gap ${gap})`;
}

function parseLine(text: string, location: string): LogLine {
  return { location, hash: hashAuditLine(text), entry: parseAuditEntry(text) };
}

/** Returns the size of a file that consists of these lines, including one byte for each line break. */
function computeFileBytes(lines: readonly string[]): number {
  return lines.reduce((totalBytes, line) => totalBytes + Buffer.byteLength(line) + 1, 0);
}

/** Returns the signers of the valid lines in order, without consecutive repetitions. */
function listSigners(lines: readonly LogLine[]): readonly string[] {
  const signers: string[] = [];
  for (const { entry } of lines) {
    if (entry !== null && entry.node !== signers.at(-1)) signers.push(entry.node);
  }
  return signers;
}

/**
 * Returns a description of the first acknowledgement of each gap, keyed by the gap's id. Only acknowledgements by the
 * log's last signer count, because that node's signature covers the whole log.
 */
function collectAcknowledgements(
  lines: readonly LogLine[],
  lastSigner: string | undefined,
): ReadonlyMap<string, string> {
  const descriptionsByGap = new Map<string, string>();
  for (const { entry } of lines) {
    if (entry === null || entry.node !== lastSigner || entry.action !== 'acknowledge') continue;

    const gapId = entry.detail?.gap;
    if (typeof gapId !== 'string' || descriptionsByGap.has(gapId)) continue;

    const operator = JSON.stringify(entry.by);
    const time = JSON.stringify(entry.at);
    const reason = JSON.stringify(entry.detail?.reason);
    descriptionsByGap.set(gapId, `acknowledged by ${operator} at ${time}, reason ${reason}`);
  }
  return descriptionsByGap;
}

/**
 * Yields a problem for each invalid line, and for each break in the chain of hashes.
 *
 * @param mayContinueDeletedFile whether the first line may follow a file that the log rotation has deleted
 */
function* findProblems(lines: readonly LogLine[], mayContinueDeletedFile: boolean): Iterable<AuditProblem> {
  let lastValidLine: LogLine | undefined;

  for (const [index, line] of lines.entries()) {
    const { location, entry } = line;
    const previousLine = lines[index - 1];
    if (entry === null) {
      const gap = computeGapId('changed', previousLine, line.hash);
      yield { text: `${location} was changed, or is not complete`, gap };
      continue;
    }

    // An invalid line has been reported above, and must not cause a second problem. The line after it may therefore
    // refer either to the invalid line or to the last valid line.
    const followsLastValidLine = entry.previous === (lastValidLine?.hash ?? INITIAL_HASH);
    const followsPreviousLine = entry.previous === previousLine?.hash;
    const followsDeletedFile = index === 0 && mayContinueDeletedFile;
    if (!followsLastValidLine && !followsPreviousLine && !followsDeletedFile) {
      const text = `lines are missing before ${location}`;
      const previousSigner = lastValidLine?.entry?.node ?? entry.node;
      if (previousSigner === entry.node) {
        yield { text, gap: computeGapId('missing', previousLine, entry.previous) };
      } else {
        // The signer changes at this gap, so one of the two signers may be a forger. Such a gap cannot be acknowledged.
        yield { text: `${text}, and another node signed the line before it`, gap: null };
      }
    }

    lastValidLine = line;
  }
}

/**
 * Computes the id of a gap from the lines at its two ends.
 *
 * @param lineBefore the line before the gap, or undefined if the gap is at the start of the log
 * @param endHash the hash of the changed line, or of the last missing line
 */
function computeGapId(kind: 'changed' | 'missing', lineBefore: LogLine | undefined, endHash: string): string {
  const startHash = lineBefore?.hash ?? INITIAL_HASH;
  return hash('sha256', `${kind} ${startHash} ${endHash}`).slice(0, GAP_ID_HEX_DIGITS);
}
