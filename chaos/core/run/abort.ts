/**
 * Defines an abort: a reason why a run ended early for which the system under test is not to blame. The verdict of a
 * run depends on its aborts (./verdict.ts), and results.json stores their messages.
 */

/**
 * - `harness`: The lab itself has failed.
 * - `unsupported`: This machine or backend cannot run the scenario.
 * - `inconclusive`: The run proves nothing, for example because a fault could not be injected.
 */
const ABORT_KINDS = ['harness', 'unsupported', 'inconclusive'] as const;
export type AbortKind = (typeof ABORT_KINDS)[number];

export interface Abort {
  readonly kind: AbortKind;
  /** The kind and the reason in the form `kind: reason`, which is how results.json stores the abort. */
  readonly message: string;
}

export function createAbort(kind: AbortKind, reason: string): Abort {
  return { kind, message: `${kind}: ${reason}` };
}

/**
 * Restores an abort from its message in results.json. A message without a known kind counts as a failure of the lab.
 */
export function parseAbort(message: string): Abort {
  const kind = ABORT_KINDS.find((candidate) => message.startsWith(`${candidate}: `));
  return { kind: kind ?? 'harness', message };
}
