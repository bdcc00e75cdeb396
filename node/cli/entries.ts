/**
 * `get`, `put`, `del`, `list`: entries of the lattice. A value is JSON. These commands read and print it in three
 * forms, and each form returns exactly what it was given:
 *
 *   text     a JSON string, without its quotes and escapes; must be UTF-8
 *   json     the JSON itself
 *   base64   any bytes, which are stored as a string in base64
 */
import { isUtf8 } from 'node:buffer';
import { fstatSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { codeOf, CommandError, EXIT } from '../errors.ts';
import type { Call, Command } from './command.ts';
import { membersOf } from './raw-json.ts';
import { ENTRY, pagesOf } from './whole-state.ts';

const FORMS = ['text', 'json', 'base64'] as const;
type Form = (typeof FORMS)[number];
const STATUS_NOT_FOUND = 404;
const UNITS_MS = new Map(Object.entries({ ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }));

const W: readonly [string, string] = [
  '-w, --w <members>',
  'how many members must have it on disk before the answer: a number, majority, all or zones:N',
];

export const ENTRY_COMMANDS: readonly Command[] = [
  {
    name: 'get',
    summary: 'print the value of a key',
    args: '<key>',
    asksNode: true,
    options: [['--as <form>', 'text (default): a string as it is, anything else as JSON; json; base64']],
    help: 'Exits with 7 if the key has no value. With --json, it prints the whole answer of the node.',
    examples: ['aethel get hello', 'aethel get logo --as base64 > logo.png'],
    run: get,
  },
  {
    name: 'put',
    summary: 'write a value, from the command line, a file or standard input',
    args: '<key> [value]',
    asksNode: true,
    options: [
      ['--as <form>', 'what the value is: text (default), json, or base64 (any bytes, stored in base64)'],
      ['--file <file>', 'read the value from this file, "-" for standard input'],
      ['--ttl <time>', 'the value expires after this time: a number and ms, s, m, h or d'],
      W,
    ],
    examples: [
      'aethel put hello world',
      'aethel put limits \'{"most": 5}\' --as json -w majority',
      'aethel put session/ada open --ttl 15m',
      'aethel put logo --file logo.png --as base64',
    ],
    run: put,
  },
  {
    name: 'del',
    summary: 'delete a key, or all keys with a prefix',
    args: '[key]',
    asksNode: true,
    options: [['--prefix <text>', 'delete all keys that begin with this'], W],
    help: 'Exits with 7 if the key has no value. A prefix without keys is no error.',
    examples: ['aethel del hello', 'aethel del --prefix session/'],
    run: del,
  },
  {
    name: 'list',
    summary: 'print keys with their values, in the order of the keys',
    onClosedPipe: 'stop',
    asksNode: true,
    options: [
      ['--prefix <text>', 'only keys that begin with this'],
      ['--after <key>', 'begin after this key'],
      ['--limit <n>', 'print at most this many'],
      ['--keys', 'print only the keys'],
    ],
    help:
      'Prints a key, a tab and the value as JSON on each line. Keys with blanks or special characters are in ' +
      'quotes, as in JSON. With --json, each line is the JSON of one entry. Values that the node cannot read ' +
      'are named on standard error, and the command then exits with 7.',
    examples: ['aethel list --prefix orders/ --limit 10', 'aethel list --json | jq -r .key'],
    run: list,
  },
];

async function get({ args, value, isJson, node, write, warn }: Call): Promise<number> {
  const form = formOf(value('as'));
  const answer = await node().ask(`${ENTRY}?key=${encoded(args[0] ?? '')}`, { expected: [STATUS_NOT_FOUND] });
  if (isJson) await write(`${answer.text}\n`);
  if (answer.status === STATUS_NOT_FOUND) {
    if (!isJson) warn(`${shown(args[0])} has no value`);
    return EXIT.no;
  }
  if (isJson) return EXIT.ok;
  const members = membersOf(answer.text);
  if (members.get('conflict') === 'true')
    warn('other writes to this key were made at the same time; --json shows them');
  await write(inForm(members.get('value') ?? 'null', form));
  // For people only: a file or a program gets exactly the value.
  if (process.stdout.isTTY) await write('\n');
  return EXIT.ok;
}

async function put({ args, value, node, say }: Call): Promise<undefined> {
  const [key, given] = args;
  const file = value('file');
  if ((given === undefined) === (file === undefined)) throw new CommandError('put needs a value or --file');
  const bytes = given === undefined ? await readInput(file ?? '-') : Buffer.from(unbroken(given));
  const body = `{${keyField(key)},"value":${jsonOf(bytes, formOf(value('as')))}${ttlOf(value('ttl'))}}`;
  const { text } = await node().ask(ENTRY + demand(value('w')), { method: 'POST', body });
  printWrite(say, text);
}

async function del(call: Call): Promise<number> {
  const { args, value, node, say, warn } = call;
  const prefix = value('prefix');
  if ((args[0] === undefined) === (prefix === undefined))
    throw new CommandError('del needs a key or --prefix');
  if (prefix !== undefined) return delPrefix(call, unbroken(prefix));
  const { status, text } = await node().ask(ENTRY + demand(value('w')), {
    method: 'POST',
    body: `{${keyField(args[0])},"delete":true}`,
    expected: [STATUS_NOT_FOUND],
  });
  if (status === STATUS_NOT_FOUND) {
    warn(`${shown(args[0])} has no value`);
    return EXIT.no;
  }
  printWrite(say, text);
  return EXIT.ok;
}

async function delPrefix({ value, node, say }: Call, prefix: string): Promise<number> {
  const path = `/api/lattice/delete-prefix${demand(value('w'))}`;
  const client = node();
  let deleted = 0;
  let after: string | null = null;
  do {
    const { text } = await client.ask(path, { method: 'POST', body: JSON.stringify({ prefix, after }) });
    const page = JSON.parse(text) as { readonly count: number; readonly next_after: string | null };
    deleted += page.count;
    after = page.next_after;
  } while (after !== null);
  say(`deleted ${deleted === 1 ? '1 key' : `${deleted} keys`}`, { deleted });
  return EXIT.ok;
}

async function list(call: Call): Promise<number> {
  const { value, has, isJson, node, write } = call;
  let code: number = EXIT.ok;
  const limit = value('limit') ?? 'Infinity';
  if (!/^([1-9]\d{0,14}|Infinity)$/.test(limit)) throw new CommandError(`--limit ${limit} is not a count`);
  const after = value('after');
  const prefix = value('prefix');
  const listed = {
    filter: (has('keys') ? '&keys=1' : '') + (prefix === undefined ? '' : `&prefix=${encoded(prefix)}`),
    start: after === undefined ? '' : `&after=${encoded(after)}`,
    limit: Number(limit),
    onUnreadable: (keys: readonly string[]) => {
      warnUnreadable(call, keys);
      if (keys.length > 0) code = EXIT.no;
    },
  };
  for await (const entries of pagesOf(node(), listed)) {
    const lines = entries.map((entry) => {
      if (isJson) return entry.replaceAll(/[\r\n]/g, ' ');
      if (has('keys')) return shown(JSON.parse(entry) as string);
      const members = membersOf(entry);
      const key = shown(JSON.parse(members.get('key') ?? '""') as string);
      return `${key}\t${visible(members.get('value') ?? '')}`;
    });
    await write(lines.map((line) => `${line}\n`).join(''));
  }
  return code;
}

/** Names the keys that a listing, a watch or a backup omits. */
export function warnUnreadable({ warn }: Call, keys: readonly string[]): void {
  for (const key of keys) warn(`omitted, because its value is damaged at this node: ${shown(key)}`);
}

function printWrite(say: Call['say'], text: string): void {
  const { acks, version } = JSON.parse(text) as { readonly acks: number; readonly version: string };
  say(`on disk at ${acks === 1 ? '1 member' : `${acks} members`}, version ${version}`, JSON.parse(text));
}

/** @returns the `ttl_ms` field of the request body, with its leading comma */
function ttlOf(given: string | undefined): string {
  if (given === undefined) return '';
  const [, count, unit = ''] = /^([1-9]\d{0,11})([a-z]+)$/.exec(given) ?? [];
  const unitMs = UNITS_MS.get(unit);
  if (unitMs === undefined)
    throw new CommandError(`--ttl ${given} is not a duration like 500ms, 30s, 15m, 12h or 7d`);
  return `,"ttl_ms":${Number(count) * unitMs}`;
}

function formOf(given = 'text'): Form {
  const form = FORMS.find((one) => one === given);
  if (form === undefined) throw new CommandError(`--as must be one of ${FORMS.join(', ')}`);
  return form;
}

function jsonOf(bytes: Buffer, form: Form): string {
  if (form === 'base64') return JSON.stringify(bytes.toString('base64'));
  if (!isUtf8(bytes)) throw new CommandError('the value is not UTF-8; --as base64 stores any bytes');
  // Unlike `toString`, a decoder would drop a byte order mark.
  const text = bytes.toString('utf8');
  if (form === 'text') return JSON.stringify(text);
  try {
    JSON.parse(text);
  } catch (error) {
    throw new CommandError(`the value is not JSON: ${error instanceof Error ? error.message : ''}`);
  }
  return text;
}

function inForm(json: string, form: Form): string | Uint8Array {
  if (form === 'json' || (form === 'text' && !json.startsWith('"'))) return json;
  const value = JSON.parse(json) as unknown;
  if (form === 'text' && String(value).isWellFormed()) return String(value);
  if (form === 'text') throw new CommandError('the value has a lone surrogate; --as json prints it');
  const bytes = typeof value === 'string' ? Buffer.from(value, 'base64') : null;
  if (bytes !== null && bytes.toString('base64') === value) return bytes;
  throw new CommandError('the value is not in base64');
}

function keyField(key = ''): string {
  return `"key":${JSON.stringify(unbroken(key))}`;
}

export function encoded(key: string): string {
  return encodeURIComponent(unbroken(key));
}

/** Node replaces bytes of an argument that are not UTF-8, so another key or value would be written. */
function unbroken(argument: string): string {
  if (!argument.includes('\ufffd') && argument.isWellFormed()) return argument;
  throw new CommandError('an argument is not UTF-8; a value can come from a file, with --file');
}

function demand(w: string | undefined): string {
  return w === undefined ? '' : `?w=${encodeURIComponent(w)}`;
}

/** Standard input may be non-blocking. A synchronous read would then fail whenever the pipe is empty. */
async function readInput(file: string): Promise<Buffer> {
  try {
    // The stream of a directory is empty, but a read fails.
    if (file === '-' && fstatSync(0).isDirectory()) return readFileSync(0);
    return await (file === '-' ? buffer(process.stdin) : readFile(file));
  } catch (error) {
    throw new CommandError(`${file} cannot be read (${codeOf(error)})`, EXIT.store);
  }
}

/** The key as it is, or in quotes where that could be misread, or would move the terminal's cursor. */
export function shown(key = ''): string {
  return /^[^"\s\p{C}][^\s\p{C}]*$/u.test(key) ? key : visible(JSON.stringify(key));
}

/** JSON text with invisible characters as escapes, which mean the same in JSON. */
export function visible(json: string): string {
  return json.replaceAll(/[\p{C}\p{Zl}\p{Zp}]/gu, (character) =>
    Array.from(
      { length: character.length },
      (_, at) => `\\u${character.charCodeAt(at).toString(16).padStart(4, '0')}`,
    ).join(''),
  );
}
