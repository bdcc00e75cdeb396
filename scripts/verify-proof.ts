/**
 * `node scripts/verify-proof.ts proof.json`: checks a proof document offline, signed notes, or acknowledgements. It
 * needs what was signed and the public key of the expected signer; no node, no network, no configuration.
 */
import { createReadStream } from 'node:fs';
import { parseArgs } from 'node:util';
import { isNodeId, nodeIdOf, type NodeId } from '../node/protocol/ids.ts';
import { isExpiry } from '../node/protocol/state/expiry.ts';
import { contenders } from '../node/protocol/state/key-view.ts';
import { verifyDocument, type DocumentVerdict } from '../node/protocol/state/proof/proof-document.ts';
import { judgeAcknowledgements } from './acknowledgements.ts';
import { judgeCheckpoints } from './checkpoints.ts';
import { judgeStories, type StoriesVerdict } from './stories.ts';
import { UsageError } from '../chaos/core/util/usage-error.ts';

const HELP = `Usage: node scripts/verify-proof.ts [options] [FILE...]

Checks offline what a node's signed root says about one key: the node's signature
over the root, the Merkle path from the root to the key, every record's id and its
author's signature, and which record wins.

FILE holds a proof document, or the API's answer to a read with proof=1, of which
only the document in its field "proof" is judged. "-" or nothing reads standard input.

FILE may also hold a signed note, or the API's answer to GET /api/lattice/state?note=1.
With several notes, it says whether two of them prove that their node contradicted
itself. You can mix notes with evidence in hex from the event "equivocation".

FILEs may also hold answers to GET /api/lattice/log of one node, the oldest first.
Each must prove that it continues the one before (from=). With proof documents among
them, an answer must also prove that the log has each winning record (sequence=).

FILE may also hold the API's answer to a write with signatures=1. It then lists the
nodes that signed that they have the write on disk.

  --peer-id ID      the node that must have signed (12D3KooW…)
  --public-key HEX  the same as its Ed25519 public key, 64 hex digits
  --author ID       the node that must have written the winning record
  --help            this text

Without --peer-id or --public-key the document says who signed it; make sure that you
trust that node.

Exit status: 0 valid, 1 invalid, 2 wrong usage or nothing to read, 3 contradiction.`;

const EXIT_VALID = 0;
const EXIT_INVALID = 1;
const EXIT_USAGE = 2;
const EXIT_CONTRADICTION = 3;
/** More than the largest document needs: 1024 records of 77 kB in base64. Raising it costs the verifier memory. */
const TEXT_BYTES_MAX = 134_217_728;

const UNEXPECTED = ' (nobody was expected: make sure that you trust this node)';

type ValidDocument = Extract<DocumentVerdict, { ok: true }>;

async function main(args: readonly string[]): Promise<number> {
  try {
    const { values, positionals, tokens } = parse(args);
    // parseArgs keeps only the last value, so the first demand would go unchecked.
    const options = tokens.flatMap((token) => (token.kind === 'option' ? token.name : []));
    const repeated = options.find((name, i) => options.indexOf(name) < i);
    if (repeated !== undefined) throw new UsageError(`give --${repeated} only once`);
    if (values.help === true) {
      console.log(HELP);
      return EXIT_VALID;
    }
    const files = positionals.length === 0 ? ['-'] : positionals;
    const peerId = signerOf(values['peer-id'], values['public-key']);
    const author = values.author === undefined ? null : nodeId(values.author, '--author');
    const texts: string[] = [];
    for (const file of files) texts.push(await read(file));
    const jsons = texts.map(jsonIn);
    const [json] = jsons;
    const kinds = jsons.map(kindsIn);
    // Otherwise a genuine part would make a file valid whose other part is forged.
    if (kinds.some((ofOne) => ofOne.length > 1))
      return tellInvalid('A file must hold only one of a proof, a note and acknowledgements.');
    if (kinds.flat().includes('checkpoint')) {
      if (author !== null) throw new UsageError('--author cannot be used with checkpoints');
      const others = jsons.filter((_, i) => kinds[i]?.[0] !== 'checkpoint').map(documentIn);
      const answers = jsons.filter((_, i) => kinds[i]?.[0] === 'checkpoint');
      return tellStories(judgeCheckpoints(answers, others, peerId));
    }
    const notes = texts.flatMap((text, i) => noteIn(text, jsons[i]) ?? []);
    const isWrite = kinds[0]?.[0] === 'acks';
    if (author !== null && (notes.length > 0 || isWrite)) throw new UsageError('--author needs a proof');
    if (notes.length > 0 || texts.length > 1) {
      if (notes.length < texts.length) throw new UsageError('several files must all be notes or records');
      return tellStories(judgeStories(notes, peerId));
    }
    if (isWrite) return tellHolders(json, peerId);
    const verdict = judge(json, peerId, author);
    if (!verdict.ok) return tellInvalid(verdict.reason);
    console.log(describe(verdict, peerId !== null));
    return EXIT_VALID;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`${error.message}\nTry --help.`);
    return EXIT_USAGE;
  }
}

/** @param json the parsed text. @returns null when it is something else, such as a proof */
function noteIn(text: string, json: unknown): string | null {
  if (!text.trimStart().startsWith('{')) return /^(aethel\/note\/|[0-9a-f]+\s*$)/.test(text) ? text : null;
  return typeof json === 'object' && json !== null && 'note' in json && typeof json.note === 'string'
    ? json.note
    : null;
}

/** @returns undefined when the text is not JSON */
function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** The fields that say what a file holds. */
function kindsIn(json: unknown): readonly string[] {
  if (typeof json !== 'object' || json === null) return [];
  const isWrite = 'acks' in json || 'acknowledgements' in json;
  return [
    ...['proof', 'path', 'note', 'checkpoint'].filter((field) => field in json),
    ...(isWrite ? ['acks'] : []),
  ];
}

function tellInvalid(reason: string): number {
  console.log(`invalid: ${reason}`);
  return EXIT_INVALID;
}

function tellHolders(json: unknown, peerId: NodeId | null): number {
  const verdict = judgeAcknowledgements(json, peerId);
  if (!verdict.ok) return tellInvalid(verdict.reason);
  console.log('valid: these nodes signed that they have the write on disk (make sure that they are members)');
  for (const holder of verdict.holders) console.log(`signed: ${holder}`);
  for (const version of verdict.versions) console.log(`version: ${version}`);
  return EXIT_VALID;
}

function tellStories(verdict: StoriesVerdict): number {
  if (!verdict.ok) return tellInvalid(verdict.reason);
  console.log(verdict.lines.join('\n'));
  return verdict.hasContradiction ? EXIT_CONTRADICTION : EXIT_VALID;
}

function parse(args: readonly string[]) {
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
    throw new UsageError(messageOf(error));
  }
}

function signerOf(peerId: string | undefined, publicKey: string | undefined): NodeId | null {
  if (peerId !== undefined && publicKey !== undefined)
    throw new UsageError('--peer-id and --public-key are alternatives; give only one');
  if (peerId !== undefined) return nodeId(peerId, '--peer-id');
  if (publicKey === undefined) return null;
  if (!/^[0-9a-f]{64}$/i.test(publicKey)) throw new UsageError('--public-key is not 64 hex digits');
  return nodeIdOf(Buffer.from(publicKey, 'hex'));
}

function nodeId(text: string, option: string): NodeId {
  if (!isNodeId(text)) throw new UsageError(`${option} is not the peer id of an Ed25519 key`);
  return text;
}

async function read(file: string): Promise<string> {
  if (file === '-' && process.stdin.isTTY)
    throw new UsageError('nothing to read: give a file, or pipe one in');
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
      const block = chunk as Buffer;
      bytes += block.length;
      if (bytes > TEXT_BYTES_MAX) throw new UsageError(`more than ${TEXT_BYTES_MAX} bytes`);
      chunks.push(block);
    }
  } catch (error) {
    throw error instanceof UsageError ? error : new UsageError(`cannot read: ${messageOf(error)}`);
  }
  return Buffer.concat(chunks).toString('utf8');
}

function judge(json: unknown, peerId: NodeId | null, author: NodeId | null): DocumentVerdict {
  if (json === undefined) return { ok: false, reason: 'The text is not JSON.' };
  const verdict = verifyDocument(documentIn(json), peerId);
  if (!verdict.ok || author === null) return verdict;
  if (verdict.winner === null) return { ok: false, reason: `There is no record by ${author} or others.` };
  if (verdict.winner.dot.author === author) return verdict;
  return { ok: false, reason: `The record is written by ${verdict.winner.dot.author}, not by ${author}.` };
}

/** The document itself, or the field `proof` of an answer of the API. */
function documentIn(json: unknown): unknown {
  if (typeof json !== 'object' || json === null || !('proof' in json)) return json;
  return json.proof;
}

function describe(verdict: ValidDocument, isExpected: boolean): string {
  const { key, state, winner, signed } = verdict;
  const siblings = contenders(verdict.siblings);
  const name = printable(JSON.stringify(key));
  const expiresAt = winner?.expiresAt ?? null;
  const facts = {
    value: `the key ${name} has the value ${printable(winner?.value ?? '')}`,
    tombstone: `the key ${name} ${winner !== null && isExpiry(winner) ? 'has expired' : 'was deleted'}`,
    absent: `nothing is known of the key ${name}`,
  };
  return [
    `valid: ${facts[state]}`,
    ...(winner === null
      ? []
      : [
          `author: ${winner.dot.author}`,
          `written: ${dateOf(winner.stamp.wallMs)}`,
          `version: ${winner.id}`,
          `sequence: ${winner.dot.sequence}`,
        ]),
    ...(expiresAt === null ? [] : [`expires: ${dateOf(expiresAt)}`]),
    siblings.length === 0 ? 'conflict: no' : `conflict: yes, ${siblings.map(siblingLine).join('; ')}`,
    `root: ${signed.root}`,
    `signed: ${dateOf(signed.timestamp)} by ${signed.peerId}${isExpected ? '' : UNEXPECTED}`,
  ].join('\n');
}

function siblingLine({ value, dot }: ValidDocument['siblings'][number]): string {
  return `${printable(value ?? 'deleted')} by ${dot.author}`;
}

/** JSON text on one line. Control and bidirectional characters, which occur in strings only, are escaped. */
function printable(json: string): string {
  const escape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return json
    .replace(/[\t\n\r]+/g, ' ')
    .replace(/[\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2066-\u2069]/g, escape);
}

/** A stamp may lie outside the range of Date. */
function dateOf(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? `${ms} ms after 1970` : date.toISOString();
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

process.exitCode = await main(process.argv.slice(2));
