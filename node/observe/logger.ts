/**
 * The node's log: winston, one line per message, to standard output and optionally to a file.
 *
 *   pretty   2026-11-23T00:49:04.123Z info  nodeA [STARTUP] P2P started successfully  port=9000
 *   json     {"at":"2026-…","level":"info","node":"nodeA","tag":"STARTUP","message":"P2P started…","port":9000}
 *
 * Control characters are escaped, so text from a peer cannot break a line. Fields with the name of a secret are not
 * written. The field `event` is for machines: pretty lines leave it out, because their message already describes it.
 */
import winston from 'winston';
import type { LogFields, Logger } from '../ports.ts';
import { guardObserver } from './guard.ts';
import {
  DROP_REASONS,
  logFile,
  LogOutput,
  standardOutput,
  type Destination,
  type DropReason,
} from './log-output.ts';

/** Settings that may change while the node runs. */
interface LogSettings {
  readonly level: 'error' | 'warn' | 'info' | 'debug';
  readonly format: 'pretty' | 'json';
  /** the file is appended to, and its directory is created; null: no file */
  readonly file: string | null;
  /** the size at which the file is rotated; 0 or absent: never */
  readonly fileBytesMax?: number;
}

export interface LoggerOptions extends LogSettings {
  /** name of this node, written on every line */
  readonly node: string;
  /** default: standard output */
  readonly out?: Destination;
}

/** The log, with the controls that the composition root needs. */
export interface NodeLogger extends Logger {
  /**
   * Applies the settings. It always opens the file again, because the old one may have been moved by a log rotation.
   */
  reload(settings: LogSettings): void;
  /** Why lines are being lost, such as `file (ENOSPC)`; null: they are not. */
  readonly failure: string | null;
  /** Lines that were lost since the start. */
  dropped(): readonly DroppedLines[];
  /** Writes synchronously as much as possible, for a process that exits now. */
  flush(): void;
  /** Resolves when the system has accepted every line, or after half a second. */
  close(): Promise<void>;
}

/** One series of `aethel_log_lines_dropped_total`. */
export interface DroppedLines {
  readonly sink: Destination['name'];
  readonly reason: DropReason;
  readonly lines: number;
}

const SINKS: readonly Destination['name'][] = ['stdout', 'file'];

type Level = LogSettings['level'];
type Info = winston.Logform.TransformableInfo;

/** Time for a slow reader to read the last lines, in ms. The whole stop may take five seconds. */
const CLOSE_MS = 500;
/** Where winston's formats put the finished line. */
const MESSAGE = Symbol.for('message');

/** Never throws and never blocks, whatever happens to standard output or the file. */
export function createLogger(options: LoggerOptions): NodeLogger {
  const formatOf = ({ format }: LogSettings): winston.Logform.Format =>
    winston.format.combine(
      winston.format.timestamp(),
      withoutSecrets(),
      format === 'json' ? jsonFormat(options.node) : prettyFormat(options.node),
      escapeControls(),
    );
  const logger = winston.createLogger({
    level: options.level,
    levels: { error: 0, warn: 1, info: 2, debug: 3 },
    format: formatOf(options),
  });
  let isClosed = false;
  const writeUnguarded =
    (level: Level) =>
    (message: string, fields: LogFields = {}): void => {
      // winston formats a line before it looks at the level.
      if (!isClosed && logger.isLevelEnabled(level)) logger.log({ level, message, fields });
    };
  const write = (level: Level): Logger[Level] =>
    guardObserver('log', { error: writeUnguarded('error') }, writeUnguarded(level));

  const dropped = SINKS.flatMap((sink) => DROP_REASONS.map((reason) => ({ sink, reason, lines: 0 })));
  const attach = (destination: Destination): Attached => {
    const sink = destination.name;
    const output = new LogOutput({
      destination,
      dropped: (reason, lines) => {
        for (const one of dropped) if (one.sink === sink && one.reason === reason) one.lines += lines;
      },
      failed: (reason, code) =>
        write('warn')('log lines cannot be written', { tag: 'LOG', sink, reason, code }),
      // This line goes to one output only, at every level.
      gapLine: (lines) => {
        const info = {
          level: 'warn',
          message: `${lines} log lines were dropped`,
          fields: { tag: 'LOG', sink, lines },
        };
        return `${String((logger.format.transform(info) as Info)[MESSAGE])}\n`;
      },
    });
    const transport = new winston.transports.Stream({ stream: output, eol: '\n' });
    logger.add(transport);
    return { output, transport };
  };
  const attachFile = ({ file, fileBytesMax = 0 }: LogSettings): Attached | null =>
    file === null ? null : attach(logFile(file, fileBytesMax));
  const stdout = attach(options.out ?? standardOutput());
  let file = attachFile(options);

  return {
    error: write('error'),
    warn: write('warn'),
    info: write('info'),
    debug: write('debug'),
    reload: (settings) => {
      logger.level = settings.level;
      logger.format = formatOf(settings);
      const old = file;
      file = attachFile(settings);
      if (old === null) return;
      logger.remove(old.transport);
      void old.output.close(CLOSE_MS);
    },
    get failure() {
      return stdout.output.failure ?? file?.output.failure ?? null;
    },
    dropped: () => dropped,
    flush: () => {
      stdout.output.flush();
      file?.output.flush();
    },
    close: async () => {
      isClosed = true;
      await Promise.all([stdout.output.close(CLOSE_MS), file?.output.close(CLOSE_MS)]);
    },
  };
}

interface Attached {
  readonly output: LogOutput;
  readonly transport: winston.transport;
}

/** The caller's fields stand apart in `fields`, so that none can replace winston's `level` or `message`. */
function fieldsOf(info: Info): LogFields {
  return info['fields'] as LogFields;
}

const withoutSecrets = winston.format((info) => {
  const entries = Object.entries(fieldsOf(info)).filter(([, value]) => value !== undefined);
  const fields = Object.fromEntries(entries.map(([name, value]) => [name, plain(name, value, 0)]));
  return { ...info, fields };
});

function prettyFormat(node: string): winston.Logform.Format {
  return winston.format.printf((info) => {
    const { tag, event: _, ...facts } = fieldsOf(info);
    const label = tag === undefined ? '' : `[${tag}] `;
    const words = Object.entries(facts).map(([name, value]) => `${name}=${wordOf(value)}`);
    const tail = words.length === 0 ? '' : `  ${words.join(' ')}`;
    return `${String(info['timestamp'])} ${info.level.padEnd(5)} ${node} ${label}${String(info.message)}${tail}`;
  });
}

/** A field that has the name of one of the line's own gets an underscore. */
function jsonFormat(node: string): winston.Logform.Format {
  const flatten = winston.format((info) => {
    const { tag, ...facts } = fieldsOf(info);
    const line: Info = { at: info['timestamp'], level: info.level, node, tag, message: info.message };
    for (const [name, value] of Object.entries(facts))
      line[Object.hasOwn(line, name) ? `${name}_` : name] = value;
    return Object.assign(line, { [Symbol.for('level')]: info.level });
  });
  return winston.format.combine(flatten(), winston.format.json({ deterministic: false }));
}

const escapeControls = winston.format((info) =>
  Object.assign(info, { [MESSAGE]: oneLine(String(info[MESSAGE])) }),
);

/**
 * Names of fields whose values are never written: clusterKey, apiToken, seed, … It does not match publicKey and
 * record_key, which are not secret.
 */
const SECRET = /keys?$|token|secret|seed|password|passphrase|authorization/i;
const DEPTH_MAX = 5;
const ITEMS_MAX = 50;

/** A limited copy that JSON can represent, without secrets. */
function plain(name: string, value: unknown, depth: number): unknown {
  if (isSecretName(name)) return '[redacted]';
  if (typeof value === 'bigint' || typeof value === 'symbol' || typeof value === 'function')
    return String(value);
  if (typeof value !== 'object' || value === null) return value;
  if (depth >= DEPTH_MAX) return '…';
  if (value instanceof Uint8Array) return `<${value.length} bytes>`;
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? 'invalid date' : value.toISOString();
  if (value instanceof Error) {
    const code = 'code' in value ? { code: plain('code', value.code, depth + 1) } : {};
    const cause = value.cause === undefined ? {} : { cause: plain('cause', value.cause, depth + 1) };
    return { name: value.name, message: value.message, ...code, stack: value.stack, ...cause };
  }
  if (Array.isArray(value)) return value.slice(0, ITEMS_MAX).map((item) => plain('', item, depth + 1));
  const entries = Object.entries(value).slice(0, ITEMS_MAX);
  return Object.fromEntries(entries.map(([inner, item]) => [inner, plain(inner, item, depth + 1)]));
}

function isSecretName(name: string): boolean {
  return SECRET.test(name) && !/(public|record)[-_]?keys?$/i.test(name);
}

function wordOf(value: unknown): string {
  if (typeof value === 'string' && /^[\w./:@→+-]+$/.test(value)) return value;
  return JSON.stringify(value);
}

/** Control characters (line breaks, terminal escapes, direction overrides) become visible escapes. */
function oneLine(text: string): string {
  return text.replace(
    // eslint-disable-next-line no-control-regex
    /[\u0000-\u001f\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
