/** Checks whether signed notes and records make contradictory claims about their author's log. */
import { CodecError } from '../node/protocol/codec.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import {
  doContradict,
  isOutOfOrder,
  claimOfNote,
  claimOfRecord,
  claimOfStatement,
  type CommitClaim,
} from '../node/protocol/state/log/contradiction.ts';
import { decodeRecord, verifyRecord } from '../node/protocol/state/record.ts';
import { readStateNote } from '../node/protocol/state/proof/state-note.ts';

interface Told {
  /** one line about what was read */
  readonly text: string;
  readonly signer: NodeId;
  /** null: it says nothing of a log */
  readonly story: CommitClaim | null;
}

export type StoriesVerdict =
  | { readonly ok: true; readonly lines: readonly string[]; readonly hasContradiction: boolean }
  /** a sentence */
  | { readonly ok: false; readonly reason: string };

/**
 * @param texts each a signed note, or evidence in hex, as in the event `equivocation`
 * @param signer who must have signed all of them; null: anybody
 */
export function judgeStories(texts: readonly string[], signer: NodeId | null): StoriesVerdict {
  const told: Told[] = [];
  for (const text of texts) {
    try {
      told.push(tellOf(text));
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      return { ok: false, reason: `File ${told.length + 1} is not genuine: ${error.reason}.` };
    }
  }
  const other = told.find((one) => signer !== null && one.signer !== signer);
  if (other !== undefined) return { ok: false, reason: `Signed by ${other.signer}, not by ${signer}.` };
  const lines = told.map(({ text }) => text);
  const stories = told.flatMap(({ story }) => story ?? []);
  for (const [i, one] of stories.entries()) {
    const lie = stories.slice(i + 1).find((another) => doContradict(one, another));
    if (lie === undefined) continue;
    const sequence = Math.max(one.first, lie.first);
    lines.push(`contradiction: ${one.author} signed two commits with the sequence ${sequence}`);
    return { ok: true, lines, hasContradiction: true };
  }
  for (const before of stories) {
    const next = stories.find((another) => isOutOfOrder(before, another));
    if (next === undefined) continue;
    lines.push(
      `contradiction: ${next.author} chained the sequence ${next.first} after the sequence ${before.last}`,
    );
    return { ok: true, lines, hasContradiction: true };
  }
  if (told.length > 1) lines.push('no contradiction');
  return { ok: true, lines, hasContradiction: false };
}

function tellOf(text: string): Told {
  if (/^[0-9a-f]+\s*$/.test(text)) {
    const bytes = Buffer.from(text.trim(), 'hex');
    const story = claimOfStatement(bytes);
    if (story !== null) {
      const { author, first, last } = story;
      return { text: `commit of records ${first} to ${last} of ${author}`, signer: author, story };
    }
    const record = verifyRecord(decodeRecord(bytes));
    if (record === null) throw new CodecError('record that its author did not sign');
    const { author, sequence } = record.dot;
    return { text: `record ${sequence} of ${author}`, signer: author, story: claimOfRecord(record) };
  }
  const note = readStateNote(text);
  const { peerId, root, size, timestamp, log } = note;
  const end = log === null ? 'no log' : `log up to ${log.sequence}`;
  return {
    text: `note of ${peerId} at ${timestamp}: root ${root}, ${size} keys, ${end}`,
    signer: peerId,
    story: claimOfNote(note),
  };
}
