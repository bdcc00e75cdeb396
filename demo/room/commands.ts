/** The commands of the page. The server checks every request against these schemas; the page uses only their types. */
import { z } from 'zod';
import { Key } from '../../node/http/schemas.ts';

const node = z.string().min(1).max(64);
const lung = z.enum(['p2p', 'http', 'both']);
const nodes = z.array(node).min(1).max(100);

export const Command = z.discriminatedUnion('do', [
  z.strictObject({ do: z.literal('cut'), nodes, lung }),
  z.strictObject({ do: z.literal('partition'), groups: z.tuple([nodes, nodes]), lung }),
  z.strictObject({ do: z.literal('kill'), node }),
  z.strictObject({ do: z.literal('freeze'), node }),
  /** starts a killed node, thaws a frozen one, and restarts a running one */
  z.strictObject({ do: z.literal('restart'), node }),
  z.strictObject({ do: z.literal('heal'), fault: z.number().int().positive() }),
  z.strictObject({ do: z.literal('heal-all') }),
  z.strictObject({ do: z.literal('write'), node, key: Key, value: z.string().max(1000) }),
  z.strictObject({ do: z.literal('conflict') }),
  /** a write that knows and replaces all concurrent values */
  z.strictObject({ do: z.literal('settle') }),
  z.strictObject({ do: z.literal('kill-ledger'), process: node }),
  z.strictObject({ do: z.literal('spend'), kind: z.enum(['far', 'twice']) }),
  /** heals all faults and closes the session, so that there is an evidence pack */
  z.strictObject({ do: z.literal('audit') }),
  z.strictObject({ do: z.literal('tour') }),
  z.strictObject({ do: z.literal('stop-tour') }),
]);
export type Command = z.infer<typeof Command>;

/** Sent with every request that changes something. Pages of other sites can neither read nor send it. */
export const TOKEN_HEADER = 'x-aethel-room-token';
