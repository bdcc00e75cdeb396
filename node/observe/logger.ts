/**
 * Creates the node's logger, which is built on winston. It writes one line per message to standard output, and
 * optionally to a file. There are two formats:
 *
 *   pretty   2026-11-23T00:49:04.123Z info  nodeA [STARTUP] P2P started successfully  port=9000
 *   json     {"at":"2026-…","level":"info","node":"nodeA","tag":"STARTUP","message":"P2P started…","port":9000}
 *
 * Control characters are escaped, so text from a peer cannot break a line. If a field's name suggests a secret, its
 * value is redacted. The field `event` is meant for machines, so the pretty format omits it: the message already
 * describes the event.
 */
import winston from 'winston';
import type { LogFields, Logger } from '../ports.ts';
import { guardObserver } from './guard.ts';
import {
  DROP_REASONS,
  createFileDestination,
  LogOutput,
  createStdoutDestination,
  type LogDestination,
  type DropReason,
} from './log-output.ts';

/** The settings that may change while the node runs. */
interface LogSettings {
  readonly level: 'error' | 'warn' | 'info' | 'debug';
  readonly format: 'pretty' | 'json';
  /** The path of a file to append to, or null for no file. Its directory is created if necessary. */
  readonly file: string | null;
  /** The size at which the file is rotated. If it is 0 or omitted, the file is never rotated. */
  readonly maxFileBytes?: number;
}

export interface LoggerOptions extends LogSettings {
  /** The name of this node, which is written on every line. */
  readonly node: string;
  /** Replaces standard output as the main destination. */
  readonly out?: LogDestination;
}

/** A logger, together with the controls that the node's start-up and shutdown code needs. */
export interface NodeLogger extends Logger {
  /** Applies new settings. The file is always reopened, because an external log rotation may have moved it. */
  reload(settings: LogSettings): void;
  /** The reason why lines are currently being lost, such as `file (ENOSPC)`, or null if no lines are being lost. */
  readonly failure: string | null;
  /** Returns how many lines have been lost since the start, for each destination and reason. */
  listDroppedLines(): readonly DroppedLines[];
  /** Writes as many queued lines as possible synchronously, for a process that is about to exit. */
  flush(): void;
  /** Resolves when the operating system has accepted every line, or after half a second at the latest. */
  close(): Promise<void>;
}

/**
 * The number of lines that one destination has lost for one reason. It is exported as a series of the metric
 * `aethel_log_lines_dropped_total`.
 */
export interface DroppedLines {
  /** The name of the destination. */
  readonly sink: LogDestination['name'];
  readonly reason: DropReason;
  readonly lines: number;
}

type LogLevel = LogSettings['level'];

/** The object in which winston passes a log message from one format to the next. */
type LogRecord = winston.Logform.TransformableInfo;

/** A destination's stream, together with the winston transport that writes to it. */
interface AttachedOutput {
  readonly output: LogOutput;
  readonly transport: winston.transport;
}

const DESTINATION_NAMES: readonly LogDestination['name'][] = ['stdout', 'file'];

/**
 * How long closing waits for a slow destination to accept the last lines. It is short, so that it hardly delays the
 * node's shutdown.
 */
const CLOSE_TIMEOUT_MS = 500;

/** The property of a `LogRecord` in which winston's formats store the finished line. */
const FORMATTED_LINE = Symbol.for('message');

/** Creates a logger that never throws and never blocks, whatever happens to standard output or the file. */
export function createLogger(options: LoggerOptions): NodeLogger {
  const logger = winston.createLogger({
    level: options.level,
    levels: { error: 0, warn: 1, info: 2, debug: 3 },
    format: createFormat(options, options.node),
  });
  let isClosed = false;

  const createUnguardedLogMethod = (level: LogLevel): Logger[LogLevel] => {
    return (message: string, fields: LogFields = {}): void => {
      // The level is checked here, because winston would format the line before it checks the level.
      if (!isClosed && logger.isLevelEnabled(level)) logger.log({ level, message, fields });
    };
  };
  // `guardObserver` catches the errors of a log method, and reports them to `fallbackLogger`. That logger is unguarded,
  // so a failure while reporting cannot start an endless recursion.
  const createLogMethod = (level: LogLevel): Logger[LogLevel] => {
    const fallbackLogger = { error: createUnguardedLogMethod('error') };
    return guardObserver('log', fallbackLogger, createUnguardedLogMethod(level));
  };

  const dropCounters = DESTINATION_NAMES.flatMap((sink) =>
    DROP_REASONS.map((reason) => ({ sink, reason, lines: 0 })),
  );

  const attachDestination = (destination: LogDestination): AttachedOutput => {
    const sink = destination.name;
    const output = new LogOutput({
      destination,
      onLinesDropped: (reason, lineCount) => {
        for (const counter of dropCounters) {
          if (counter.sink === sink && counter.reason === reason) counter.lines += lineCount;
        }
      },
      onFailure: (reason, code) => {
        const warn = createLogMethod('warn');
        warn('log lines cannot be written', { tag: 'LOG', sink, reason, code });
      },
      formatDropNotice: (lineCount) => formatDroppedLinesWarning(logger.format, sink, lineCount),
    });

    const transport = new winston.transports.Stream({ stream: output, eol: '\n' });
    logger.add(transport);
    return { output, transport };
  };

  const attachFile = (settings: LogSettings): AttachedOutput | null => {
    if (settings.file === null) return null;
    return attachDestination(createFileDestination(settings.file, settings.maxFileBytes ?? 0));
  };

  const stdout = attachDestination(options.out ?? createStdoutDestination());
  let file = attachFile(options);

  return {
    error: createLogMethod('error'),
    warn: createLogMethod('warn'),
    info: createLogMethod('info'),
    debug: createLogMethod('debug'),
    reload: (settings) => {
      logger.level = settings.level;
      logger.format = createFormat(settings, options.node);

      const previousFile = file;
      file = attachFile(settings);
      if (previousFile === null) return;
      logger.remove(previousFile.transport);
      void previousFile.output.close(CLOSE_TIMEOUT_MS);
    },
    get failure() {
      return stdout.output.failure ?? file?.output.failure ?? null;
    },
    listDroppedLines: () => dropCounters,
    flush: () => {
      stdout.output.flush();
      file?.output.flush();
    },
    close: async () => {
      isClosed = true;
      await Promise.all([stdout.output.close(CLOSE_TIMEOUT_MS), file?.output.close(CLOSE_TIMEOUT_MS)]);
    },
  };
}

function createFormat(settings: LogSettings, nodeName: string): winston.Logform.Format {
  return winston.format.combine(
    winston.format.timestamp(),
    sanitizeFields(),
    settings.format === 'json' ? createJsonFormat(nodeName) : createPrettyFormat(nodeName),
    escapeFormattedLine(),
  );
}

/**
 * Formats the line that reports lost lines. The line bypasses the logger, because it must go only to the destination
 * that lost the lines, and must be written at every log level.
 */
function formatDroppedLinesWarning(
  format: winston.Logform.Format,
  sink: LogDestination['name'],
  lineCount: number,
): string {
  const record = {
    level: 'warn',
    message: `${lineCount} log lines were dropped`,
    fields: { tag: 'LOG', sink, lines: lineCount },
  };
  const formattedRecord = format.transform(record) as LogRecord;
  return `${String(formattedRecord[FORMATTED_LINE])}\n`;
}

/**
 * Returns the fields that the caller passed with a message. They are kept in a property of their own, so that they
 * cannot overwrite winston's `level` or `message`.
 */
function getFields(record: LogRecord): LogFields {
  return record['fields'] as LogFields;
}

/** A winston format that removes undefined fields, and applies `sanitizeValue` to the other fields. */
const sanitizeFields = winston.format((record) => {
  const definedEntries = Object.entries(getFields(record)).filter(([, value]) => value !== undefined);
  const fields = Object.fromEntries(
    definedEntries.map(([name, value]) => [name, sanitizeValue(name, value, 0)]),
  );
  return { ...record, fields };
});

function createPrettyFormat(nodeName: string): winston.Logform.Format {
  return winston.format.printf((record) => {
    // The field `event` is extracted only to leave it out.
    const { tag, event: _event, ...otherFields } = getFields(record);
    const tagText = tag === undefined ? '' : `[${tag}] `;
    const fieldTexts = Object.entries(otherFields).map(
      ([name, value]) => `${name}=${formatFieldValue(value)}`,
    );
    const fieldsText = fieldTexts.length === 0 ? '' : `  ${fieldTexts.join(' ')}`;

    const timestamp = String(record['timestamp']);
    const paddedLevel = record.level.padEnd(5);
    return `${timestamp} ${paddedLevel} ${nodeName} ${tagText}${String(record.message)}${fieldsText}`;
  });
}

/**
 * Creates the JSON format, in which the caller's fields stand at the top level of the object. If a field has the name
 * of a built-in field, such as `node`, an underscore is appended to its name.
 */
function createJsonFormat(nodeName: string): winston.Logform.Format {
  const flattenFields = winston.format((record) => {
    const { tag, ...otherFields } = getFields(record);
    const flatRecord: LogRecord = {
      at: record['timestamp'],
      level: record.level,
      node: nodeName,
      tag,
      message: record.message,
    };

    for (const [name, value] of Object.entries(otherFields)) {
      const uniqueName = Object.hasOwn(flatRecord, name) ? `${name}_` : name;
      flatRecord[uniqueName] = value;
    }

    // winston's transports read the level from this symbol.
    flatRecord[Symbol.for('level')] = record.level;
    return flatRecord;
  });
  return winston.format.combine(flattenFields(), winston.format.json({ deterministic: false }));
}

/** A winston format that escapes the control characters in the finished line. */
const escapeFormattedLine = winston.format((record) => {
  record[FORMATTED_LINE] = escapeControlCharacters(String(record[FORMATTED_LINE]));
  return record;
});

/** Matches the names of fields whose values are never written, such as `clusterKey`, `apiToken` and `seed`. */
const SECRET_NAME_PATTERN = /keys?$|token|secret|seed|password|passphrase|authorization/i;

/** Matches names that look like secrets but are not, such as `publicKey` and `record_key`. */
const PUBLIC_NAME_PATTERN = /(public|record)[-_]?keys?$/i;

/** Objects that are nested more deeply than this are replaced by an ellipsis. */
const MAX_DEPTH = 5;

/** Arrays and objects are truncated to this many items. */
const MAX_ITEMS = 50;

/**
 * Returns a copy of a value that is safe to log: it has no secrets, its size is limited, and JSON can represent it.
 *
 * @param name the name of the field that holds the value, which decides whether the value is a secret
 */
function sanitizeValue(name: string, value: unknown, depth: number): unknown {
  if (isSecretName(name)) return '[redacted]';

  const isUnsupportedByJson =
    typeof value === 'bigint' || typeof value === 'symbol' || typeof value === 'function';
  if (isUnsupportedByJson) return String(value);
  if (typeof value !== 'object' || value === null) return value;

  if (depth >= MAX_DEPTH) return '…';
  if (value instanceof Uint8Array) return `<${value.length} bytes>`;
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? 'invalid date' : value.toISOString();
  if (value instanceof Error) return sanitizeError(value, depth);
  // The items of an array have no names, so they get the empty name, which is never a secret.
  if (Array.isArray(value))
    return value.slice(0, MAX_ITEMS).map((item) => sanitizeValue('', item, depth + 1));

  const entries = Object.entries(value).slice(0, MAX_ITEMS);
  return Object.fromEntries(entries.map(([key, item]) => [key, sanitizeValue(key, item, depth + 1)]));
}

function sanitizeError(error: Error, depth: number): object {
  const fields: Record<string, unknown> = { name: error.name, message: error.message };
  if ('code' in error) fields.code = sanitizeValue('code', error.code, depth + 1);
  fields.stack = error.stack;
  if (error.cause !== undefined) fields.cause = sanitizeValue('cause', error.cause, depth + 1);
  return fields;
}

function isSecretName(name: string): boolean {
  return SECRET_NAME_PATTERN.test(name) && !PUBLIC_NAME_PATTERN.test(name);
}

/** Formats a value for the pretty format. A simple word is written as it is, and any other value as JSON. */
function formatFieldValue(value: unknown): string {
  const isSimpleWord = typeof value === 'string' && /^[\w./:@→+-]+$/.test(value);
  return isSimpleWord ? value : JSON.stringify(value);
}

/** Replaces line breaks, terminal escapes and text direction overrides with visible `\uXXXX` escapes. */
function escapeControlCharacters(text: string): string {
  return text.replace(
    // eslint-disable-next-line no-control-regex
    /[\u0000-\u001f\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
