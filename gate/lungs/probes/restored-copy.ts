/**
 * P5: a node that was restored from an old copy does not replace a write that it has forgotten. It writes 100 before
 * the backup and 0 after it. Restored and cut off, it writes 90 and 80. Afterwards 0 and 80 are siblings.
 *
 * @see https://github.com/basho/riak_kv/issues/679
 */
import { EntryResponse } from '../../../node/http/schemas.ts';
import { TRIAL_KEY_PREFIX } from '../../cluster/trial-keys.ts';
import { tryWaitUntil } from '../../best-effort-wait.ts';
import type { Member } from '../../member.ts';
import { ask, keyPath, putOf, recorder } from './probe.ts';
import type { FaultProbe } from './probe.ts';
import type { GateContext } from '../../context.ts';

const SIBLINGS = '0, 80';

export const aroundBackup: FaultProbe = async (context, member) => {
  await write(context, member, 100, '?w=majority');
  return { recovered: async () => void (await write(context, member, 0, '?w=majority')) };
};

export const afterRestore: FaultProbe = async (context, member) => {
  const what = `the values of the key that ${member.node.name} wrote`;
  const valuesOn = async (reader: Member): Promise<string | null> => {
    const { status, body } = await ask(context, reader, pathOf(member));
    const entry = EntryResponse.safeParse(body).data;
    if (entry === undefined) return status;
    return [entry, ...entry.siblings]
      .map(({ value }) => JSON.stringify(value))
      .sort()
      .join(', ');
  };
  let isConcurrent = false;
  return {
    healed: async () => {
      // A node that has caught up rightly replaces the 0.
      if (!context.reachability.computeSnapshot(context.history.now()).isIsolated(member.node.name)) return;
      const found = await valuesOn(member);
      recorder(context, member, 'restored-copy')({ what, wanted: ['100'], found, isControl: true });
      isConcurrent =
        found === '100' && (await write(context, member, 90)) && (await write(context, member, 80));
    },
    recovered: async () => {
      for (const reader of isConcurrent ? context.members : []) {
        await tryWaitUntil(context, async () => (await valuesOn(reader)) === SIBLINGS);
        recorder(
          context,
          reader,
          'restored-copy',
        )({ what, wanted: [SIBLINGS], found: await valuesOn(reader) });
      }
    },
  };
};

/** @returns whether it was acknowledged. If not, the verdict stays open. */
async function write(context: GateContext, member: Member, value: number, query = ''): Promise<boolean> {
  const { status: found } = await ask(context, member, pathOf(member) + query, putOf(value));
  const wanted = ['200', '201'];
  recorder(context, member, 'restored-copy')({ what: `PUT ${value}`, wanted, found, isControl: true });
  return wanted.includes(found ?? '');
}

function pathOf({ node }: Member): string {
  return keyPath(`${TRIAL_KEY_PREFIX}restored/${node.name}`);
}
