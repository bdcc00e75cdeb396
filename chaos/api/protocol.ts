/** What a test and its lab's process (../session) say to each other, as JSON over Node's IPC channel. */
import type { Invocation, Outline, Returned } from '../workloads/custom/host.ts';
import type { Claims, Fields, Outcome, Plugin, SweepChoices, Swept, TargetFields } from './types.ts';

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
  sweep(request: Request, choices: SweepChoices): Promise<Swept>;
  inject(step: UncheckedStep): Promise<{ readonly id: number; readonly nodes: readonly string[] }>;
  heal(id: number): Promise<void>;
  play(steps: readonly UncheckedStep[]): Promise<void>;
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
  finish(): Promise<Outcome>;
  /** Ends the run without a verdict. Another `start` may follow. */
  end(): Promise<void>;
  /** Ends the run, removes a shared project, and ends the process. */
  close(): Promise<void>;
}

export interface Call {
  readonly id: number;
  readonly command: keyof Commands;
  readonly args: readonly unknown[];
}

export type Reply =
  | { readonly id: number; readonly value?: unknown; readonly error?: string }
  | { readonly progress: string }
  /** The lab calls a function of the test. Without an invocation, it no longer waits for that call. */
  | { readonly callback: number; readonly invocation?: Invocation };

export interface CallbackResult extends Returned {
  readonly callback: number;
}

/** The text of a failure: what is wrong, and how to look at it again. */
export function describe(
  lines: readonly string[],
  { diagnosis, seed, report }: Pick<Outcome, 'diagnosis' | 'seed' | 'report'>,
): string {
  return [...lines, ...diagnosis, `seed: ${seed}`, `report: ${report}`].join('\n');
}
