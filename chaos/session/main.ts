/** The process behind one `Lab` of the API (../api). It performs the calls, and cleans up when the test is gone. */
import { inspect } from 'node:util';
import { createBirpc } from 'birpc';
import { RPC_OPTIONS } from '../api/protocol.ts';
import type { Commands, TestFunctions } from '../api/protocol.ts';
import { SharedCluster } from '../core/run/shared-cluster.ts';
import { endProcess } from '../core/util/end-process.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { UncaughtError } from '../core/util/interrupt.ts';
import type { Invocation, InvocationResult } from '../workloads/custom/host.ts';
import { Session } from './session.ts';

const CLEAN_UP_LIMIT_MS = 120_000;
const GONE: InvocationResult = { outcome: 'info', error: "the test's process has ended" };

const shared = new SharedCluster();
let session = createSession();
let lastInvocationId = 0;

const test = createBirpc<TestFunctions>(
  {},
  {
    ...RPC_OPTIONS,
    eventNames: ['reportProgress', 'cancel'],
    resolver: (command) =>
      command === 'exit' ? leave : (...args) => perform(command as keyof Commands, args),
    post: send,
    on: (listener) => process.on('message', listener),
  },
);

process.on('disconnect', () => void test.$rejectPendingCalls());
for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.on(event, () => void leave());
// An adapter module may throw in a callback.
process.on('uncaughtException', (error) => session.abort(new UncaughtError(`uncaught: ${inspect(error)}`)));
process.stderr.on('error', () => undefined);
if (!process.connected) endProcess(0);

function createSession(): Session {
  return new Session((line) => void test.reportProgress(line), invoke, shared);
}

async function perform(command: keyof Commands, args: readonly unknown[]): Promise<unknown> {
  if (command === 'start' || command === 'sweep') session = createSession();
  try {
    return await Reflect.apply(session[command], session, args);
  } catch (cause) {
    throw new Error(errorMessage(cause), { cause });
  }
}

async function invoke(invocation: Invocation, signal: AbortSignal): Promise<InvocationResult> {
  if (!process.connected) return GONE;

  lastInvocationId += 1;
  const id = lastInvocationId;
  const cancel = (): void => void test.cancel(id);
  signal.addEventListener('abort', cancel);
  const returned = await test.invoke(id, invocation).catch(() => GONE);
  signal.removeEventListener('abort', cancel);
  return returned;
}

/** Resolves also if the test is gone. */
function send(text: string): Promise<void> {
  return new Promise((resolve) => {
    process.send?.(text, undefined, {}, () => resolve());
  });
}

async function leave(): Promise<void> {
  setTimeout(() => endProcess(1), CLEAN_UP_LIMIT_MS);
  await session.close().catch(() => undefined);
  endProcess(0);
}
