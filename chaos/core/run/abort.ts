/** Reasons why a scenario ended early that are not the nodes' fault. */

const KINDS = ['harness', 'unsupported', 'inconclusive'] as const;
export type AbortKind = (typeof KINDS)[number];

export interface Abort {
  readonly kind: AbortKind;
  readonly said: string;
}

export function abortOf(kind: AbortKind, what: string): Abort {
  return { kind, said: `${kind}: ${what}` };
}

/** @param said as results.json has it */
export function readAbort(said: string): Abort {
  return { kind: KINDS.find((kind) => said.startsWith(`${kind}: `)) ?? 'harness', said };
}
