/** What a test and its lab's process (../session) say to each other, as JSON over Node's IPC channel. */
import { isNativeError } from 'node:util/types';
import type { Invocation, Outline, InvocationResult } from '../workloads/custom/host.ts';
import type { Claims, Fields, LabResult, Plugin, SweepOptions, SweepResult, TargetFields } from './types.ts';

const ERROR_KEY = '$aethelError';

/** A step as the session receives it. JavaScript tests have no types, so the session validates every step. */
export type UncheckedStep = object;

/** Paths are relative to the working directory, which both processes share. */
export interface Request {
  readonly subject:
    | { readonly compose: readonly string[] }
    | { readonly target: string }
    /** their ids, by service */
    | { readonly containers: Readonly<Record<string, readonly string[]>> };
  readonly use?: TargetFields | Plugin<unknown>;
  /** of the test's own functions, which stay in its process */
  readonly outline?: Outline;
  readonly scale?: Readonly<Record<string, number>>;
  readonly claims?: Claims;
  readonly variables?: TargetFields['variables'];
  readonly prepareFor?: readonly UncheckedStep[];
  readonly backend?: 'containers' | 'processes';
  readonly seed?: number;
  readonly resultsIn?: string;
  /** the project outlives this run, if that passes */
  readonly isShared?: boolean;
}

export interface Commands {
  start(request: Request): Promise<{ readonly nodes: readonly string[]; readonly seed: number }>;
  /** In place of `start`. */
  sweep(request: Request, choices: SweepOptions): Promise<SweepResult>;
  inject(step: UncheckedStep): Promise<{ readonly id: number; readonly nodes: readonly string[] }>;
  heal(id: number): Promise<void>;
  run(steps: readonly UncheckedStep[]): Promise<void>;
  leader(): Promise<string | null>;
  status(
    node: string,
    wanted: { readonly waitFor: Fields; readonly limitMs: number } | null,
  ): Promise<Readonly<Record<string, unknown>> | null>;
  endpoint(node: string, role: string | null): Promise<{ readonly host: string; readonly port: number }>;
  exec(
    node: string,
    command: readonly string[],
  ): Promise<{ readonly exitCode: number; readonly output: string }>;
  logs(node: string): Promise<string>;
  finish(): Promise<LabResult>;
  /** Ends the run without a verdict. Another `start` may follow. */
  end(): Promise<void>;
  /** Ends the run, and removes a shared project. */
  close(): Promise<void>;
}

export interface ProcessCommands {
  /** Ends the lab's process. The test sends it after `close`, so that the response to `close` is not lost. */
  exit(): void;
}

/** What the lab's process may call in the test's process. */
export interface TestFunctions {
  reportProgress(line: string): void;
  /** Calls a function of the test. `id` names this call for `cancel`. */
  invoke(id: number, invocation: Invocation): Promise<InvocationResult>;
  /** The lab no longer waits for this call. */
  cancel(id: number): void;
}

/** The options of birpc that both processes use. */
export const RPC_OPTIONS = {
  // A sweep takes minutes, and each step of the lab has its own limit.
  timeout: -1,
  serialize: (message: unknown): string => JSON.stringify(message, encodeError),
  deserialize: (text: string): unknown => JSON.parse(text, decodeError),
};

/** The text of a failure: what is wrong, and how to look at it again. */
export function describe(
  lines: readonly string[],
  { diagnosis, seed, report }: Pick<LabResult, 'diagnosis' | 'seed' | 'report'>,
): string {
  return [...lines, ...diagnosis, `seed: ${seed}`, `report: ${report}`].join('\n');
}

/** JSON would turn an error into an empty object. */
function encodeError(_key: string, value: unknown): unknown {
  return isNativeError(value) ? { [ERROR_KEY]: value.message } : value;
}

function decodeError(_key: string, value: unknown): unknown {
  const message: unknown = Object(value)[ERROR_KEY];
  return typeof message === 'string' ? new Error(message) : value;
}
