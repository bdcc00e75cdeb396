/**
 * A command-line tool that verifies signed data from a node offline: `node scripts/verify-proof.ts proof.json`. The
 * tool needs only the signed data and the public key of the expected signer. It needs no node, network or
 * configuration.
 *
 * It accepts four kinds of input, which `HELP` describes for the user:
 *
 * - A proof document proves the state of one key against a node's signed Merkle root. This file checks it.
 * - Notes (a node's signed summaries of its state) and records in hex are checked by contradictions.ts.
 * - Checkpoints (the signed size and root of a node's log) are checked by checkpoints.ts.
 * - Acknowledgements (signed statements that nodes have stored a write) are checked by acknowledgements.ts.
 */
import { createReadStream } from 'node:fs';
import { parseArgs } from 'node:util';
import { isNodeId, toNodeId, type NodeId } from '../node/protocol/ids.ts';
import { isExpiryTombstone } from '../node/protocol/state/expiry.ts';
import { listCompetingRecords } from '../node/protocol/state/key-view.ts';
import {
  verifyProofDocument,
  type DocumentVerificationResult,
} from '../node/protocol/state/proof/proof-document.ts';
import { verifyAcknowledgements } from './acknowledgements.ts';
import { verifyCheckpoints } from './checkpoints.ts';
import { checkForContradictions, type ContradictionVerdict } from './contradictions.ts';
import { UsageError } from '../chaos/core/util/usage-error.ts';

const HELP = `Usage: node scripts/verify-proof.ts [options] [FILE...]

Verifies the state of one key without contacting a node. It checks the node's signature
over the root, the Merkle path from the root to the key, every record's id and its
author's signature, and which record wins.

FILE holds a proof document, or the API's response to a read with proof=1, of which
only the document in its field "proof" is checked. "-" or nothing reads standard input.

FILE may also hold a signed note, or the API's response to GET /api/lattice/state?note=1.
With several notes, the script reports whether their node has contradicted
itself. You can mix notes with evidence in hex from the event "equivocation".

FILEs may also hold responses to GET /api/lattice/log of one node, the oldest first.
Each must prove that it continues the one before (from=). With proof documents among
them, a response must also prove that the log has each winning record (sequence=).

FILE may also hold the API's response to a write with signatures=1. The script lists the
nodes that signed that they have the write on disk.

  --peer-id ID      the node that must have signed (12D3KooW…)
  --public-key HEX  that node's Ed25519 public key as 64 hex digits, instead of --peer-id
  --author ID       the node that must have written the winning record
  --help            this text

Without --peer-id or --public-key, any signer is accepted and printed; make sure that you
trust that node.

Exit status: 0 valid, 1 invalid, 2 wrong usage or nothing to read, 3 contradiction.`;

const EXIT_VALID = 0;
const EXIT_INVALID = 1;
const EXIT_USAGE = 2;
const EXIT_CONTRADICTION = 3;
/**
 * The size limit for one input file, 128 MiB. The largest proof document fits: it has 1024 records, each of which takes
 * 77 kB in base64.
 */
const MAX_INPUT_BYTES = 134_217_728;

const INVALID_INPUT_ADVICE =
  'Do not rely on this input. Check that it is the unedited JSON response of a node, such as a proof of a key, ' +
  'or request it again. --help lists the accepted inputs.';

/** The warning that follows the signer's id if the user has not named an expected signer. */
const UNCHECKED_SIGNER_WARNING = ' (no --peer-id was given: make sure that you trust this node)';

type ValidDocumentVerdict = Extract<DocumentVerificationResult, { ok: true }>;

/** The nodes that the user expects. Null means that any node is accepted. */
interface ExpectedNodes {
  /** The node that must have signed the input. */
  readonly signer: NodeId | null;
  /** The node that must have written the winning record, which is the record that determines the key's state. */
  readonly author: NodeId | null;
}

interface InputFile {
  readonly text: string;
  /** The parsed text, or undefined if the text is not JSON. */
  readonly json: unknown;
  /** The kinds of signed data that the JSON contains. See `listContentKinds`. */
  readonly kinds: readonly string[];
}

async function main(args: readonly string[]): Promise<number> {
  try {
    const { values, positionals, tokens } = parseCommandLine(args);

    // For a repeated option, `parseArgs` keeps only the last value, so the earlier values would go unchecked.
    const optionNames = tokens.filter((token) => token.kind === 'option').map((token) => token.name);
    const repeatedOption = optionNames.find((name, index) => optionNames.indexOf(name) < index);
    if (repeatedOption !== undefined) throw new UsageError(`give --${repeatedOption} only once`);

    if (values.help === true) {
      console.log(HELP);
      return EXIT_VALID;
    }

    const signer = parseExpectedSigner(values['peer-id'], values['public-key']);
    const author = values.author === undefined ? null : parseNodeId(values.author, '--author');

    const files = positionals.length === 0 ? ['-'] : positionals;
    const texts: string[] = [];
    for (const file of files) texts.push(await readInput(file));

    return verifyInputs(texts.map(parseInput), { signer, author });
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`${error.message}\nTry --help.`);
    return EXIT_USAGE;
  }
}

/** Chooses the check that fits the kind of input, prints the result, and returns the exit code. */
function verifyInputs(inputs: readonly InputFile[], expected: ExpectedNodes): number {
  // Only one kind of data is checked in each file. If a file had two kinds, a valid part could hide a forged part.
  const hasMixedFile = inputs.some(({ kinds }) => kinds.length > 1);
  if (hasMixedFile)
    return reportInvalid(
      'A file mixes several kinds of signed data. ' +
        'Put each proof, note, checkpoint or write response in a file of its own.',
    );

  if (inputs.some(hasCheckpoint)) {
    if (expected.author !== null) throw new UsageError('--author cannot be used with checkpoints');

    const logResponses = inputs.filter(hasCheckpoint).map(({ json }) => json);
    const documents = inputs
      .filter((input) => !hasCheckpoint(input))
      .map(({ json }) => extractProofDocument(json));
    return reportContradictionVerdict(verifyCheckpoints(logResponses, documents, expected.signer));
  }

  // Notes and records in hex are evidence that can be compared across files. Any other input must be a single file.
  const [firstInput] = inputs;
  const evidenceTexts = inputs.map(findNoteOrHexEvidence).filter((text) => text !== null);
  const hasEvidence = evidenceTexts.length > 0;
  const isWriteResponse = firstInput?.kinds[0] === 'acks';
  if (expected.author !== null && (hasEvidence || isWriteResponse))
    throw new UsageError('--author can be used only with a proof document');

  if (hasEvidence || inputs.length > 1) {
    if (evidenceTexts.length < inputs.length)
      throw new UsageError(
        'proofs and write responses must be verified one at a time; only notes and records can be compared',
      );
    return reportContradictionVerdict(checkForContradictions(evidenceTexts, expected.signer));
  }

  if (isWriteResponse) return reportAcknowledgements(firstInput.json, expected.signer);

  const verdict = verifyProof(firstInput?.json, expected);
  if (!verdict.ok) return reportInvalid(verdict.reason);
  console.log(formatProofReport(verdict, expected.signer !== null));
  return EXIT_VALID;
}

function parseInput(text: string): InputFile {
  const json = tryParseJson(text);
  return { text, json, kinds: listContentKinds(json) };
}

function hasCheckpoint(input: InputFile): boolean {
  return input.kinds.includes('checkpoint');
}

/** Returns the file's signed note or its evidence in hex, or null if the file holds something else, such as a proof. */
function findNoteOrHexEvidence({ text, json }: InputFile): string | null {
  const looksLikeJson = text.trimStart().startsWith('{');
  if (!looksLikeJson) {
    const isNoteOrHex = /^(aethel\/note\/|[0-9a-f]+\s*$)/.test(text);
    return isNoteOrHex ? text : null;
  }

  // A response of the API has the note in a field.
  if (typeof json !== 'object' || json === null || !('note' in json)) return null;
  return typeof json.note === 'string' ? json.note : null;
}

/** Parses JSON, and returns undefined if the text is not JSON. */
function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Lists the kinds of signed data in a file. Each kind is recognised by, and named after, a field of the JSON:
 *
 * - `proof`: a response that contains a proof document
 * - `path`: a proof document on its own
 * - `note`: a response that contains a signed note
 * - `checkpoint`: a response that contains a checkpoint of a node's log
 * - `acks`: a response to a write, with acknowledgements
 */
function listContentKinds(json: unknown): readonly string[] {
  if (typeof json !== 'object' || json === null) return [];

  const kinds = ['proof', 'path', 'note', 'checkpoint'].filter((field) => field in json);
  const isWriteResponse = 'acks' in json || 'acknowledgements' in json;
  if (isWriteResponse) kinds.push('acks');
  return kinds;
}

/** Prints why the input is invalid, and returns the exit code. */
function reportInvalid(reason: string): number {
  console.log(`invalid: ${reason}`);
  console.error(INVALID_INPUT_ADVICE);
  return EXIT_INVALID;
}

/** Verifies the response to a write, prints the nodes that have stored the write, and returns the exit code. */
function reportAcknowledgements(json: unknown, expectedSigner: NodeId | null): number {
  const verdict = verifyAcknowledgements(json, expectedSigner);
  if (!verdict.ok) return reportInvalid(verdict.reason);

  console.log('valid: these nodes signed that they have the write on disk (make sure that they are members)');
  for (const holder of verdict.holders) console.log(`signed: ${holder}`);
  for (const version of verdict.versions) console.log(`version: ${version}`);
  return EXIT_VALID;
}

/** Prints the result of a check of notes, records or checkpoints, and returns the exit code. */
function reportContradictionVerdict(verdict: ContradictionVerdict): number {
  if (!verdict.ok) return reportInvalid(verdict.reason);
  console.log(verdict.lines.join('\n'));
  return verdict.hasContradiction ? EXIT_CONTRADICTION : EXIT_VALID;
}

function parseCommandLine(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      tokens: true,
      allowPositionals: true,
      options: {
        help: { type: 'boolean', short: 'h' },
        'peer-id': { type: 'string' },
        'public-key': { type: 'string' },
        author: { type: 'string' },
      },
    });
  } catch (error) {
    throw new UsageError(getErrorMessage(error));
  }
}

/** Returns the signer that `--peer-id` or `--public-key` names, or null if neither option was given. */
function parseExpectedSigner(peerId: string | undefined, publicKey: string | undefined): NodeId | null {
  if (peerId !== undefined && publicKey !== undefined)
    throw new UsageError('--peer-id and --public-key are alternatives; give only one');

  if (peerId !== undefined) return parseNodeId(peerId, '--peer-id');
  if (publicKey === undefined) return null;

  if (!/^[0-9a-f]{64}$/i.test(publicKey)) throw new UsageError('--public-key must be 64 hex digits');
  return toNodeId(Buffer.from(publicKey, 'hex'));
}

function parseNodeId(text: string, option: string): NodeId {
  if (!isNodeId(text)) throw new UsageError(`${option} must be the peer id of an Ed25519 key (12D3KooW…)`);
  return text;
}

/** Reads a file as text, or reads standard input if the file is `-`. */
async function readInput(file: string): Promise<string> {
  if (file === '-' && process.stdin.isTTY)
    throw new UsageError('nothing to read: give a file, or pipe one in');

  const chunks: Buffer[] = [];
  let totalBytes = 0;
  try {
    const stream: AsyncIterable<Buffer> = file === '-' ? process.stdin : createReadStream(file);
    for await (const chunk of stream) {
      totalBytes += chunk.length;
      if (totalBytes > MAX_INPUT_BYTES)
        throw new UsageError(`${file} is larger than the limit of ${MAX_INPUT_BYTES} bytes`);
      chunks.push(chunk);
    }
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`cannot read ${file}: ${getErrorMessage(error)}`);
  }
  return Buffer.concat(chunks).toString('utf8');
}

/** Verifies a proof document, and checks that its signer and its winning record's author are the expected nodes. */
function verifyProof(json: unknown, expected: ExpectedNodes): DocumentVerificationResult {
  if (json === undefined)
    return {
      ok: false,
      reason: 'The input is not JSON. Pass a proof document, or the response to a read with proof=1.',
    };

  const verdict = verifyProofDocument(extractProofDocument(json), expected.signer);
  if (!verdict.ok || expected.author === null) return verdict;
  if (verdict.winner === null)
    return { ok: false, reason: `The key has no record, so it was not written by ${expected.author}.` };

  // A record's `dot` holds its author and the author's sequence number.
  const actualAuthor = verdict.winner.dot.author;
  if (actualAuthor === expected.author) return verdict;
  return { ok: false, reason: `The record was written by ${actualAuthor}, not by ${expected.author}.` };
}

/** Returns the field `proof` if the JSON is a response of the API. Any other JSON is taken to be the document. */
function extractProofDocument(json: unknown): unknown {
  if (typeof json !== 'object' || json === null || !('proof' in json)) return json;
  return json.proof;
}

/** Formats the report for a valid proof document. */
function formatProofReport(verdict: ValidDocumentVerdict, hasExpectedSigner: boolean): string {
  const { winner, signed: signedRoot } = verdict;
  const lines = [`valid: ${describeKeyState(verdict)}`];

  if (winner !== null) {
    lines.push(
      `author: ${winner.dot.author}`,
      `written: ${formatTimestamp(winner.stamp.wallMs)}`,
      `version: ${winner.id}`,
      `sequence: ${winner.dot.sequence}`,
    );
  }

  const expiresAt = winner?.expiresAt ?? null;
  if (expiresAt !== null) lines.push(`expires: ${formatTimestamp(expiresAt)}`);

  // Siblings are records of the same key that were written concurrently with the winning record.
  const siblings = listCompetingRecords(verdict.siblings);
  if (siblings.length === 0) lines.push('conflict: no');
  else lines.push(`conflict: yes, ${siblings.map(describeSibling).join('; ')}`);

  const warning = hasExpectedSigner ? '' : UNCHECKED_SIGNER_WARNING;
  lines.push(`root: ${signedRoot.root}`);
  lines.push(`signed: ${formatTimestamp(signedRoot.timestamp)} by ${signedRoot.peerId}${warning}`);
  return lines.join('\n');
}

function describeKeyState({ key, state, winner }: ValidDocumentVerdict): string {
  const quotedKey = toPrintableText(JSON.stringify(key));
  switch (state) {
    case 'value':
      return `the key ${quotedKey} has the value ${toPrintableText(winner?.value ?? '')}`;
    case 'tombstone': {
      const hasExpired = winner !== null && isExpiryTombstone(winner);
      return `the key ${quotedKey} ${hasExpired ? 'has expired' : 'was deleted'}`;
    }
    case 'absent':
      return `the node has no record of the key ${quotedKey}`;
  }
}

function describeSibling(sibling: ValidDocumentVerdict['siblings'][number]): string {
  return `${toPrintableText(sibling.value ?? 'deleted')} by ${sibling.dot.author}`;
}

/**
 * Puts JSON text on one line, and escapes the invisible characters that could disguise it in a terminal: control
 * characters, and characters that change the direction of text. In JSON, such characters occur only inside strings, so
 * escaping them does not change the meaning.
 */
function toPrintableText(json: string): string {
  const singleLine = json.replace(/[\t\n\r]+/g, ' ');
  return singleLine.replace(/[\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2066-\u2069]/g, toUnicodeEscape);
}

function toUnicodeEscape(character: string): string {
  const hexCode = character.charCodeAt(0).toString(16).padStart(4, '0');
  return `\\u${hexCode}`;
}

/** Formats a timestamp as an ISO date, or as a number if the timestamp is outside the range of `Date`. */
function formatTimestamp(timestampMs: number): string {
  const date = new Date(timestampMs);
  return Number.isNaN(date.getTime()) ? `${timestampMs} ms after 1970` : date.toISOString();
}

function getErrorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

process.exitCode = await main(process.argv.slice(2));
