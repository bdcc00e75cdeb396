/**
 * Defines the messages between a test's process and the child process that runs its lab. The lab starts the system
 * under test (the target), injects faults and checks the result. The messages are remote procedure calls, sent as JSON
 * over Node's IPC channel.
 *
 * lab-process.ts implements the test's side, and ../session implements the lab's side.
 */
import { isNativeError } from 'node:util/types';
import type { Invocation, ExtensionsOutline, InvocationResult } from '../workloads/custom/host.ts';
import type {
  Claims,
  StatusFields,
  LabResult,
  Plugin,
  SweepOptions,
  SweepResult,
  TargetFields,
} from './types.ts';

/** An error is sent as an object that has the error's message under this key. */
const ERROR_KEY = '$aethelError';

/**
 * A step (the description of a fault) as the lab's process receives it. A test in JavaScript has no type checks, so the
 * lab's process validates every step.
 */
export type UncheckedStep = object;

/**
 * The configuration of a lab. Most fields hold the argument of the `LabBuilder` method with the same name. Paths are
 * relative to the working directory, which is the same in both processes.
 */
export interface LabRequest {
  /** The system under test: compose files, a target file, or the ids of running containers by service name. */
  readonly subject:
    | { readonly compose: readonly string[] }
    | { readonly target: string }
    | { readonly containers: Readonly<Record<string, readonly string[]>> };
  readonly use?: TargetFields | Plugin<unknown>;
  /**
   * Describes the test's own workloads, checks and faults without their functions, which stay in the test's process.
   */
  readonly outline?: ExtensionsOutline;
  /** Identifies the test's function `setup`, so that tests with different set-ups do not share a project. */
  readonly setupId?: string;
  readonly scale?: Readonly<Record<string, number>>;
  readonly claims?: Claims;
  readonly variables?: TargetFields['variables'];
  readonly prepareFor?: readonly UncheckedStep[];
  readonly backend?: 'containers' | 'processes';
  readonly seed?: number;
  readonly resultsIn?: string;
  /** Whether the compose project keeps running for later runs, provided that this run passes. */
  readonly isShared?: boolean;
}

/** Identifies a node. A sweep runs several clusters at once, so its nodes also need the id of their cluster. */
export interface NodeReference {
  readonly name: string;
  readonly clusterId?: string | undefined;
}

/** The commands that a test can send to the lab's process. The methods of `Lab` in lab.ts describe their effects. */
export interface Commands {
  /** Starts a run, and returns the names of the nodes and the random seed. */
  start(request: LabRequest): Promise<{ readonly nodes: readonly string[]; readonly seed: number }>;
  /** Searches for faults that the system does not tolerate. A test sends this command instead of `start`. */
  sweep(request: LabRequest, options: SweepOptions): Promise<SweepResult>;
  /** Injects a fault, and returns the fault's id and the names of the affected nodes. */
  inject(step: UncheckedStep): Promise<{ readonly id: number; readonly nodes: readonly string[] }>;
  heal(faultId: number): Promise<void>;
  run(steps: readonly UncheckedStep[]): Promise<void>;
  /** Returns the name of the leader, or null if the target cannot identify a leader. */
  leader(): Promise<string | null>;
  /** Returns a node's status, or null if the node does not respond. A null expectation means not to wait. */
  status(
    nodeName: string,
    expectation: { readonly waitFor: StatusFields; readonly limitMs: number } | null,
  ): Promise<Readonly<Record<string, unknown>> | null>;
  /** Returns the address of a node's port. `role` is the port's name in the target, or null for the default port. */
  endpoint(
    node: NodeReference,
    role: string | null,
  ): Promise<{ readonly host: string; readonly port: number }>;
  exec(
    node: NodeReference,
    command: readonly string[],
  ): Promise<{ readonly exitCode: number; readonly output: string }>;
  logs(node: NodeReference): Promise<string>;
  finish(): Promise<LabResult>;
  /** Ends the run without a verdict. Another `start` may follow. */
  end(): Promise<void>;
  /** Ends the run, and also removes the shared compose project if there is one. */
  close(): Promise<void>;
}

export interface ProcessCommands {
  /** Ends the lab's process. This is a separate command after `close`, so that the response to `close` is not lost. */
  exit(): void;
}

/** The functions that the lab's process can call in the test's process. */
export interface TestFunctions {
  reportProgress(line: string): void;
  /** Calls a function that the test has defined. `callId` identifies this call for `cancel`. */
  invoke(callId: number, invocation: Invocation): Promise<InvocationResult>;
  /** Notifies the test that the lab no longer waits for the result of a call. */
  cancel(callId: number): void;
}

/** The options that both processes pass to birpc, the RPC library. */
export const RPC_OPTIONS = {
  // Calls have no timeout, because a sweep takes minutes and each step of the lab has its own time limit.
  timeout: -1,
  serialize: (message: unknown): string => JSON.stringify(message, encodeError),
  deserialize: (text: string): unknown => JSON.parse(text, decodeError),
};

/**
 * Formats the message for a failed or inconclusive run. It appends the lab's diagnosis to the given lines, followed by
 * the seed and the path of the report, with which the user can repeat and examine the run.
 */
export function formatFailureMessage(
  lines: readonly string[],
  { diagnosis, seed, report }: Pick<LabResult, 'diagnosis' | 'seed' | 'report'>,
): string {
  return [...lines, ...diagnosis, `seed: ${seed}`, `report: ${report}`].join('\n');
}

/** A replacer for `JSON.stringify` that keeps the message of an error. An error would otherwise become `{}`. */
function encodeError(_key: string, value: unknown): unknown {
  return isNativeError(value) ? { [ERROR_KEY]: value.message } : value;
}

/** A reviver for `JSON.parse` that restores the errors that `encodeError` has encoded. */
function decodeError(_key: string, value: unknown): unknown {
  // `Object` makes the lookup safe if the value is null.
  const message: unknown = Object(value)[ERROR_KEY];
  return typeof message === 'string' ? new Error(message) : value;
}
