/**
 * Defines the probe that tests that no node accepts a record that its author has not signed (guarantee P6 in
 * docs/DESIGN.md). It runs during the fault `liar`, which adds a malicious member to the cluster.
 *
 * The malicious member sends genuine and forged records alternately (see sim/lies/commits.ts). The genuine records are
 * the control, because their arrival shows that the forged records have reached the node too.
 */
import { KeysResponse } from '../../../node/http/schemas.ts';
import { TRIAL_KEY_PREFIX } from '../../cluster/trial-keys.ts';
import { poll } from '../../util/poll.ts';
import { sendProbeRequest, createProbeRecorder } from './probe.ts';
import type { ProbeHooks } from './probe.ts';
import type { GateContext } from '../../context.ts';
import type { Member } from '../../member.ts';

/**
 * The two ways in which a record's proof of authorship is forged: with a wrong hash in its Merkle path, or with a wrong
 * count of the records that were signed together. The name of the method is part of the record's key.
 */
const FORGERY_METHODS = ['path', 'count'];

/**
 * With this many genuine records, a forged record must have reached the node too. There are only two methods, so two of
 * the three records belong to the same method. A forged record of that method was sent between those two.
 */
const MIN_GENUINE_RECORDS = 3;
const GENUINE_RECORDS_POLL_TIMING = { everyMs: 100, budgetMs: 20_000 };

export async function startForgeryProbe(context: GateContext, member: Member): Promise<ProbeHooks> {
  const recordProbe = createProbeRecorder(context, member, 'no-forgery');

  /** Returns null while the node has too few genuine records, which makes `poll` try again. */
  const checkGenuineRecords = async (): Promise<true | null> => {
    const genuineCount = await countRecords(context, member, 'genuine');
    return genuineCount !== null && genuineCount >= MIN_GENUINE_RECORDS ? true : null;
  };

  return {
    onActive: async () => {
      const result = await poll(checkGenuineRecords, {
        ...GENUINE_RECORDS_POLL_TIMING,
        signal: context.signal,
      });
      const hasGenuineRecords = result !== null;
      // A probe passes if the value `found` is one of the values `wanted`.
      recordProbe({
        what: 'whether the node has the correctly signed records of the malicious member',
        wanted: ['true'],
        found: String(hasGenuineRecords),
        isControl: true,
      });
    },
    onRecovered: async () => {
      const forgedCount = await countRecords(context, member, 'forged');
      recordProbe({
        what: 'the number of forged records that the node has stored',
        wanted: ['0'],
        found: forgedCount === null ? null : String(forgedCount),
      });
    },
  };
}

/** Counts the node's records of this kind from the malicious member. Returns null if a request fails. */
async function countRecords(
  context: GateContext,
  member: Member,
  kind: 'genuine' | 'forged',
): Promise<number | null> {
  const fetchKeys = async (method: string): Promise<readonly string[] | undefined> => {
    const prefix = encodeURIComponent(`${TRIAL_KEY_PREFIX}liar/${method}/${kind}/`);
    const { body } = await sendProbeRequest(
      context,
      member,
      `/api/lattice/state?entries=1&keys=1&prefix=${prefix}`,
    );
    return KeysResponse.safeParse(body).data?.keys;
  };

  const keysPerMethod = await Promise.all(FORGERY_METHODS.map(fetchKeys));
  if (keysPerMethod.includes(undefined)) return null;
  return keysPerMethod.flat().length;
}
