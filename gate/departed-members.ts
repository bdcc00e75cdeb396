/** The operator's step after a member has gone for good. */
import type { Context } from './context.ts';
import { getExclusions, listKnownMembers } from './faults/exclusions.ts';
import { ask } from './lungs/probes/probe.ts';

/**
 * A wiped node has a new identity, and a guest is gone for good. Until an operator has the others forget such members,
 * `w=all` and the purge of tombstones wait for them. A revoked member is left alone, because the revocation alone must
 * be enough.
 */
export async function forgetDeparted(context: Context): Promise<void> {
  const { cluster, members } = context;
  if (cluster.backend === 'simulated') return;
  const responses = await Promise.all(members.map(({ client }) => client.status().catch(() => null)));
  const statuses = responses.filter((status) => status !== null);
  if (statuses.length < members.length) return;

  const revokedIds = getExclusions(cluster).revokedMembers.map(({ identity }) => identity.id);
  const keptIds = new Set([...statuses.map(({ peer_id: id }) => id), ...revokedIds]);
  const departedByMember = statuses.map((status) =>
    listKnownMembers(status).filter((id) => !keptIds.has(id)),
  );
  await Promise.all(
    members.map(async (member, i) => {
      const departed = departedByMember[i] ?? [];
      if (departed.length === 0) return;
      const body = JSON.stringify({ word: 'forget', members: departed });
      await (cluster.bank?.tell('forget', departed, [member.node]) ??
        ask(context, member, '/api/lattice/members', { method: 'POST', body }));
    }),
  );
}
