/**
 * Each lab runs in a process of its own. So a test's fake timers and module mocks do not touch the
 * history, and the lab touches no setting of the test's testcontainers. However the test's process ends, the channel
 * closes, and the lab cleans up.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { createBirpc } from 'birpc';
import type { BirpcReturn } from 'birpc';
import { whyNodeIsTooOld } from '../core/util/program.ts';
import { hostOf, UNENDED } from '../workloads/custom/host.ts';
import type { Invocation, Invoke, InvocationResult } from '../workloads/custom/host.ts';
import type { Extensions, NodeHandle } from '../workloads/custom/types.ts';
import { RPC_OPTIONS } from './protocol.ts';
import type { Commands, ProcessCommands, TestFunctions } from './protocol.ts';

/** The session's program, as a source file or as it is bundled beside this file. */
const PROGRAM = import.meta.url.endsWith('.ts') ? '../session/main.ts' : './session.mjs';

/** One run in a lab's process. A shared project has one after the other. */
export class LabRun {
  /** those that have not been closed */
  static readonly open = new Set<LabRun>();
  /** the functions that faults of links ask about a request */
  readonly predicates: ((context: { readonly text: string }) => boolean)[] = [];
  readonly invoke: Invoke;
  readonly progress: (line: string) => void;
  readonly #process: LabProcess;
  readonly #isShared: boolean;
  #closing: Promise<void> | undefined;

  /** @param extensions the lab calls them in this process */
  constructor(
    process: LabProcess,
    isShared: boolean,
    progress: (line: string) => void,
    extensions: Extensions,
  ) {
    const functions = { ...extensions, predicates: this.predicates };
    this.invoke = hostOf(functions, (name) => this.createNodeHandle(name));
    this.progress = progress;
    this.#process = process;
    this.#isShared = isShared;
    process.run = this;
    LabRun.open.add(this);
  }

  call: LabProcess['call'] = (command, ...args) =>
    LabRun.open.has(this)
      ? this.#process.call(command, ...args)
      : Promise.reject(new Error('the lab is closed'));

  createNodeHandle(name: string): NodeHandle {
    return {
      name,
      endpoint: (role) => this.call('endpoint', name, role ?? null),
      exec: (command) => this.call('exec', name, command),
      logs: () => this.call('logs', name),
    };
  }

  /** Idempotent. @throws if something is left behind */
  close(): Promise<void> {
    const isKept = this.#isShared && LabProcess.running.has(this.#process);
    const close = async (): Promise<void> => {
      try {
        await (isKept ? this.#process.call('end') : this.#process.close());
      } finally {
        LabRun.open.delete(this);
      }
    };
    return (this.#closing ??= close());
  }
}

export class LabProcess {
  /** those that have not ended */
  static readonly running = new Set<LabProcess>();
  /** the latest one */
  run: LabRun | undefined;
  readonly #child: ChildProcess;
  readonly #rpc: BirpcReturn<Commands & ProcessCommands, TestFunctions>;
  readonly #ended: Promise<void>;
  readonly #callbacks = new Map<number, AbortController>();
  #closing: Promise<void> | undefined;
  #openCalls = 0;

  constructor() {
    const refusal = whyNodeIsTooOld();
    if (refusal !== null) throw new Error(refusal);
    if (process.env['LAB_ID'] !== undefined)
      throw new Error('this test runs as the workload of a lab; skip it while LAB_ID is set');
    // Detached, or a terminal's Ctrl-C would also end the commands with which it cleans up.
    this.#child = spawn(process.execPath, [fileURLToPath(new URL(PROGRAM, import.meta.url))], {
      detached: true,
      env: process.env,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    LabProcess.running.add(this);
    const testFunctions: TestFunctions = {
      reportProgress: (line) => this.run?.progress(line),
      invoke: (id, invocation) => this.#invoke(id, invocation),
      cancel: (id) => this.#callbacks.get(id)?.abort(),
    };
    this.#rpc = createBirpc<Commands & ProcessCommands, TestFunctions>(testFunctions, {
      ...RPC_OPTIONS,
      // If the channel is closed, the end of the process rejects the call.
      post: (text: string) => this.#child.send(text, () => undefined),
      on: (listener) => this.#child.on('message', listener),
    });
    this.#ended = new Promise((resolve) => {
      const end = (): void => {
        LabProcess.running.delete(this);
        this.#rpc.$close(new Error("the lab's process has ended"));
        for (const callback of this.#callbacks.values()) callback.abort();
        resolve();
      };
      this.#child.on('close', end).on('error', () => this.#child.pid === undefined && end());
    });
  }

  async call<Name extends keyof Commands>(
    command: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    if (!LabProcess.running.has(this)) throw new Error('the lab is closed');
    this.#openCalls += 1;
    this.#keepAlive(true);
    try {
      const value: unknown = await this.#rpc.$call(command, ...(args as never));
      return value as Awaited<ReturnType<Commands[Name]>>;
    } catch (error) {
      // A new error has the stack of the test's call, and not that of the channel.
      // oxlint-disable-next-line preserve-caught-error
      throw new Error((error as Error).message);
    } finally {
      this.#openCalls -= 1;
      this.#keepAlive(this.#openCalls > 0);
    }
  }

  /** Resolves when everything is removed. Idempotent. @throws if something is left behind */
  close(): Promise<void> {
    return (this.#closing ??= this.#closeOnce());
  }

  async #closeOnce(): Promise<void> {
    if (!LabProcess.running.has(this)) return;
    try {
      await this.call('close');
    } finally {
      if (LabProcess.running.has(this)) await this.#rpc.$callEvent('exit');
      await this.#ended;
    }
  }

  async #invoke(id: number, invocation: Invocation): Promise<InvocationResult> {
    const cancellation = new AbortController();
    this.#callbacks.set(id, cancellation);
    const returned = await this.run?.invoke(invocation, cancellation.signal);
    this.#callbacks.delete(id);
    return returned ?? UNENDED;
  }

  /** A forgotten lab must not keep the test's process from ending. */
  #keepAlive(isNeeded: boolean): void {
    const method = isNeeded || this.#closing !== undefined ? 'ref' : 'unref';
    for (const handle of [this.#child, this.#child.channel]) handle?.[method]();
  }
}
