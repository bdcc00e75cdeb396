/** What a user's workloads and checks record in a history. */
import { z } from 'zod';
import type { Call } from '../../core/history/call.ts';
import { defineEvent, LongText, ShortText } from '../../core/history/op.ts';

/** `f` of such a call is `<workload>.<call>`. */
const Input = z.strictObject({ id: ShortText, client: z.int() });
export type CustomCall = Call<z.infer<typeof Input>>;

export function isCustom(call: Call | null): call is CustomCall {
  return Input.safeParse(call?.input).success;
}

/** The submitted items that a workload lists in the end, each with how often it was processed. */
export const LISTED = defineEvent(
  'checks',
  'listed',
  z.strictObject({
    workload: ShortText,
    /** one page of them */
    items: z.array(z.tuple([ShortText, z.number()]).readonly()).readonly(),
    /** what the list says about processing, if it is less than a count */
    shows: z.enum(['ids', 'flags']).optional(),
    /** why there is no list */
    error: LongText.optional(),
  }),
);
export type Listed = readonly (readonly [id: string, processed: number])[];

/** The last try of a user's check. */
export const CHECKED = defineEvent(
  'checks',
  'checked',
  z.strictObject({ name: ShortText, tries: z.int(), error: LongText.optional() }),
);
