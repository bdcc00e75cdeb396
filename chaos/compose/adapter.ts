/**
 * How the lab reads and writes keys of a target: by probes in the target's file, or by a module of its own. Keys and
 * values consist of a-z, 0-9 and `-`, so no adapter has to escape them.
 */
import { z } from 'zod';
import type { Adapter, AdapterCall } from '../workloads/adapter/adapter-types.ts';
import { ask, isOk, isOneKind, ONE_KIND, Pattern, PROBE_FIELDS } from './probe.ts';
import type { Probe } from './probe.ts';
import type { Variables } from './template.ts';

const CHANGE = { ...PROBE_FIELDS, refused: Pattern.optional().describe('certainly nothing was written') };
const Change = z.strictObject(CHANGE).refine(isOneKind, ONE_KIND);
const Swap = z
  .strictObject({
    ...CHANGE,
    mismatch: Pattern.optional().describe('the key had another value than {{from}}'),
  })
  .refine(isOneKind, ONE_KIND);

const Finding = {
  value: Pattern.describe('its first group is the value'),
  decode: z.literal('base64').optional(),
};

export const Operations = z.strictObject({
  read: z
    .strictObject({ ...PROBE_FIELDS, ...Finding, missing: Pattern.describe('the key has no value') })
    .refine(isOneKind, ONE_KIND),
  write: Change,
  cas: Swap.optional(),
  list: z
    .strictObject({ ...PROBE_FIELDS, ...Finding })
    .refine(isOneKind, ONE_KIND)
    .optional(),
  transfer: Change.optional(),
  balances: z
    .strictObject({ ...PROBE_FIELDS, value: Pattern.describe('each match: an account, and its balance') })
    .refine(isOneKind, ONE_KIND)
    .optional(),
});
export type Operations = z.infer<typeof Operations>;

export function adapterOf({ read, write, cas, list, transfer, balances }: Operations): Adapter {
  return {
    read: async ({ node, key, variables, signal }) => {
      const answer = await ask(node, read, { ...variables, key }, signal);
      if (read.ok?.test(answer) === false) throw notUnderstood(answer);
      const value = read.value.exec(answer)?.[1];
      if (value !== undefined) return decoded(value, read.decode);
      if (read.missing.test(answer)) return null;
      throw notUnderstood(answer);
    },
    write: async (call, value) => (await change(write, call, { value })) === true,
    ...(cas !== undefined && { cas: (call, from, value) => change(cas, call, { from, value }) }),
    ...(list !== undefined && {
      list: async (call) => (await matchesOf(list, call)).map(([, key = '']) => decoded(key, list.decode)),
    }),
    ...(transfer !== undefined && {
      transfer: async (call, from, to) => (await change(transfer, call, { from, to })) === true,
    }),
    ...(balances !== undefined && {
      balances: async (call) => {
        const found = await matchesOf(balances, call);
        return Object.fromEntries(found.map(([, account = '', balance]) => [account, Number(balance)]));
      },
    }),
  };
}

async function change(
  probe: z.infer<typeof Swap>,
  call: AdapterCall,
  values: Variables,
): Promise<boolean | 'mismatch'> {
  const { node, key, variables, signal } = call;
  let answer: string;
  try {
    answer = await ask(node, probe, { ...variables, ...values, key }, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') return false;
    throw error;
  }
  // The user's patterns come before the default, which accepts any answer over TCP.
  if (probe.ok?.test(answer) === true) return true;
  if (probe.mismatch?.test(answer) === true) return 'mismatch';
  if (probe.refused?.test(answer) === true) return false;
  if (isOk(probe, answer)) return true;
  throw notUnderstood(answer);
}

async function matchesOf(
  probe: Probe & { readonly value: RegExp },
  { node, variables, signal }: AdapterCall,
) {
  const answer = await ask(node, probe, variables, signal);
  if (!isOk(probe, answer)) throw notUnderstood(answer);
  return [...answer.matchAll(new RegExp(probe.value, 'gs'))];
}

function decoded(text: string, how: 'base64' | undefined): string {
  return how === undefined ? text : Buffer.from(text, how).toString();
}

function notUnderstood(answer: string): Error {
  return new Error(answer.length > 200 ? `${answer.slice(0, 40)} … ${answer.slice(-160)}` : answer);
}
