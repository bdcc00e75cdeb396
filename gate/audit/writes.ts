/** Audits that every node acknowledges a write with `w=all`, and that all nodes have the write by then. */
import PQueue from 'p-queue';
import { getErrorMessage } from '../util/errors.ts';
import { TRIAL_KEYS } from '../cluster/trial-keys.ts';
import { forgetDeparted } from '../departed-members.ts';
import { pollEachMember } from './part.ts';
import type { AuditPart } from './part.ts';

/** How long a node waits for the acknowledgements of one try. */
const WRITE_TIMEOUT_MS = 3_000;

export const auditWrites: AuditPart = (context) => {
  const { members, history } = context;
  const operator = new PQueue({ concurrency: 1 });

  return pollEachMember(context, async ({ node, client }) => {
    const key = `${TRIAL_KEYS}audit/${node.name}/${Math.round(history.now())}`;
    try {
      await client.store().put(key, true, { w: 'all', timeoutMs: WRITE_TIMEOUT_MS });
    } catch (error) {
      // A node rightly waits for a member that has gone for good, until the operator says so.
      await operator.add(() => forgetDeparted(context));
      return `refuses a write with w=all: ${getErrorMessage(error)}`;
    }

    const entries = await Promise.all(members.map((reader) => reader.client.get(key)));
    const lacking = members.filter((_, i) => entries[i] === null).map((reader) => reader.node.name);
    return lacking.length === 0 ? null : `acknowledges a write with w=all that ${lacking.join(', ')} lacks`;
  });
};
