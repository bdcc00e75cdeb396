/** The calls of the store's clients, as a history has them. A label stands for a value; a delete has null instead. */
import { z } from 'zod';
import { defineCall } from 'aethel-chaos/plugin';
import { ShortText, Timestamp } from '../history-fields.ts';

export const key = z.string().max(512);
export const label = ShortText.nullable();
/** The entries of one batch, or of one page of a final read. */
export const listOf = <T extends z.ZodType>(item: T) => z.array(item).max(1_000).readonly();
const pairsOf = <T extends z.ZodType>(item: T) => listOf(z.tuple([key, item]).readonly());

/** `values`: the winner and its siblings; empty: the key has no value. `expires`: the winner has a time of expiry */
export const Found = z.strictObject({
  values: listOf(label),
  conflict: z.boolean(),
  expires: z.boolean().optional(),
});
export type Found = z.infer<typeof Found>;

/** In every completion. `retried`: a try had no answer, or a 5xx. `refused`: when the first and last of several came */
const Tries = z.strictObject({
  retried: z.literal(true).optional(),
  refused: z.tuple([Timestamp, Timestamp]).readonly().optional(),
});
export type Tries = z.infer<typeof Tries>;

/** `status`: of the HTTP answer; 0: there was none */
const failure = Tries.extend({ status: z.int().min(0).max(999).optional() });
const Acks = z.union([z.enum(['majority', 'all']), z.int().min(1).max(1_000)]);
export type Acks = z.infer<typeof Acks>;
const w = Acks.optional();
const ttlMs = z.int().positive().optional();

export const STORE = {
  write: storeCall(
    'write',
    {
      key,
      value: label,
      ttlMs,
      w,
      /** a condition: the key has the version of this write; null: it has no value */
      expects: label.optional(),
    },
    { acks: z.number() },
  ),
  /** `prefix`: the client deletes by this prefix, and `entries` are all keys that it may have written there */
  batch: storeCall(
    'batch',
    { entries: pairsOf(label), prefix: key.optional(), ttlMs, w },
    { acks: z.number().optional() },
  ),
  read: storeCall('read', { key }, { found: Found }),
  /** `signer`: the node's id */
  prove: storeCall('prove', { key }, { found: Found, proof: z.unknown(), signer: ShortText }),
  /** `keys`: all that may have been written in the range, in the order of the listing */
  list: storeCall('list', { keys: listOf(key) }, { listed: pairsOf(Found) }),
  /**
   * Begins with the write of a marker, and ends with the event of that write. `events`: the changes since `liveAt`, and
   * then what the watch's copy has of each of the `keys`. `isResumed`: it has connected again and got no snapshot
   */
  watch: storeCall(
    'watch',
    { keys: listOf(key), openedAt: Timestamp },
    { events: pairsOf(label), liveAt: Timestamp, isResumed: z.boolean().optional() },
  ),
};

function storeCall<In extends z.ZodRawShape, Out extends z.ZodRawShape>(
  name: string,
  input: In,
  output: Out,
) {
  return defineCall(`store.${name}`, {
    // `caller`: who made the call, unless it has the lab's own token.
    input: z.strictObject({ ...input, caller: ShortText.optional() }),
    output: z.strictObject({ ...Tries.shape, ...output }),
    failure,
  });
}
