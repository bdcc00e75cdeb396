/**
 * Starts and controls the child process in which a lab runs. A lab starts the system under test, injects faults into it
 * and checks the result. The class `Lab` in lab.ts uses this file to send commands to that process.
 *
 * The separate process has three advantages. A test's fake timers and module mocks cannot affect what the lab records.
 * The lab cannot change any setting of the test's own testcontainers library. And however the test's process ends, the
 * IPC channel closes, which makes the lab clean up.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { createBirpc } from 'birpc';
import type { BirpcReturn } from 'birpc';
import { findNodeVersionProblem } from '../core/util/program.ts';
import { createLocalInvoker, ABANDONED_CALL_RESULT } from '../workloads/custom/host.ts';
import type { Invocation, FunctionInvoker, InvocationResult } from '../workloads/custom/host.ts';
import type { Extensions, NodeHandle } from '../workloads/custom/types.ts';
import { RPC_OPTIONS } from './protocol.ts';
import type { Commands, ProcessCommands, TestFunctions } from './protocol.ts';

/** The program of the child process. It is a source file in a checkout, and a bundle in the published package. */
const CHILD_PROGRAM = import.meta.url.endsWith('.ts') ? '../session/main.ts' : './session.mjs';

/**
 * One run of the lab inside a `LabProcess`. A process normally has a single run. If several tests share one started
 * compose project, their runs take place one after another in the same process.
 */
export class LabRun {
  /** All runs that have not been closed. */
  static readonly openRuns = new Set<LabRun>();
  /**
   * The test's functions that decide which requests a network fault affects. A function cannot be sent to the child
   * process, so the child refers to each by its index in this list.
   */
  readonly predicates: ((context: { readonly text: string }) => boolean)[] = [];
  /** Calls one of the test's functions on behalf of the child process. */
  readonly invoke: FunctionInvoker;
  readonly reportProgress: (line: string) => void;
  readonly #labProcess: LabProcess;
  readonly #isProjectShared: boolean;
  #closePromise: Promise<void> | undefined;

  /**
   * Creates a run, and makes it the latest run of the process.
   *
   * @param extensions The workloads, checks and faults that the test has defined. They run in the test's process.
   */
  constructor(
    labProcess: LabProcess,
    isProjectShared: boolean,
    reportProgress: (line: string) => void,
    extensions: Extensions,
  ) {
    const testFunctions = { ...extensions, predicates: this.predicates };
    this.invoke = createLocalInvoker(testFunctions, (name, clusterId) =>
      this.createNodeHandle(name, clusterId),
    );
    this.reportProgress = reportProgress;
    this.#labProcess = labProcess;
    this.#isProjectShared = isProjectShared;

    labProcess.latestRun = this;
    LabRun.openRuns.add(this);
  }

  /** Sends a command to the child process, and returns its result. Rejects if this run has been closed. */
  call: LabProcess['call'] = (command, ...args) => {
    if (!LabRun.openRuns.has(this))
      return Promise.reject(
        new Error(
          'the lab is closed; await every call before close() and before the test ends, or start a new lab',
        ),
      );
    return this.#labProcess.call(command, ...args);
  };

  /** @param clusterId Selects one of the clusters of a sweep. The default is the cluster of the current run. */
  createNodeHandle(name: string, clusterId?: string): NodeHandle {
    const node = { name, clusterId };
    return {
      name,
      endpoint: (role) => this.call('endpoint', node, role ?? null),
      exec: (command) => this.call('exec', node, command),
      logs: () => this.call('logs', node),
    };
  }

  /**
   * Ends this run, and also the child process unless the project is shared. Further calls return the same promise.
   *
   * @throws If the lab could not remove everything that it has created.
   */
  close(): Promise<void> {
    this.#closePromise ??= this.#closeOnce();
    return this.#closePromise;
  }

  async #closeOnce(): Promise<void> {
    const shouldKeepProcess = this.#isProjectShared && LabProcess.runningProcesses.has(this.#labProcess);
    try {
      // The command `end` ends the run, and keeps the process ready for the next run.
      if (shouldKeepProcess) await this.#labProcess.call('end');
      else await this.#labProcess.close();
    } finally {
      LabRun.openRuns.delete(this);
    }
  }
}

/** A child process that runs the lab, and the RPC connection to that process. */
export class LabProcess {
  /** All processes that have not exited. */
  static readonly runningProcesses = new Set<LabProcess>();
  /** The latest run in this process, which may have been closed. It is undefined before the first run. */
  latestRun: LabRun | undefined;
  readonly #child: ChildProcess;
  readonly #rpc: BirpcReturn<Commands & ProcessCommands, TestFunctions>;
  /** Resolves when the child process has exited. */
  readonly #exitPromise: Promise<void>;
  /** Has a controller for each unfinished call of a test's function, by the id of the call. */
  readonly #abortControllersByCallId = new Map<number, AbortController>();
  #closePromise: Promise<void> | undefined;
  #pendingCommandCount = 0;

  constructor() {
    const versionProblem = findNodeVersionProblem();
    if (versionProblem !== null) throw new Error(versionProblem);
    // A lab sets LAB_ID when it runs a command such as `npm test` as its workload. Labs must not be nested.
    if (process.env['LAB_ID'] !== undefined)
      throw new Error(
        'this test cannot start a lab, because another lab is running the test as its workload; skip the test ' +
          'when the environment variable LAB_ID is set',
      );

    // The child is detached, so that a Ctrl-C in the terminal does not reach it or the clean-up commands that it runs.
    const programPath = fileURLToPath(new URL(CHILD_PROGRAM, import.meta.url));
    this.#child = spawn(process.execPath, [programPath], {
      detached: true,
      env: process.env,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    LabProcess.runningProcesses.add(this);

    const testFunctions: TestFunctions = {
      reportProgress: (line) => this.latestRun?.reportProgress(line),
      invoke: (callId, invocation) => this.#invokeTestFunction(callId, invocation),
      cancel: (callId) => this.#abortControllersByCallId.get(callId)?.abort(),
    };
    this.#rpc = createBirpc<Commands & ProcessCommands, TestFunctions>(testFunctions, {
      ...RPC_OPTIONS,
      // Errors from `send` are ignored. If the channel is closed, the exit of the process rejects the command.
      post: (text: string) => this.#child.send(text, () => undefined),
      on: (listener) => this.#child.on('message', listener),
    });

    this.#exitPromise = this.#watchForExit();
  }

  /** Sends a command to the child process, and returns its result. */
  async call<Name extends keyof Commands>(
    command: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    if (!LabProcess.runningProcesses.has(this))
      throw new Error(
        'the lab is closed; await every call before close() and before the test ends, or start a new lab',
      );

    this.#pendingCommandCount += 1;
    this.#updateKeepAlive();
    try {
      const result: unknown = await this.#rpc.$call(command, ...(args as never));
      return result as Awaited<ReturnType<Commands[Name]>>;
    } catch (error) {
      // The error is created anew, so that its stack shows the test's call instead of the RPC library.
      // oxlint-disable-next-line preserve-caught-error
      throw new Error((error as Error).message);
    } finally {
      this.#pendingCommandCount -= 1;
      this.#updateKeepAlive();
    }
  }

  /**
   * Makes the lab remove everything that it has created, and waits until the child process has exited. Further calls
   * return the same promise.
   *
   * @throws If the lab could not remove everything.
   */
  close(): Promise<void> {
    this.#closePromise ??= this.#closeOnce();
    return this.#closePromise;
  }

  async #closeOnce(): Promise<void> {
    if (!LabProcess.runningProcesses.has(this)) return;

    try {
      await this.call('close');
    } finally {
      // `$callEvent` sends the command without waiting for a response.
      if (LabProcess.runningProcesses.has(this)) await this.#rpc.$callEvent('exit');
      await this.#exitPromise;
    }
  }

  /** Returns a promise for the exit of the child process. The exit also ends all unfinished calls. */
  #watchForExit(): Promise<void> {
    return new Promise((resolve) => {
      const handleExit = (): void => {
        LabProcess.runningProcesses.delete(this);
        this.#rpc.$close(
          new Error(
            "the lab's child process has ended, so the call cannot complete; look for an earlier error in the " +
              "test's output",
          ),
        );
        for (const abortController of this.#abortControllersByCallId.values()) abortController.abort();
        resolve();
      };

      this.#child.on('close', handleExit);
      this.#child.on('error', () => {
        const hasFailedToSpawn = this.#child.pid === undefined;
        if (hasFailedToSpawn) handleExit();
      });
    });
  }

  async #invokeTestFunction(callId: number, invocation: Invocation): Promise<InvocationResult> {
    const abortController = new AbortController();
    this.#abortControllersByCallId.set(callId, abortController);
    const result = await this.latestRun?.invoke(invocation, abortController.signal);
    this.#abortControllersByCallId.delete(callId);

    // Without a run there is no function to call, and the outcome is reported as unknown.
    return result ?? ABANDONED_CALL_RESULT;
  }

  /**
   * Controls whether the child keeps the test's process alive. It does so only while a command is pending or the child
   * is closing. A lab that a test has forgotten to close must not prevent the test's process from exiting.
   */
  #updateKeepAlive(): void {
    const shouldKeepAlive = this.#pendingCommandCount > 0 || this.#closePromise !== undefined;
    const methodName = shouldKeepAlive ? 'ref' : 'unref';
    this.#child[methodName]();
    this.#child.channel?.[methodName]();
  }
}
