/**
 * The node's error classes, all but the codec's, which belongs to the pure core. Callers tell errors apart by
 * `instanceof` and `code`, never by a name or a message.
 *
 * Imports nothing at run time: the HTTP server loads this file before the rest of the node.
 */
import type { Problem } from './http/schemas.ts';

/** Exit codes of the process, by kind of failure. cli/program.ts describes them. */
export const EXIT = {
  ok: 0,
  crash: 1,
  config: 2,
  store: 3,
  listen: 4,
  interrupted: 130,
  // For commands that ask a node.
  unreachable: 5,
  refused: 6,
  no: 7,
} as const;

/** An error that can end a start. The process then exits with `exitCode`. */
export abstract class StartError extends Error {
  abstract readonly code: string;
  abstract readonly exitCode: number;
}

// ---- configuration -------------------------------------------------------------------------------------------------

/** A mistake in one setting. It never contains a secret. */
export interface ConfigProblem {
  /** the setting, or the file where the problem concerns the file itself */
  readonly name: string;
  readonly problem: string;
  /** the line that sets it, when a file does */
  readonly at?: { readonly file: string; readonly line: number };
}

/** Every problem found in the environment, reported at once. */
export class ConfigError extends StartError {
  override readonly name = 'ConfigError';
  readonly code = 'config';
  readonly exitCode = EXIT.config;
  readonly problems: readonly ConfigProblem[];

  constructor(problems: readonly ConfigProblem[]) {
    const many = problems.length === 1 ? 'a problem' : `${problems.length} problems`;
    super(`the environment has ${many}:\n${problems.map((problem) => `  ${lineOf(problem)}`).join('\n')}`);
    this.problems = problems;
  }
}

/** For people: `AETHEL_HTTP_PORT (.env, line 3): must be …`. */
export function lineOf({ name, problem, at }: ConfigProblem): string {
  if (at === undefined) return `${name}: ${problem}`;
  return `${name === at.file ? '' : `${name} `}(${at.file}, line ${at.line}): ${problem}`;
}

/** `keygen` or `key` cannot write the file, or the file's content does not allow the operation. */
export class KeygenError extends StartError {
  override readonly name = 'KeygenError';
  readonly code = 'keygen';
  readonly exitCode = EXIT.store;
}

/** `token` was called wrongly, or cannot change the file with the API's tokens. */
export class TokenError extends StartError {
  override readonly name = 'TokenError';
  readonly code = 'token';
  readonly exitCode = EXIT.config;
}

/** `tls` was called wrongly, or cannot read or write its files. */
export class CertificateError extends StartError {
  override readonly name = 'CertificateError';
  readonly code = 'certificate';
  readonly exitCode = EXIT.config;
}

/** A backup cannot be restored here. */
export class BackupError extends StartError {
  override readonly name = 'BackupError';
  readonly code = 'backup';
  readonly exitCode = EXIT.store;
}

/** A command of the operator is wrong, or a node refused what the operator signed. */
export class OperatorError extends StartError {
  override readonly name = 'OperatorError';
  readonly code = 'operator';
  readonly exitCode = EXIT.config;
}

// ---- identity and store --------------------------------------------------------------------------------------------

/**
 * The identity file cannot be read or created, or it holds something else. `code` is the system's, `GONE` or `SIZE`.
 */
export class IdentityError extends StartError {
  override readonly name = 'IdentityError';
  readonly exitCode = EXIT.store;
  readonly code: string;
  readonly file: string;

  constructor(
    facts: { readonly code: string; readonly file: string; readonly detail: string },
    options?: ErrorOptions,
  ) {
    super(`${facts.file}: ${facts.detail}`, options);
    this.code = facts.code;
    this.file = facts.file;
  }
}

/**
 * The disk refused a batch, and nothing of the batch was kept. `code` is the system's (`ENOSPC`, `EIO`, …), LMDB's
 * (`MDB_PANIC`) or `CLOSED`.
 */
export class StorageFailedError extends StartError {
  override readonly name = 'StorageFailedError';
  readonly exitCode = EXIT.store;
  readonly code: string;
  readonly detail: string;

  constructor(facts: { readonly code: string; readonly detail: string }, options?: ErrorOptions) {
    super(`the store failed (${facts.code}): ${facts.detail}`, options);
    this.code = facts.code;
    this.detail = facts.detail;
  }
}

/** The disk returned other bytes than were written. `serial` is null when the damage is not in a single record. */
export class StorageCorruptError extends StartError {
  override readonly name = 'StorageCorruptError';
  readonly code = 'CORRUPT';
  readonly exitCode = EXIT.store;
  readonly serial: number | null;

  constructor(facts: { readonly serial: number | null; readonly detail: string }, options?: ErrorOptions) {
    super(
      `the store is corrupt${facts.serial === null ? '' : ` at serial ${facts.serial}`}: ${facts.detail}. ` +
        '"aethel salvage" writes its intact records to a backup, for "aethel restore --replace". Or give the node ' +
        'the address of a member that knew it. See docs/how-to/recover.md, also for how to accept the loss',
      options,
    );
    this.serial = facts.serial;
  }
}

/** The directory holds a store of a format that this version does not read. */
export class StorageFormatError extends StartError {
  override readonly name = 'StorageFormatError';
  readonly code = 'FORMAT';
  readonly exitCode = EXIT.store;

  constructor(facts: { readonly dir: string; readonly found: string; readonly known: string }) {
    super(
      `${facts.dir} holds a store of format "${facts.found}"; this program reads "${facts.known}". ` +
        'To carry keys and values over, start the version that wrote it and run "aethel list --json > FILE". ' +
        'Then start this version on an empty directory or volume and run "aethel import FILE". ' +
        'See "Upgrades" in docs/how-to/run.md',
    );
  }
}

/** Another running process has the store open. */
export class StorageLockedError extends StartError {
  override readonly name = 'StorageLockedError';
  readonly code = 'LOCKED';
  readonly exitCode = EXIT.store;

  constructor(facts: { readonly dir: string }) {
    super(`${facts.dir} is in use by another process; two nodes must not share a state directory`);
  }
}

// ---- a running node ------------------------------------------------------------------------------------------------

/** The node is shutting down and accepts no more writes. */
export class NodeStoppingError extends Error {
  override readonly name = 'NodeStoppingError';
  readonly code = 'node_stopping';
  /** false: the write was refused before it changed anything */
  readonly mayBeWritten: boolean;

  constructor({ mayBeWritten }: { readonly mayBeWritten: boolean }) {
    super('the node is stopping');
    this.mayBeWritten = mayBeWritten;
  }
}

/** The store lost records or a value, and no member has returned them yet. */
export class NodeHealingError extends Error {
  override readonly name = 'NodeHealingError';
  readonly code = 'healing';
}

/** The node has not caught up since its start, and the answer depends on records that it may lack. */
export class NodeCatchingUpError extends Error {
  override readonly name = 'NodeCatchingUpError';
  readonly code = 'catching-up';
  override readonly message =
    'This node has not caught up with the members since its start (see `aethel doctor`)';
}

/** Why the P2P lung did not start. The codes appear in the log and the status. */
export type P2pStartCode =
  /** `start` took longer than `startTimeoutMs` */
  | 'p2p_start_timeout'
  /** an address to listen on is malformed, taken or not ours */
  | 'p2p_listen_failed'
  /** the seed does not belong to the identity's id, or the cluster key is too short */
  | 'p2p_bad_key'
  /** `stop` was called before `start` ended */
  | 'p2p_stopped'
  | 'p2p_start_failed';

/** The P2P lung could not start. The node goes on over HTTP and tries again. */
export class P2pStartError extends Error {
  override readonly name = 'P2pStartError';
  readonly code: P2pStartCode;

  constructor(code: P2pStartCode, message: string, cause?: unknown) {
    super(`${code}: ${message}`, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** A peer broke the framing of a stream, as opposed to a stream that ended early. */
export class FrameError extends Error {
  override readonly name = 'FrameError';
  readonly code = 'frame';
}

// ---- HTTP ----------------------------------------------------------------------------------------------------------

/** Status and title of each problem type. A type's URN is `urn:aethel:problem:<slug>`. */
const PROBLEMS = {
  'bad-request': [400, 'Bad request'],
  'malformed-json': [400, 'Malformed JSON'],
  'invalid-key': [400, 'Invalid key'],
  'invalid-encoding': [400, 'Invalid percent encoding'],
  unauthorized: [401, 'Unauthorized'],
  forbidden: [403, 'Forbidden'],
  'not-found': [404, 'Not found'],
  'not-in-log': [404, 'Not in the log'],
  'unknown-route': [404, 'No such route'],
  'method-not-allowed': [405, 'Method not allowed'],
  'request-timeout': [408, 'Request timeout'],
  'too-late': [408, 'The deadline has passed'],
  'precondition-failed': [412, 'Precondition failed'],
  'too-large': [413, 'Too large'],
  'unsupported-media-type': [415, 'Unsupported media type'],
  'expectation-failed': [417, 'Expectation failed'],
  'unknown-host': [421, 'Unknown host'],
  'idempotency-key-reused': [422, 'Idempotency key reused'],
  'headers-too-large': [431, 'Headers too large'],
  internal: [500, 'Internal error'],
  unavailable: [503, 'Unavailable'],
  'cut-off': [503, 'The node is cut off'],
  'behind-session': [503, 'The node is behind the session'],
  'too-few-members': [503, 'Too few members'],
  'too-few-zones': [503, 'Too few zones'],
  'bad-clock': [503, 'Bad clock'],
  'identity-in-use': [503, 'The identity is in use'],
  'not-admitted': [503, 'The node is not admitted'],
  starting: [503, 'The node is starting'],
  'catching-up': [503, 'The node is catching up'],
  healing: [503, 'The node is healing'],
  recovering: [503, 'The node is recovering'],
  stopping: [503, 'The node is stopping'],
  'storage-failed': [503, 'Storage failed'],
  'too-few-acks': [504, 'Too few acknowledgements'],
  'storage-full': [507, 'Storage full'],

  // Only members see these.
  'not-a-member': [401, 'Not a member'],
  outsider: [403, 'Not admitted'],
  'unknown-session': [401, 'Unknown session'],
  replayed: [401, 'Replayed request'],
  'other-body': [401, 'Another body'],
  'not-understood': [422, 'Not understood'],
  busy: [503, 'Busy'],
  'no-answer': [504, 'No answer in time'],
} as const satisfies Record<string, readonly [number, string]>;

/** The end of the URN of a problem type. Slugs are a contract. */
export type ProblemSlug = keyof typeof PROBLEMS;

export const PROBLEM_SLUGS = Object.keys(PROBLEMS) as readonly ProblemSlug[];

/** Whether `PROBLEMS` has this slug, the last part of a problem’s `type` (RFC 9457). Inherited names do not count. */
export function isProblem(name: string): name is ProblemSlug {
  return Object.hasOwn(PROBLEMS, name);
}

/** The HTTP status of a problem type. */
export function statusOf(slug: ProblemSlug): number {
  return PROBLEMS[slug][0];
}

/** The `title` of a problem type, which is the same in every answer (RFC 9457). */
export function titleOf(slug: ProblemSlug): string {
  return PROBLEMS[slug][1];
}

interface ProblemExtras {
  readonly headers?: Readonly<Record<string, string>>;
  /** JSON members in addition to those of RFC 9457 */
  readonly extra?: Readonly<Record<string, unknown>>;
  /** more members as JSON text, for values that must be sent exactly as they are stored: `"a":1,"b":2`, or '' */
  readonly extraText?: string;
}

/** A failure as the client sees it: one problem of RFC 9457. */
export class HttpProblem extends Error {
  override readonly name = 'HttpProblem';
  readonly slug: ProblemSlug;
  readonly headers: Readonly<Record<string, string>>;
  readonly #extra: Readonly<Record<string, unknown>>;
  readonly #extraText: string;

  constructor(
    slug: ProblemSlug,
    detail: string,
    { headers = {}, extra = {}, extraText = '' }: ProblemExtras = {},
  ) {
    // Nobody reads the stack of a problem, and capturing it costs as much as the rest of the answer.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(detail);
    Error.stackTraceLimit = stackTraceLimit;
    this.slug = slug;
    this.headers = headers;
    this.#extra = extra;
    this.#extraText = extraText;
  }

  get status(): number {
    return statusOf(this.slug);
  }

  /** The same problem with further headers. */
  withHeaders(more: Readonly<Record<string, string>>): HttpProblem {
    const headers = { ...this.headers, ...more };
    return new HttpProblem(this.slug, this.message, {
      headers,
      extra: this.#extra,
      extraText: this.#extraText,
    });
  }

  body(): Problem {
    return {
      success: false,
      type: `urn:aethel:problem:${this.slug}`,
      title: titleOf(this.slug),
      status: this.status,
      detail: this.message,
      help: `/problems/${this.slug}`,
      ...this.#extra,
    };
  }

  text(): string {
    const text = JSON.stringify(this.body());
    return this.#extraText === '' ? text : `${text.slice(0, -1)},${this.#extraText}}`;
  }
}

// ---- commands -------------------------------------------------------------------------------------------------------

/** The command cannot do its work. The message is one line for people. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: number;

  constructor(message: string, exitCode: number = EXIT.config, options?: ErrorOptions) {
    super(message, options);
    this.exitCode = exitCode;
  }
}

/** The node answered with an error status. */
export class RefusedError extends CommandError {
  readonly status: number;

  constructor(message: string, status: number) {
    super(message, EXIT.refused);
    this.status = status;
  }
}

/** A readable message for any thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * The code of a system error, such as `ENOENT`, or else its name. It goes by shape, because Node's own errors may come
 * from another realm.
 */
export function codeOf(error: unknown): string {
  if (typeof error !== 'object' || error === null) return 'error';
  if ('code' in error && typeof error.code === 'string') return error.code;
  return 'name' in error && typeof error.name === 'string' ? error.name : 'error';
}

/** The node sent records that are not genuine, or that do not have its signed root. Another try would not help. */
export class DamagedBackupError extends CommandError {
  constructor(cause: { readonly reason: string }) {
    super(`the backup is damaged: ${cause.reason}`, EXIT.no, { cause });
  }
}
