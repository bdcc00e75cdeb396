/** `watch`: prints changes of keys as they happen, and resumes after a lost connection. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventsOf, type ServerSentEvent } from '../../client/server-sent-events.ts';
import { exitOnStop } from '../app/signals.ts';
import type { Call, Command } from './command.ts';
import { encoded, shown, visible, warnUnreadable } from './entries.ts';
import { CUT_OFF } from './node-client.ts';
import { membersOf } from './raw-json.ts';
import { CommandError, EXIT, messageOf, RefusedError } from '../errors.ts';

export const WATCH_COMMAND: Command = {
  name: 'watch',
  summary: 'print changes of keys as they come, until Ctrl-C',
  asksNode: true,
  onClosedPipe: 'stop',
  runsUntilStopped: true,
  options: [
    ['--prefix <text>', 'only keys that begin with this'],
    ['--all', 'first print what is there already'],
  ],
  help:
    'Prints put or delete, a tab and the key. After another tab, put has the value as JSON, and delete has ' +
    '`expired` if the value expired. `snapshot` means that everything is printed again, because some changes were ' +
    'missed. With --json, each line is the JSON of one event. Values that the node cannot read are named on ' +
    'standard error, and the command then ends with 7.',
  examples: ['aethel watch --prefix orders/', 'aethel watch --all --json | jq .key'],
  run: watch,
};

const PAUSE_MS = 1_000;
/** The node sends a keep-alive every 15 s. */
const SILENCE_MAX_MS = 45_000;
/** The token was revoked, or has lost its rights. */
const DENIED: ReadonlySet<number> = new Set([401, 403]);

async function watch(call: Call): Promise<undefined> {
  const { value, has, warn, node } = call;
  const prefix = value('prefix');
  const under = prefix === undefined ? '' : `&prefix=${encoded(prefix)}`;
  let cursor = has('all') ? '' : 'now';
  let isCutOff = false;
  for (let isFirst = true; ; isFirst = false) {
    const from = cursor === '' ? '' : `&from=${encodeURIComponent(cursor)}`;
    let reason = 'the stream ended';
    try {
      const question = { silenceMaxMs: SILENCE_MAX_MS, isLenient: true };
      const response = await node().open(`/api/lattice/watch?${(under + from).slice(1)}`, question);
      // The connection has its own idle timeout.
      for await (const event of eventsOf(ReadableStream.from(response), (arrival) => arrival)) {
        cursor = event.id;
        if (event.event === 'cut-off' && !isCutOff) warn(CUT_OFF);
        if (event.event === 'contact') warn('the node reaches another member again');
        if (event.event === 'cut-off' || event.event === 'contact') isCutOff = event.event === 'cut-off';
        else if (event.event === 'unreadable') {
          warnUnreadable(call, [(JSON.parse(event.data) as { readonly key: string }).key]);
          exitOnStop(EXIT.no);
        } else await printEvent(event, call);
      }
    } catch (error) {
      if (isFirst && error instanceof CommandError) throw error;
      if (error instanceof RefusedError && DENIED.has(error.status)) throw error;
      reason = messageOf(error);
    }
    warn(`the connection was lost; trying again (${reason})`);
    await sleep(PAUSE_MS);
  }
}

async function printEvent({ event: type, data }: ServerSentEvent, { isJson, write }: Call): Promise<void> {
  if (data === '') return;
  if (isJson) return write(`{"type":"${type}"${data === '{}' ? '}' : `,${data.slice(1)}`}\n`);
  if (type === 'live') return;
  const members = membersOf(data);
  const parts = [type];
  if (members.has('key')) parts.push(shown(JSON.parse(members.get('key') ?? '') as string));
  if (members.has('value')) parts.push(visible(members.get('value') ?? ''));
  if (members.has('expired')) parts.push('expired');
  await write(`${parts.join('\t')}\n`);
}
