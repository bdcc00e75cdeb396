/**
 * Names and classifies SQL statements. The protocols of PostgreSQL and MySQL share this code.
 *
 * A name needs only a statement's verb and its first table, and must exist for every dialect and extension. This file
 * therefore looks at tokens, and does not use a grammar, which would reject the statements that it does not know.
 */
import { crc32 } from 'node:zlib';
import type { EffectType, ParsedRequest } from '../../../core/wire-protocol.ts';

export type SqlDialect = 'postgresql' | 'mysql';

export interface SqlStatement {
  /** Such as `INSERT INTO orders`. */
  readonly name: string;
  readonly type: 'write' | 'read' | 'begin' | 'commit' | 'rollback' | 'other';
  /** The table that the name contains, or '' if there is none. */
  readonly table: string;
  /** What the statement does to the rows of `table`. It is null for a read, and if the lab cannot know. */
  readonly effect: EffectType | null;
  /** The columns that an update sets, each with the sign by which it increments them. */
  readonly form?: string;
  /** Whether an insert skips a row that exists already. */
  readonly skipsConflicts?: boolean;
  /** Where the statement begins and ends in the parsed text. */
  readonly span: readonly [start: number, end: number | undefined];
  /** The savepoint that the statement creates, or to which it rolls back. */
  readonly savepoint?: string | undefined;
  /** The beginning of a read or a write, with a `?` for each literal. It is absent if a value might remain in it. */
  readonly example?: string;
}

interface Token {
  /** The text of a keyword or a name without its quotes, a punctuation mark, or `?` for a literal or a parameter. */
  readonly text: string;
  /** The text in capitals if the token is an unquoted word, and otherwise ''. */
  readonly keyword: string;
  readonly isName: boolean;
  /** The number of open parentheses. */
  readonly depth: number;
  readonly followsSpace: boolean;
  readonly offset: number;
  /** Whether the server may split the text differently, so that a literal could be taken for a name. */
  readonly isDoubtful: boolean;
}

/** Each pattern matches one token. An unterminated comment or literal extends to the end of the text. */
const TOKEN_PATTERNS: Readonly<Record<SqlDialect, RegExp>> = {
  postgresql: createTokenPattern({
    comment: /--.*/,
    // These are a string with escapes, a plain string, a string between two dollar tags, and a parameter.
    literals: [
      /[eE]'[^'\\]*(?:(?:\\[^]|'')[^'\\]*)*'?/,
      /'[^']*(?:''[^']*)*'?/,
      /(?<tag>\$(?:[A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$)[^]*?(?:\k<tag>|$)/,
      /\$\d+/,
    ],
    quotedName: /"[^"]*"?/,
  }),
  mysql: createTokenPattern({
    comment: /(?:--(?=\s)|#).*/,
    literals: [/'[^'\\]*(?:(?:\\[^]|'')[^'\\]*)*'?/, /"[^"\\]*(?:\\[^][^"\\]*)*"?/],
    quotedName: /`[^`]*`?/,
  }),
};

/** The verbs that change rows, each with the beginning of its statement's name. */
const WRITE_PREFIXES = new Map([
  ['INSERT', 'INSERT INTO'],
  ['REPLACE', 'REPLACE INTO'],
  ['MERGE', 'MERGE INTO'],
  ['UPDATE', 'UPDATE'],
  ['DELETE', 'DELETE FROM'],
  ['TRUNCATE', 'TRUNCATE'],
]);
const SCHEMA_VERBS = new Set(['CREATE', 'ALTER', 'DROP']);
const SCHEMA_OBJECTS = new Set(
  'TABLE INDEX VIEW SEQUENCE SCHEMA DATABASE TYPE FUNCTION PROCEDURE TRIGGER EXTENSION'.split(' '),
);
/** The keywords that may stand between a verb and its table. */
const TABLE_MODIFIERS = new Set(
  'INTO FROM TABLE ONLY IGNORE LOW_PRIORITY HIGH_PRIORITY DELAYED QUICK IF NOT EXISTS CONCURRENTLY'.split(
    ' ',
  ),
);
const TYPES_BY_VERB = new Map<string, SqlStatement['type']>([
  ['BEGIN', 'begin'],
  ['START', 'begin'],
  ['COMMIT', 'commit'],
  ['END', 'commit'],
  ['ROLLBACK', 'rollback'],
  ['ABORT', 'rollback'],
]);
/** Only this much of a text is examined, so that a bulk insert costs little time and memory. */
const MAX_PARSED_CHARS = 65_536;
/** A table's name, with its modifiers and its schema, has at most this many tokens. */
const MAX_TABLE_TOKENS = 12;
const MAX_EXAMPLE_CHARS = 300;
const MAX_TABLE_NAME_CHARS = 100;
/** An increment names its column again, and has its sign, within this many tokens: `coalesce(t.a, ?) + ?`. */
const MAX_INCREMENT_TOKENS = 10;
/** Matches the columns that are meant to count every attempt, so that a further increment is no mistake. */
const BOOKKEEPING_COLUMN_PATTERN =
  /(?:^|_)(?:attempts?|retry|(?:re)?tries|version|revision|deliveries|fail\w*|errors?|views?|hits|ct)(?:_|$)/i;
/** Matches the time of a row's last change. Rails and others leave that column out if its value stays the same. */
const CHANGE_TIME_COLUMN_PATTERN =
  /^(?:last_?|date_?)?(?:updated|modified|changed)_?(?:at|on|date|time|unix)?$/i;

/** Splits a text at its semicolons, and describes each statement. */
export function parseSql(text: string, dialect: SqlDialect): readonly SqlStatement[] {
  const tokens = [...tokenize(text.slice(0, MAX_PARSED_CHARS), dialect)];
  const tokensByStatement: Token[][] = [[]];
  for (const token of tokens) {
    if (token.text === ';' && !token.isName) tokensByStatement.push([]);
    else tokensByStatement.at(-1)?.push(token);
  }

  const mayRevealValue = tokens.some(({ isDoubtful }) => isDoubtful);
  return tokensByStatement
    .filter((statementTokens) => statementTokens.length > 0)
    .map((statementTokens, index, all): SqlStatement => {
      const span = [statementTokens[0]?.offset ?? 0, all[index + 1]?.[0]?.offset] as const;
      const statement = { ...classifyStatement(statementTokens), span };
      // The rest of a long text may turn an insert into an upsert.
      const effect =
        text.length > MAX_PARSED_CHARS && statement.effect === 'insert' ? 'update' : statement.effect;
      // Statements such as SET and CREATE USER also take values without quotes.
      const hasExample = !mayRevealValue && (statement.type === 'read' || statement.table !== '');
      return { ...statement, effect, ...(hasExample ? { example: formatExample(statementTokens) } : {}) };
    });
}

/** Lists the strings and the numbers of a text as they are written, with their quotes. */
export function listLiterals(text: string, dialect: SqlDialect): readonly string[] {
  const matches = text.slice(0, MAX_PARSED_CHARS).matchAll(TOKEN_PATTERNS[dialect]);
  const literals = Array.from(matches, ({ groups }) => groups?.['literal'] ?? []).flat();
  return literals.filter((literal) => !/^\$\d/.test(literal));
}

/** Counts the parameters of a prepared statement of MySQL. */
export function countPlaceholders(text: string): number {
  return [...text.matchAll(TOKEN_PATTERNS.mysql)].filter(([token]) => token === '?').length;
}

/** Names the requests of one connection. */
export class SqlRequestNamer {
  /** The name of the first write since the latest beginning or end of a transaction. */
  #firstWriteName: string | null = null;

  /**
   * Names a request after its most important statement. A commit is named after its transaction's first write, so that
   * a fault can select the commit of one particular kind of transaction.
   *
   * @returns Null if the request has no statement.
   */
  describeRequest(
    statements: readonly SqlStatement[],
  ): Pick<ParsedRequest, 'name' | 'kind' | 'example'> | null {
    const earlierWriteName = this.#firstWriteName;
    for (const { type, name } of statements) {
      if (type === 'write') this.#firstWriteName ??= name;
      else if (type !== 'read' && type !== 'other') this.#firstWriteName = null;
    }

    const findByType = (type: SqlStatement['type']) =>
      statements.find((statement) => statement.type === type);
    const statement = findByType('write') ?? findByType('commit') ?? findByType('read') ?? statements[0];
    if (statement === undefined) return null;

    const { name, type, example } = statement;
    if (type === 'commit' && earlierWriteName !== null)
      return { name: `${name} after ${earlierWriteName}`, kind: 'write' };
    const kind = type === 'write' || type === 'read' ? type : 'other';
    return example === undefined ? { name, kind } : { name, kind, example };
  }
}

/** Remembers the statements that a connection has prepared. The oldest are forgotten if there are too many. */
export class PreparedStatements<Key> {
  static readonly #MAX_COUNT = 2_000;
  readonly #entries = new Map<Key, { readonly text: string; readonly statements: readonly SqlStatement[] }>();

  set(key: Key, text: string, statements: readonly SqlStatement[]): void {
    this.#entries.delete(key);
    this.#entries.set(key, { text, statements });

    const [oldestKey] = this.#entries.keys();
    if (oldestKey !== undefined && this.#entries.size > PreparedStatements.#MAX_COUNT) this.delete(oldestKey);
  }

  /** An unknown key, such as that of a statement which SQL's own PREPARE has created, gets the name `EXECUTE`. */
  get(key: Key): { readonly text: string; readonly statements: readonly SqlStatement[] } {
    return this.#entries.get(key) ?? { text: '', statements: parseSql('EXECUTE', 'mysql') };
  }

  delete(key: Key): void {
    this.#entries.delete(key);
  }
}

function createTokenPattern(patterns: {
  readonly comment: RegExp;
  readonly literals: readonly RegExp[];
  readonly quotedName: RegExp;
}): RegExp {
  const { comment, literals, quotedName } = patterns;
  const alternatives = [
    String.raw`(?<space>\s+|/\*[^]*?(?:\*/|$)|${comment.source})`,
    String.raw`(?<literal>${literals.map(({ source }) => source).join('|')}|\d[\w.]*)`,
    `(?<quotedName>${quotedName.source})`,
    String.raw`(?<word>[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*)`,
    '[^]',
  ];
  return new RegExp(alternatives.join('|'), 'g');
}

function* tokenize(text: string, dialect: SqlDialect): Generator<Token> {
  let depth = 0;
  let followsSpace = false;
  let followsNestedComment = false;

  for (const match of text.matchAll(TOKEN_PATTERNS[dialect])) {
    const { space, literal, quotedName, word } = match.groups ?? {};
    if (space !== undefined) {
      followsSpace = true;
      followsNestedComment ||= space.includes('/*', 2);
      continue;
    }

    if (match[0] === ')') depth -= 1;
    const name = word ?? quotedName?.slice(1, -1);
    const tokenText = literal === undefined ? (name ?? match[0]) : '?';
    yield {
      text: tokenText,
      keyword: word?.toUpperCase() ?? '',
      isName: name !== undefined,
      depth,
      followsSpace,
      offset: match.index,
      // A setting decides whether a backslash escapes a quote, and only PostgreSQL nests comments.
      isDoubtful: followsNestedComment || (literal !== undefined && /\\['"]/.test(literal)),
    };
    if (match[0] === '(') depth += 1;
    followsSpace = false;
  }
}

function classifyStatement(tokens: readonly Token[]): Omit<SqlStatement, 'example' | 'span'> {
  const verbIndex = findVerbIndex(tokens);
  const verb = tokens[verbIndex]?.keyword ?? 'SQL';
  const laterTokens = tokens.slice(verbIndex + 1);

  const writePrefix = WRITE_PREFIXES.get(verb);
  if (writePrefix !== undefined) {
    const table = readTableName(laterTokens);
    return {
      name: joinWords(writePrefix, table),
      type: 'write',
      table,
      ...describeRowEffect(verb, laterTokens),
    };
  }

  if (SCHEMA_VERBS.has(verb)) {
    const objectIndex = laterTokens.findIndex(({ keyword }) => SCHEMA_OBJECTS.has(keyword));
    const object = laterTokens[objectIndex]?.keyword ?? '';
    const table = object === 'TABLE' ? readTableName(laterTokens.slice(objectIndex)) : '';
    // A table that is created again, such as a temporary table, has lost its rows.
    return {
      name: joinWords(verb, object, table),
      type: 'write',
      table,
      effect: table === '' ? null : 'remove',
    };
  }

  const noRows = { table: '', effect: null };
  if (verb === 'SELECT') return { ...noRows, name: nameQuery(tokens), type: 'read' };
  if (verb === 'CALL') return { ...noRows, name: joinWords(verb, readTableName(laterTokens)), type: 'write' };

  const type = TYPES_BY_VERB.get(verb) ?? 'other';
  const namesSavepoint =
    verb === 'SAVEPOINT' || (type === 'rollback' && tokens.some(({ keyword }) => keyword === 'TO'));
  const savepoint = namesSavepoint ? tokens.at(-1)?.text.toLowerCase() : undefined;
  return { ...noRows, name: type === 'other' ? verb : type.toUpperCase(), type, savepoint };
}

/** Finds the keyword that says what a statement does. After WITH, that is the first write, or else a SELECT. */
function findVerbIndex(tokens: readonly Token[]): number {
  const firstIndex = tokens.findIndex(({ keyword }) => keyword !== '');
  if (tokens[firstIndex]?.keyword !== 'WITH') return firstIndex;

  // A verb follows a parenthesis. This excludes FOR UPDATE, and the function REPLACE is excluded by its own
  // parenthesis.
  const writeIndex = tokens.findIndex(
    ({ keyword }, index) =>
      WRITE_PREFIXES.has(keyword) &&
      /^[()]$/.test(tokens[index - 1]?.text ?? '') &&
      tokens[index + 1]?.text !== '(',
  );
  return writeIndex === -1 ? tokens.findIndex(({ keyword }) => keyword === 'SELECT') : writeIndex;
}

/** Names a SELECT after its first table, or else after the function that it calls. */
function nameQuery(tokens: readonly Token[]): string {
  const isLocking = includesKeywords(tokens, 'FOR', 'UPDATE');
  // A FROM also occurs in functions such as EXTRACT. It names a table only at a depth at which there is a SELECT.
  const queryDepths = new Set<number>();

  for (const [index, { keyword, depth }] of tokens.entries()) {
    if (keyword === 'SELECT') queryDepths.add(depth);
    if (keyword !== 'FROM' || !queryDepths.has(depth) || tokens[index - 1]?.keyword === 'DISTINCT') continue;

    const table = readTableName(tokens.slice(index + 1, index + 1 + MAX_TABLE_TOKENS));
    if (table !== '') return joinWords('SELECT FROM', table, isLocking ? 'FOR UPDATE' : '');
  }

  const callIndex = tokens.findIndex(
    ({ isName }, index) => index > 0 && isName && tokens[index + 1]?.text === '(',
  );
  return callIndex === -1 ? 'SELECT' : `SELECT ${tokens[callIndex]?.text}()`;
}

/** Reads a table's name without its schema. Long numbers, as in the names of temporary tables, become `*`. */
function readTableName(tokens: readonly Token[]): string {
  let index = tokens.findIndex(({ keyword }) => !TABLE_MODIFIERS.has(keyword));
  while (tokens[index + 1]?.text === '.') index += 2;

  const token = tokens[index];
  if (token?.isName !== true) return '';
  return token.text
    .replaceAll(/[\da-f]{8,}|\d{3,}/gi, (part) => (/\d/.test(part) ? '*' : part))
    .slice(0, MAX_TABLE_NAME_CHARS);
}

function describeRowEffect(
  verb: string,
  tokens: readonly Token[],
): Pick<SqlStatement, 'effect' | 'form' | 'skipsConflicts'> {
  if (verb === 'DELETE' || verb === 'TRUNCATE') return { effect: 'remove' };

  const isUpsert = includesKeywords(tokens, 'DO', 'UPDATE') || includesKeywords(tokens, 'KEY', 'UPDATE');
  if (verb === 'INSERT' && !isUpsert)
    return {
      effect: 'insert',
      skipsConflicts: includesKeywords(tokens, 'DO', 'NOTHING') || includesKeywords(tokens, 'NOT', 'EXISTS'),
    };
  if (verb !== 'UPDATE') return { effect: 'update' };

  const columns = listAssignments(tokens);
  const isIncrement = columns.some(({ name, sign }) => sign !== '' && !BOOKKEEPING_COLUMN_PATTERN.test(name));
  const form = columns
    .filter(({ name }) => !CHANGE_TIME_COLUMN_PATTERN.test(name))
    .map(({ name, sign }) => `${name}${sign}`)
    .join();
  return { effect: isIncrement ? 'increment' : 'update', form };
}

/** Lists the columns that an update sets. The sign is `+` or `-` if the new value is the old one with an amount. */
function listAssignments(tokens: readonly Token[]): readonly { name: string; sign: string }[] {
  const setIndex = tokens.findIndex(({ keyword }) => keyword === 'SET');
  const setDepth = tokens[setIndex]?.depth ?? 0;
  const assignments: Token[][] = [[]];
  for (const token of tokens.slice(setIndex + 1)) {
    const isOutermost = token.depth === setDepth;
    if (token.depth < setDepth || (isOutermost && /^(?:WHERE|FROM|RETURNING)$/.test(token.keyword))) break;
    if (isOutermost && token.text === ',') assignments.push([]);
    else assignments.at(-1)?.push(token);
  }

  return assignments.map((assignment) => {
    const equalsIndex = assignment.findIndex(({ text }) => text === '=');
    const name = assignment[equalsIndex - 1]?.text ?? '';
    const value = assignment.slice(equalsIndex + 1, equalsIndex + 1 + MAX_INCREMENT_TOKENS);
    const rest = value.slice(value.findIndex(({ text }) => text === name) + 1).map(({ text }) => text);
    const sign = rest.length < value.length ? /^(?:,\?)?\)*([+-])/.exec(rest.join(''))?.[1] : undefined;
    return { name, sign: sign ?? '' };
  });
}

function includesKeywords(tokens: readonly Token[], first: string, second: string): boolean {
  return tokens.some(({ keyword }, index) => keyword === first && tokens[index + 1]?.keyword === second);
}

/** A long statement ends with a hash, so that any change of it shows. The number of its values does not count. */
function formatExample(tokens: readonly Token[]): string {
  const text = tokens
    .map((token) => (token.followsSpace ? ` ${token.text}` : token.text))
    .join('')
    .trim();
  if (text.length <= MAX_EXAMPLE_CHARS) return text;

  const hash = crc32(text.replaceAll(/\$\d+|[?,()\s]/g, '')).toString(16);
  return `${text.slice(0, MAX_EXAMPLE_CHARS)}… #${hash}`;
}

function joinWords(...words: readonly string[]): string {
  return words.filter((word) => word !== '').join(' ');
}
