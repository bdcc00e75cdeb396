/** The process behind one `Lab` of the API (../api). It performs the calls, and cleans up when the test is gone. */
import { inspect } from 'node:util';
import type { Call, CallbackResult, Reply } from '../api/protocol.ts';
import { SharedCluster } from '../core/run/shared-cluster.ts';
import { endProcess } from '../core/util/end-process.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { UncaughtError } from '../core/util/interrupt.ts';
import type { Invoke, Returned } from '../workloads/custom/host.ts';
import { Session } from './session.ts';

const CLEAN_UP_LIMIT_MS = 120_000;
const GONE: Returned = { outcome: 'info', error: "the test's process has ended" };

/** the open calls of the test's functions */
const callbacks = new Map<number, (returned: Returned) => void>();
let lastCallback = 0;
const invoke: Invoke = (invocation, signal) => {
  if (!process.connected) return Promise.resolve(GONE);
  const callback = (lastCallback += 1);
  const giveUp = (): void => void reply({ callback });
  signal.addEventListener('abort', giveUp);
  void reply({ callback, invocation });
  return new Promise<Returned>((resolve) => callbacks.set(callback, resolve)).finally(() => {
    signal.removeEventListener('abort', giveUp);
    callbacks.delete(callback);
  });
};
const shared = new SharedCluster();
const newSession = (): Session => new Session((progress) => void reply({ progress }), invoke, shared);
let session = newSession();

process.on('message', (message: Call | CallbackResult) => {
  if (!('callback' in message)) return void perform(message);
  const { callback, ...returned } = message;
  callbacks.get(callback)?.(returned);
});
process.on('disconnect', () => {
  for (const end of callbacks.values()) end(GONE);
});
for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.on(event, () => void leave());
// An adapter module may throw in a callback.
process.on('uncaughtException', (error) => session.abort(new UncaughtError(`uncaught: ${inspect(error)}`)));
process.stderr.on('error', () => undefined);
if (!process.connected) endProcess(0);

async function perform({ id, command, args }: Call): Promise<void> {
  if (command === 'start' || command === 'sweep') session = newSession();
  try {
    await reply({ id, value: await Reflect.apply(session[command], session, args) });
  } catch (error) {
    await reply({ id, error: errorMessage(error) });
  }
  if (command === 'close') await leave();
}

async function leave(): Promise<void> {
  setTimeout(() => endProcess(1), CLEAN_UP_LIMIT_MS);
  await session.close().catch(() => undefined);
  endProcess(0);
}

/** Resolves also if the test is gone. */
function reply(message: Reply): Promise<void> {
  return new Promise((resolve) => {
    process.send?.(message, undefined, {}, () => resolve());
  });
}
