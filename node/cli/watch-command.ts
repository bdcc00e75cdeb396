/**
 * Defines `aethel watch`, which prints the changes of keys as they happen. The node sends the changes as server-sent
 * events. If the connection is lost, the command reconnects and resumes after the last event that it received.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { readServerSentEvents, type ServerSentEvent } from '../../client/server-sent-events.ts';
import { exitOnStopSignal } from '../app/signals.ts';
import type { CommandContext, Command } from './command.ts';
import {
  encodeKeyForQuery,
  formatKey,
  escapeInvisibleCharacters,
  warnAboutUnreadableKeys,
} from './entry-commands.ts';
import { ISOLATED_NODE_WARNING } from './node-client.ts';
import { splitJsonObject } from './raw-json.ts';
import { CommandError, EXIT_CODE, getErrorMessage, RefusedError } from '../errors.ts';

export const WATCH_COMMAND: Command = {
  name: 'watch',
  summary: 'print changes to keys as they happen, until Ctrl-C',
  needsNode: true,
  onClosedPipe: 'stop',
  runsUntilStopped: true,
  options: [
    ['--prefix <text>', 'watch only keys that begin with this prefix'],
    ['--all', 'first print the existing keys and values'],
  ],
  help:
    'Prints put or delete, a tab and the key. After another tab, put has the value as JSON, and delete has ' +
    '`expired` if the value expired. `snapshot` means that everything is printed again, because some changes ' +
    'were missed. With --json, each line is the JSON of one event. Keys whose values the node cannot read are ' +
    'listed on standard error, and the command then exits with 7.',
  examples: ['aethel watch --prefix orders/', 'aethel watch --all --json | jq .key'],
  run: runWatch,
};

const RECONNECT_DELAY_MS = 1_000;
/** The node sends a keep-alive every 15 s, so this timeout means that three were missed. */
const IDLE_TIMEOUT_MS = 45_000;
/** These statuses mean that the token was revoked or has lost its rights, so reconnecting would not help. */
const ACCESS_DENIED_STATUSES: ReadonlySet<number> = new Set([401, 403]);

/** What the command remembers across connections. */
interface WatchState {
  /**
   * Where the next connection starts. This is the id of the last event, `now` for future changes only, or an empty
   * string for all existing keys first.
   */
  cursor: string;
  /** True while the node reports that it reaches no other member. */
  isNodeIsolated: boolean;
}

async function runWatch(context: CommandContext): Promise<undefined> {
  const prefix = context.getOption('prefix');
  const prefixQuery = prefix === undefined ? '' : `&prefix=${encodeKeyForQuery(prefix)}`;
  const state: WatchState = { cursor: context.hasFlag('all') ? '' : 'now', isNodeIsolated: false };

  for (let attempt = 1; ; attempt += 1) {
    const cursorQuery = state.cursor === '' ? '' : `&from=${encodeURIComponent(state.cursor)}`;
    // `slice` removes the `&` before the first parameter.
    const query = (prefixQuery + cursorQuery).slice(1);

    let disconnectReason = 'the stream ended';
    try {
      await followEvents(context, `/api/lattice/watch?${query}`, state);
    } catch (error) {
      // If the very first request fails, the address or the credentials are probably wrong.
      if (attempt === 1 && error instanceof CommandError) throw error;
      if (error instanceof RefusedError && ACCESS_DENIED_STATUSES.has(error.status)) throw error;
      disconnectReason = getErrorMessage(error);
    }

    context.warn(`the connection was lost; trying again (${disconnectReason})`);
    await sleep(RECONNECT_DELAY_MS);
  }
}

/** Opens one connection, and handles its events until it ends. */
async function followEvents(context: CommandContext, path: string, state: WatchState): Promise<void> {
  // With `isLenient`, the node reports a damaged value as an `unreadable` event, instead of ending the stream.
  const response = await context
    .createClient()
    .requestStream(path, { idleTimeoutMs: IDLE_TIMEOUT_MS, isLenient: true });
  // The second argument wraps each read, for example in a timeout. The request already has one, so nothing is added.
  const events = readServerSentEvents(ReadableStream.from(response), (pendingRead) => pendingRead);

  for await (const event of events) {
    state.cursor = event.id;

    switch (event.event) {
      case 'cut-off':
        if (!state.isNodeIsolated) context.warn(ISOLATED_NODE_WARNING);
        state.isNodeIsolated = true;
        break;
      case 'contact':
        context.warn('the node reaches another member again');
        state.isNodeIsolated = false;
        break;
      case 'unreadable': {
        const { key } = JSON.parse(event.data) as { readonly key: string };
        warnAboutUnreadableKeys(context, [key]);
        // The command goes on. This only changes the exit code with which it ends on Ctrl-C.
        exitOnStopSignal(EXIT_CODE.negativeResult);
        break;
      }
      default:
        await printEvent(event, context);
    }
  }
}

async function printEvent(event: ServerSentEvent, context: CommandContext): Promise<void> {
  const { event: type, data } = event;
  // An event without data only advances the cursor.
  if (data === '') return;

  if (context.isJson) {
    // This turns `{"key":…}` into `{"type":"put","key":…}`. It edits the text, because parsing and serialising a value
    // could change it.
    const restOfObject = data === '{}' ? '}' : `,${data.slice(1)}`;
    await context.write(`{"type":"${type}"${restOfObject}\n`);
    return;
  }

  // The event `live` only marks the point at which the stream has caught up, so the text output leaves it out.
  if (type === 'live') return;

  const fields = splitJsonObject(data);
  const keyJson = fields.get('key');
  const valueJson = fields.get('value');

  const columns = [type];
  if (keyJson !== undefined) columns.push(formatKey(JSON.parse(keyJson) as string));
  if (valueJson !== undefined) columns.push(escapeInvisibleCharacters(valueJson));
  if (fields.has('expired')) columns.push('expired');
  await context.write(`${columns.join('\t')}\n`);
}
