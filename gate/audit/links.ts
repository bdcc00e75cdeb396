/**
 * Audits that every pair of nodes communicates on each lung.
 *
 * While P2P works, a node polls a member over HTTP only every ten seconds. So the audit has each node poll all members
 * at once. Forcing the HTTP lung would do that too, but it counts as a flap, and would delay the next recovery.
 */
import type { StatusResponse } from '../../node/http/schemas.ts';
import type { Lung } from '../cluster/lungs.ts';
import type { Context } from '../context.ts';
import type { Member } from '../member.ts';
import { pollMember } from './part.ts';
import type { AuditPart, AuditProblem } from './part.ts';

/** A poll may fail on a connection that the fault has broken, so the node gets further tries. */
const POLL_AGAIN_MS = 250;
/** A node reports ages in whole milliseconds, on a clock of its own. */
const ROUNDING_MS = 1;

/**
 * The nodes take turns, because a node also counts a member's request as contact. Otherwise one direction would hide
 * that the other is broken. The audit ends at the first node that fails, so that the time limits do not add up.
 */
export const auditLinks: AuditPart = async (context, healedAt) => {
  for (const member of context.members) {
    const problems = await auditLinksFrom(context, member, healedAt);
    if (problems.length > 0) return problems;
  }
  return [];
};

function auditLinksFrom(
  context: Context,
  member: Member,
  healedAt: number,
): Promise<readonly AuditProblem[]> {
  const { history, observer } = context;
  // A node of version 2.0 has no `local_health`. It would postpone its polls instead of sending them.
  const pollsOnRequest = observer.latest(member.node.name)?.status.local_health !== undefined;
  const since = { p2p: healedAt, http: pollsOnRequest ? history.now() : healedAt };
  let polledAt = -Infinity;

  return pollMember(context, member, async ({ client }) => {
    if (pollsOnRequest && history.now() - polledAt >= POLL_AGAIN_MS) {
      polledAt = history.now();
      await client.force(null);
    }
    const status = await client.status();
    const expected = listExpectedPeers(context, member, status);
    if (expected.length === 0) return 'has no running node in its view';

    const problems = (['p2p', 'http'] as const).flatMap((lung) => {
      const ageMaxMs = history.now() - since[lung] + ROUNDING_MS;
      const silent = expected.filter(({ id }) => !hasContact(status, id, lung, ageMaxMs));
      const names = silent.map(({ name }) => name).join(', ');
      return silent.length === 0 ? [] : `has no contact with ${names} over ${lung.toUpperCase()}`;
    });
    return problems.length === 0 ? null : problems.join(', and ');
  });
}

/** A node must be in contact with all other nodes or, in a large cluster, with those of its active view. */
function listExpectedPeers({ members, observer }: Context, self: Member, status: StatusResponse) {
  const others = members
    .filter((member) => member !== self)
    .map(({ node: { name } }) => ({ name, id: observer.latest(name)?.status.peer_id }));
  const view = status.members?.active_view;
  return view === undefined ? others : others.filter(({ id }) => id === undefined || view.includes(id));
}

function hasContact(
  { peers }: StatusResponse,
  id: string | undefined,
  lung: Lung,
  ageMaxMs: number,
): boolean {
  const link = peers.find((peer) => peer.peer_id === id)?.[lung];
  return link?.state === 'alive' && link.last_heard_ms !== null && link.last_heard_ms <= ageMaxMs;
}
