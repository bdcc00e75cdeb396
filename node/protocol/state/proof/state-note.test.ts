/**
 * `node/test/vectors/note-v1.json`: signed notes, and pairs that contradict each other.
 */
import { readFileSync } from 'node:fs';
import { testCommits, testIdentity } from '../../../../test/support/records.ts';
import { AuthorLog } from '../log/author-log.ts';
import { areContradictory, extractClaimFromNote, extractClaimFromRecord } from '../log/contradiction.ts';
import { createDraftRecord, type VerifiedRecord } from '../record.ts';
import { signNote, formatVerifierKey } from './signed-note.ts';
import { readStateNote, writeStateNote } from './state-note.ts';
import type { Digest } from '../../ids.ts';

interface NoteVectors {
  /** for tools that verify signed notes */
  readonly verifier_key: string;
  readonly notes: readonly string[];
  /** in hex */
  readonly records: readonly string[];
  /** places of notes and then records, of which two prove that the node equivocated */
  readonly contradictions: readonly (readonly [number, number])[];
}

const FILE = new URL('../../../test/vectors/note-v1.json', import.meta.url);
const ada = testIdentity(1);
const ROOT = 'ab'.repeat(32) as Digest;
const said = { size: 3, root: ROOT, timestamp: 1_767_225_600_000 };

/** The same log, continued in two ways: as after a second process began with a copy of the store. */
const one = commit('one');
const other = commit('two');
const notes = [
  writeStateNote({ ...said, log: null }, ada),
  writeStateNote({ ...said, log: one.end }, ada),
  writeStateNote({ ...said, log: other.end }, ada),
];
const claims = [...notes.map((note) => extractClaimFromNote(readStateNote(note))), one.claim, other.claim];

it('the vectors of notes are kept to', () => {
  const pairs = claims.flatMap((first, i) =>
    claims.flatMap((second, j): [number, number][] =>
      i < j && first !== null && second !== null && areContradictory(first, second) ? [[i, j]] : [],
    ),
  );
  const made: NoteVectors = {
    verifier_key: formatVerifierKey(`aethel/note/v1/${ada.id}`, ada.id),
    notes,
    records: [one, other].map(({ record }) => Buffer.from(record.bytes).toString('hex')),
    contradictions: pairs,
  };
  expect(made).toEqual(JSON.parse(readFileSync(FILE, 'utf8')));
  expect(pairs).toEqual([
    [1, 2],
    [1, 4],
    [2, 3],
    [3, 4],
  ]);
});

describe('a note', () => {
  it('says what was signed', () => {
    expect(readStateNote(notes[1] ?? '')).toEqual({ ...said, peerId: ada.id, log: one.end });
    expect(readStateNote(notes[0] ?? '').log).toBeNull();
  });

  it('is refused when a character differs, when another node signed it, or when it has other lines', () => {
    const [, note = ''] = notes;
    const name = `aethel/note/v1/${ada.id}`;
    const wrongs = [
      note.replace('\n3\n', '\n4\n'),
      note.replace(/\n$/, ''),
      `${note}\n`,
      note.replaceAll(ada.id, testIdentity(2).id),
      signNote(`${name}\nhello\n`, name, ada),
      signNote(`${name}\n3\n`, name, testIdentity(2)),
      '',
    ];
    for (const wrong of wrongs) expect(() => readStateNote(wrong)).toThrow('codec: ');
  });
});

describe('claims of an honest log', () => {
  it('never contradict each other', () => {
    const log = testCommits(ada, [1, 3, 16]).flat().map(extractClaimFromRecord);
    for (const first of log) for (const second of log) expect(areContradictory(first, second)).toBe(false);
  });

  it('say nothing about another author', () => {
    expect(areContradictory(one.claim, { ...other.claim, author: testIdentity(2).id })).toBe(false);
  });
});

function commit(value: string) {
  const log = new AuthorLog(ada.id, (bytes) => ada.sign(bytes));
  const stamp = { wallMs: 1_000, counter: 0 };
  const draft = createDraftRecord({
    key: 'key',
    value: `"${value}"`,
    dot: { author: ada.id, sequence: 7 },
    context: [],
    stamp,
  });
  log.seal([draft]);
  const record = draft as unknown as VerifiedRecord;
  return { end: log.end, record, claim: extractClaimFromRecord(record) };
}
