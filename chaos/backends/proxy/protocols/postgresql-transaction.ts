/**
 * Follows the transaction of a PostgreSQL connection, to know which errors the server could return to a statement.
 *
 * @see https://www.postgresql.org/docs/current/transaction-iso.html
 */
import type { SqlStatement } from './sql.ts';

/** `concurrent-update` is the serialization failure of the level repeatable read. */
export type StatementError =
  | 'deadlock'
  | 'cancelled'
  | 'read-only'
  | 'serialization-failure'
  | 'concurrent-update';

/** A statement, and the text of the query that contains it. */
export interface StatementSource {
  readonly statement: SqlStatement;
  readonly text: string;
}

interface Transaction {
  /** The isolation level, in lower case. */
  level: string;
  hasWritten: boolean;
  isAborted: boolean;
}

const LEVEL = String.raw`\W+(?:to\W+)?(serializable|repeatable\W+read|read\W+(?:un)?committed)`;
const TRANSACTION_LEVEL = new RegExp(String.raw`\b(?:isolation\s+level|transaction_isolation)${LEVEL}`, 'i');
/** Matches both the statements and the parameters of a new connection that set the default. */
const DEFAULT_LEVEL = new RegExp(
  String.raw`\b(?:session\s+characteristics\b[^;]*isolation\s+level|default_transaction_isolation)${LEVEL}`,
  'i',
);
const DEFAULT_LEVEL_RESET = /\b(?:reset|discard)\s+all\b|\bdefault_transaction_isolation\b/i;
const ROLLBACK_TO_SAVEPOINT = /\brollback\s+(?:(?:work|transaction)\s+)?to\b/i;
/** The server does not announce a default that its own configuration sets, so the lab assumes the built-in one. */
const BUILT_IN_LEVEL = 'read committed';

export class TransactionTracker {
  readonly #connectionLevel: string;
  #defaultLevel: string;
  #transaction: Transaction | null = null;

  /** @param startupParameters The text of the connection's first message. */
  constructor(startupParameters = '') {
    this.#connectionLevel = findLevel(DEFAULT_LEVEL, startupParameters) ?? BUILT_IN_LEVEL;
    this.#defaultLevel = this.#connectionLevel;
  }

  /** Lists the errors that this statement could get if it came next. */
  listErrors({ statement, text }: StatementSource): readonly StatementError[] {
    const { type, name } = statement;
    const { level = this.#defaultLevel, hasWritten = false, isAborted = false } = this.#transaction ?? {};

    // An aborted transaction refuses each statement with an error of its own, and its commit is a rollback.
    if (isAborted) return [];
    if (type === 'commit') return level === 'serializable' && hasWritten ? ['serialization-failure'] : [];
    if (type !== 'read' && type !== 'write') return [];
    // A query without a table or a function takes no lock.
    if (name === 'SELECT') return ['cancelled'];

    const errors: StatementError[] = ['deadlock', 'cancelled'];
    // A transaction that has written is not read-only, and a failover would have ended its connection.
    if (type === 'write' && !hasWritten) errors.push('read-only');

    const changesExistingRows =
      /^(?:UPDATE|DELETE|MERGE)\b| FOR UPDATE$/.test(name) || /\bon\s+conflict\b/i.test(text);
    if (level === 'serializable') errors.push('serialization-failure');
    else if (level === 'repeatable read' && changesExistingRows) errors.push('concurrent-update');
    return errors;
  }

  /** Notes a statement that the client has sent. A client may send more statements before the server responds. */
  addStatement({ statement: { type, name }, text }: StatementSource): void {
    const transaction = this.#transaction;

    if (type === 'begin') {
      this.#transaction ??= this.#begin(findLevel(TRANSACTION_LEVEL, text));
    } else if (type === 'rollback' && ROLLBACK_TO_SAVEPOINT.test(text)) {
      if (transaction !== null) transaction.isAborted = false;
    } else if (type === 'commit' || type === 'rollback') {
      this.#transaction = null;
    } else if (type === 'write') {
      if (transaction !== null) transaction.hasWritten = true;
    } else if (['SET', 'RESET', 'DISCARD'].includes(name)) {
      this.#changeSetting(text);
    }
  }

  /** Corrects the state once the server has responded to all requests. `status` is that of its ReadyForQuery. */
  setStatus(status: string): void {
    if (status === 'I') {
      this.#transaction = null;
      return;
    }

    this.#transaction ??= this.#begin(null);
    this.#transaction.isAborted = status === 'E';
  }

  #begin(level: string | null): Transaction {
    return { level: level ?? this.#defaultLevel, hasWritten: false, isAborted: false };
  }

  #changeSetting(text: string): void {
    const defaultLevel = findLevel(DEFAULT_LEVEL, text);
    if (defaultLevel !== null || DEFAULT_LEVEL_RESET.test(text))
      this.#defaultLevel = defaultLevel ?? this.#connectionLevel;
    else if (this.#transaction !== null)
      this.#transaction.level = findLevel(TRANSACTION_LEVEL, text) ?? this.#transaction.level;
  }
}

function findLevel(pattern: RegExp, text: string): string | null {
  return pattern.exec(text)?.[1]?.toLowerCase().replace(/\W+/, ' ') ?? null;
}
