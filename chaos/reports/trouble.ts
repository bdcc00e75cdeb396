/** Reasons why a scenario ended early that are not the nodes' fault. */
import { say, type Localized } from '../kernel/messages/message.ts';
import type { Phrasebook } from './phrasebook.ts';

const TROUBLES = ['harness', 'unsupported', 'inconclusive'] as const;
export type TroubleKind = (typeof TROUBLES)[number];

export interface Trouble {
  readonly kind: TroubleKind;
  readonly said: Localized;
}

export function trouble(kind: TroubleKind, what: Localized): Trouble {
  return { kind, said: say(`trouble.${kind}`, { what }) };
}

/** @param text as results.json has it. Older files have no message codes and prefix the text with the kind */
export function readTrouble(text: string, book: Phrasebook): Trouble {
  const said = book.read(text);
  const isOf = (kind: TroubleKind): boolean =>
    typeof said === 'string' ? said.startsWith(`${kind}: `) : said.code === `trouble.${kind}`;
  return { kind: TROUBLES.find(isOf) ?? 'harness', said };
}
