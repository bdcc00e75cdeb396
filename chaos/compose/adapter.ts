/**
 * Builds an adapter from the `adapter` section of a target file. An adapter tells the lab's clients how to read and
 * write keys of the system under test. In a target file, each operation is a probe (a request template, see ./probe.ts)
 * with regular expressions that interpret the response. A target may instead implement its adapter in a module.
 *
 * Keys and values consist of a-z, 0-9 and `-`, so no adapter has to escape them.
 */
import { z } from 'zod';
import type { Adapter, AdapterCall } from '../workloads/adapter/adapter-types.ts';
import {
  sendProbe,
  isProbeSuccess,
  hasExactlyOneKind,
  EXACTLY_ONE_KIND_MESSAGE,
  Pattern,
  PROBE_FIELDS,
} from './probe.ts';
import type { Probe } from './probe.ts';
import type { Variables } from './template.ts';

/** An error message quotes a response in full up to this length. Of a longer response, it quotes both ends. */
const MAX_QUOTED_CHARS = 200;
const QUOTED_START_CHARS = 40;
const QUOTED_END_CHARS = MAX_QUOTED_CHARS - QUOTED_START_CHARS;

/**
 * The fields of a probe that writes. `PROBE_FIELDS` has one field for each kind of request, of which a probe must use
 * exactly one. It also has `ok`, a pattern for successful responses.
 */
const WRITE_FIELDS = {
  ...PROBE_FIELDS,
  refused: Pattern.optional().describe('a pattern for responses which guarantee that nothing was written'),
};
const WriteProbe = z.strictObject(WRITE_FIELDS).refine(hasExactlyOneKind, EXACTLY_ONE_KIND_MESSAGE);

const CompareAndSwapProbe = z
  .strictObject({
    ...WRITE_FIELDS,
    mismatch: Pattern.optional().describe(
      'a pattern for responses which mean that the value of the key was not {{from}}',
    ),
  })
  .refine(hasExactlyOneKind, EXACTLY_ONE_KIND_MESSAGE);

/** The fields that specify how to extract a value from a response. */
const EXTRACTION_FIELDS = {
  value: Pattern.describe('a pattern whose first capture group is the value'),
  decode: z.literal('base64').optional(),
};

/** The `adapter` section of a target file, which has one probe for each operation. `cas` is compare-and-swap. */
export const AdapterProbes = z.strictObject({
  read: z
    .strictObject({
      ...PROBE_FIELDS,
      ...EXTRACTION_FIELDS,
      missing: Pattern.describe('a pattern for responses which mean that the key has no value'),
    })
    .refine(hasExactlyOneKind, EXACTLY_ONE_KIND_MESSAGE),
  write: WriteProbe,
  cas: CompareAndSwapProbe.optional(),
  list: z
    .strictObject({ ...PROBE_FIELDS, ...EXTRACTION_FIELDS })
    .refine(hasExactlyOneKind, EXACTLY_ONE_KIND_MESSAGE)
    .optional(),
  transfer: WriteProbe.optional(),
  balances: z
    .strictObject({
      ...PROBE_FIELDS,
      value: Pattern.describe(
        'a pattern that matches once per account, and captures the account name and then its balance',
      ),
    })
    .refine(hasExactlyOneKind, EXACTLY_ONE_KIND_MESSAGE)
    .optional(),
});
export type AdapterProbes = z.infer<typeof AdapterProbes>;

/** Creates an adapter that has a method for each probe that the target file defines. */
export function createProbeAdapter(probes: AdapterProbes): Adapter {
  const { read, write, cas, list, transfer, balances } = probes;

  const adapter: Adapter = {
    read: (call) => sendRead(read, call),
    write: async (call, value) => {
      const outcome = await sendWrite(write, call, { value });
      return outcome === true;
    },
  };

  if (cas !== undefined) {
    // `from` is the value that the key must have, and `value` is the new value.
    adapter.cas = (call, from, value) => sendWrite(cas, call, { from, value });
  }

  if (list !== undefined) {
    adapter.list = async (call) => {
      const matches = await fetchAllMatches(list, call);
      return matches.map((match) => decodeValue(match[1] ?? '', list.decode));
    };
  }

  if (transfer !== undefined) {
    adapter.transfer = async (call, from, to) => {
      const outcome = await sendWrite(transfer, call, { from, to });
      return outcome === true;
    };
  }

  if (balances !== undefined) {
    adapter.balances = async (call) => {
      const matches = await fetchAllMatches(balances, call);
      return Object.fromEntries(matches.map(([, account = '', balance]) => [account, Number(balance)]));
    };
  }

  return adapter;
}

/** Reads the key of the call. Returns null if the key has no value. */
async function sendRead(probe: AdapterProbes['read'], call: AdapterCall): Promise<string | null> {
  const { node, key, variables, signal } = call;
  const response = await sendProbe(node, probe, { ...variables, key }, signal);
  const failsOkPattern = probe.ok !== undefined && !probe.ok.test(response);
  if (failsOkPattern) throw createUnexpectedResponseError(response);

  const value = probe.value.exec(response)?.[1];
  if (value !== undefined) return decodeValue(value, probe.decode);
  if (probe.missing.test(response)) return null;
  throw createUnexpectedResponseError(response);
}

/**
 * Sends a probe that changes data, which is a write, a compare-and-swap or a transfer.
 *
 * @param operands The values for the placeholders that are specific to the operation, such as `{{value}}`.
 * @returns True if the write was acknowledged, false if it is certain that nothing was written, and 'mismatch' if a
 *   compare-and-swap found an unexpected value.
 * @throws If it is unknown whether the write took effect.
 */
async function sendWrite(
  probe: z.infer<typeof CompareAndSwapProbe>,
  call: AdapterCall,
  operands: Variables,
): Promise<boolean | 'mismatch'> {
  const { node, key, variables, signal } = call;
  let response: string;
  try {
    response = await sendProbe(node, probe, { ...variables, ...operands, key }, signal);
  } catch (error) {
    // If the connection was refused, the request was never sent.
    if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') return false;
    throw error;
  }

  // `isProbeSuccess` comes last. Without a pattern `ok`, it accepts any response over TCP, even a refusal.
  if (probe.ok?.test(response) === true) return true;
  if (probe.mismatch?.test(response) === true) return 'mismatch';
  if (probe.refused?.test(response) === true) return false;
  if (isProbeSuccess(probe, response)) return true;
  throw createUnexpectedResponseError(response);
}

/** Sends the probe, and returns every match of its pattern `value` in the response. */
async function fetchAllMatches(
  probe: Probe & { readonly value: RegExp },
  { node, variables, signal }: AdapterCall,
) {
  const response = await sendProbe(node, probe, variables, signal);
  if (!isProbeSuccess(probe, response)) throw createUnexpectedResponseError(response);

  const globalPattern = new RegExp(probe.value, 'gs');
  return [...response.matchAll(globalPattern)];
}

function decodeValue(text: string, encoding: 'base64' | undefined): string {
  return encoding === undefined ? text : Buffer.from(text, encoding).toString();
}

function createUnexpectedResponseError(response: string): Error {
  if (response.length <= MAX_QUOTED_CHARS) return new Error(response);
  return new Error(`${response.slice(0, QUOTED_START_CHARS)} … ${response.slice(-QUOTED_END_CHARS)}`);
}
