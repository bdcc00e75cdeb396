/**
 * Each lab runs in a process of its own. So a test's fake timers and module mocks do not touch the
 * history, and the lab touches no setting of the test's testcontainers. However the test's process ends, the channel
 * closes, and the lab cleans up.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { IS_PACKAGED, whyNodeIsTooOld } from '../core/util/program.ts';
import { hostOf } from '../workloads/custom/host.ts';
import type { Invocation, Invoke } from '../workloads/custom/host.ts';
import type { Extensions, NodeHandle } from '../workloads/custom/types.ts';
import type { Call, CallbackResult, Commands, Reply } from './protocol.ts';

const PROGRAM = IS_PACKAGED ? './session.mjs' : '../session/main.ts';

export class LabProcess {
  /** those that have not ended */
  static readonly running = new Set<LabProcess>();
  readonly #child: ChildProcess;
  readonly #pending = new Map<
    number,
    (reply: { readonly value?: unknown; readonly error?: string }) => void
  >();
  readonly #ended: Promise<void>;
  readonly #invoke: Invoke;
  readonly #callbacks = new Map<number, AbortController>();
  #closing: Promise<void> | undefined;
  #calls = 0;

  /** @param extensions the lab calls them in this process */
  constructor(progress: (line: string) => void, extensions: Extensions) {
    this.#invoke = hostOf(extensions, (name) => this.handleOf(name));
    const refusal = whyNodeIsTooOld();
    if (refusal !== null) throw new Error(refusal);
    // Detached, or a terminal's Ctrl-C would also end the commands with which it cleans up.
    this.#child = spawn(process.execPath, [fileURLToPath(new URL(PROGRAM, import.meta.url))], {
      detached: true,
      env: process.env,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    LabProcess.running.add(this);
    this.#child.on('message', (reply: Reply) => {
      if ('progress' in reply) progress(reply.progress);
      else if ('callback' in reply) void this.#callBack(reply.callback, reply.invocation);
      else this.#pending.get(reply.id)?.(reply);
    });
    this.#ended = new Promise((resolve) => {
      const end = (): void => {
        LabProcess.running.delete(this);
        for (const settle of this.#pending.values()) settle({ error: "the lab's process has ended" });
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
    const id = (this.#calls += 1);
    this.#keepAlive(true);
    const { value, error } = await new Promise<{ value?: unknown; error?: string }>((resolve) => {
      this.#pending.set(id, resolve);
      this.#child.send({ id, command, args } satisfies Call, () => undefined);
    });
    this.#pending.delete(id);
    this.#keepAlive(this.#pending.size > 0);
    if (error !== undefined) throw new Error(error);
    return value as Awaited<ReturnType<Commands[Name]>>;
  }

  handleOf(name: string): NodeHandle {
    return {
      name,
      endpoint: (role) => this.call('endpoint', name, role ?? null),
      exec: (command) => this.call('exec', name, command),
      logs: () => this.call('logs', name),
    };
  }

  /** Resolves when everything is removed. Idempotent. @throws if something is left behind */
  async close(): Promise<void> {
    this.#closing ??= LabProcess.running.has(this) ? this.call('close') : Promise.resolve();
    await Promise.allSettled([this.#closing, this.#ended]);
    return this.#closing;
  }

  async #callBack(callback: number, invocation: Invocation | undefined): Promise<void> {
    if (invocation === undefined) return this.#callbacks.get(callback)?.abort();
    const giveUp = new AbortController();
    this.#callbacks.set(callback, giveUp);
    const returned = await this.#invoke(invocation, giveUp.signal);
    this.#callbacks.delete(callback);
    this.#child.send({ callback, ...returned } satisfies CallbackResult, () => undefined);
  }

  /** A forgotten lab must not keep the test's process from ending. */
  #keepAlive(isNeeded: boolean): void {
    const method = isNeeded || this.#closing !== undefined ? 'ref' : 'unref';
    for (const handle of [this.#child, this.#child.channel]) handle?.[method]();
  }
}
