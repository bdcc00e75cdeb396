/**
 * Checks an audit log (audit-log.ts) offline: the signature of each line, and that none is missing before it.
 *
 * A place with missing or changed lines is a *gap*. An operator can acknowledge one, which adds a line with the gap's
 * id to the log. The id is a hash of what stands on both sides of the gap. So a gap that grows or moves is a new one.
 */
import { hash } from 'node:crypto';
import { BYTES_MAX, entryOf, hashOf, linesOf, NOTHING, type Entry } from './audit-log.ts';

/** One finding of the offline check. An operator acknowledges it by the id in `gap`, if it has one. */
export interface AuditProblem {
  /** what is wrong, with the number of the line */
  readonly text: string;
  /** 32 hex digits; null: the problem cannot be acknowledged */
  readonly gap: string | null;
}

export interface AuditReport {
  readonly lines: number;
  /** what nobody has acknowledged */
  readonly problems: readonly AuditProblem[];
  /** the other gaps, each with who acknowledged it, when and why */
  readonly acknowledged: readonly string[];
  /** hash of the last line; null: there is none */
  readonly last: string | null;
  /** the nodes that signed the lines, in that order. There are several if the node lost its identity */
  readonly signers: readonly string[];
  /** the id of the gap at the end, if the log should end in a line with this hash */
  readonly gapUpTo: (last: string) => string;
}

interface Line {
  readonly place: string;
  readonly hash: string;
  /** null: the line is not genuine */
  readonly entry: Entry | null;
}

/**
 * The first line may continue the previous file, `<file>.1`, which is then checked too. Anybody can sign a log with a
 * key of their own, so the caller must look at `signers`.
 */
export function checkAuditLog(file: string): AuditReport {
  const current = linesOf(file).map((text, i) => lineOf(text, `line ${i + 1}`));
  const older = current[0]?.entry?.previous === NOTHING ? [] : linesOf(`${file}.1`);
  const lines = [...older.map((text, i) => lineOf(text, `line ${i + 1} of the previous file`)), ...current];
  // Only a full file is renamed. A smaller one that continues an even older file has lost its first lines.
  const isFull = older.reduce((bytes, text) => bytes + Buffer.byteLength(text) + 1, 0) > BYTES_MAX;
  const nodes = current.flatMap(({ entry }) => entry?.node ?? []);
  const signers = nodes.filter((node, i) => node !== nodes[i - 1]);
  const acknowledgements = acknowledgementsIn(lines, signers.at(-1));
  const problems: AuditProblem[] = [];
  const acknowledged: string[] = [];
  for (const problem of problemsIn(lines, isFull)) {
    const how = problem.gap === null ? undefined : acknowledgements.get(problem.gap);
    if (how === undefined) problems.push(problem);
    else acknowledged.push(`${describeProblem(problem)}: ${how}`);
  }
  return {
    lines: current.length,
    problems,
    acknowledged,
    last: current.at(-1)?.hash ?? null,
    signers,
    gapUpTo: (last) => gapOf('missing', lines.at(-1), last),
  };
}

/** One line for the operator: the text, then `(gap <id>)` if the problem can be acknowledged. */
export function describeProblem({ text, gap }: AuditProblem): string {
  return gap === null ? text : `${text} (gap ${gap})`;
}

function lineOf(text: string, place: string): Line {
  return { place, hash: hashOf(text), entry: entryOf(text) };
}

/** By the id of the gap. Only the last signer counts, because its signature covers the whole log. */
function acknowledgementsIn(lines: readonly Line[], signer: string | undefined): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const { entry } of lines) {
    if (entry === null || entry.node !== signer || entry.action !== 'acknowledge') continue;
    const { gap, reason } = entry.detail ?? {};
    if (typeof gap !== 'string' || found.has(gap)) continue;
    const [by, at, why] = [entry.by, entry.at, reason].map((field) => JSON.stringify(field));
    found.set(gap, `acknowledged by ${by} at ${at}, reason ${why}`);
  }
  return found;
}

/** @param mayBeginLate the first line may continue a file that the rotation removed */
function* problemsIn(lines: readonly Line[], mayBeginLate: boolean): Iterable<AuditProblem> {
  let genuine: Line | undefined;
  for (const [i, line] of lines.entries()) {
    const { place, entry } = line;
    const before = lines[i - 1];
    if (entry === null) {
      yield { text: `${place} was changed, or is not complete`, gap: gapOf('changed', before, line.hash) };
      continue;
    }
    // A line that was cut off is reported above. The next one may continue the line before it.
    const isChained = entry.previous === (genuine?.hash ?? NOTHING) || entry.previous === before?.hash;
    if (!isChained && !(i === 0 && mayBeginLate)) {
      const text = `lines are missing before ${place}`;
      // Another key may have signed forged lines in place of the missing ones. Nobody may vouch for those.
      yield (genuine?.entry ?? entry).node === entry.node
        ? { text, gap: gapOf('missing', before, entry.previous) }
        : { text: `${text}, and another node signed the line before it`, gap: null };
    }
    genuine = line;
  }
}

/** @param end the hash of the changed line, or of the last missing one */
function gapOf(kind: 'changed' | 'missing', before: Line | undefined, end: string): string {
  return hash('sha256', `${kind} ${before?.hash ?? NOTHING} ${end}`).slice(0, 32);
}
