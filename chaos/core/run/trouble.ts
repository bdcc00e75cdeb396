/** Reasons why a scenario ended early that are not the nodes' fault. */

const TROUBLES = ['harness', 'unsupported', 'inconclusive'] as const;
export type TroubleKind = (typeof TROUBLES)[number];

export interface Trouble {
  readonly kind: TroubleKind;
  readonly said: string;
}

export function trouble(kind: TroubleKind, what: string): Trouble {
  return { kind, said: `${kind}: ${what}` };
}

/** @param said as results.json has it */
export function readTrouble(said: string): Trouble {
  return { kind: TROUBLES.find((kind) => said.startsWith(`${kind}: `)) ?? 'harness', said };
}
