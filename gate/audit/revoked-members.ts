/**
 * Audits that every node still refuses each member that was revoked at any earlier time of the run (P6).
 *
 * The latest revoked member keeps running, and tries both lungs by itself. A record that has leaked stays where it is,
 * so each audit also finds the leaks since the previous one. In addition, the lab sends a request under the identity of
 * every revoked member.
 */
import { KeysResponse } from '../../node/http/schemas.ts';
import { BUDGETS_MS } from '../budgets.ts';
import { readClusterKeys } from '../cluster/cluster-keys.ts';
import { requestRoot } from '../cluster/http-lung-client.ts';
import type { Context } from '../context.ts';
import { eventually } from '../eventually.ts';
import { getExclusions } from '../faults/exclusions.ts';
import type { RevokedMember } from '../faults/exclusions.ts';
import type { OwnCluster } from '../faults/own-cluster.ts';
import { getKeyPrefixes, isDroppedByAll, startRevokedMember } from '../faults/revocation.ts';
import { ask, keyPath, putOf, recorder } from '../lungs/probes/probe.ts';
import type { Member } from '../member.ts';
import { revokedStaysOut } from './checkers.ts';
import { AUDIT_LIMIT_MS } from './part.ts';

/** The first audit of a revoked member watches it for so long that it can try one lung, and then the other. */
const FIRST_WATCH_MS = BUDGETS_MS.failover + 500;

const watched = new WeakSet<RevokedMember>();

/** Starts the revoked members that are down, and gives each of them and the cluster a new record to leak. */
export async function provokeRevokedMembers(context: Context, cluster: OwnCluster): Promise<void> {
  const active = getExclusions(cluster).revokedMembers.filter(({ isRetired }) => !isRetired);
  await Promise.all(active.map((revoked) => provoke(context, cluster, revoked)));
}

/**
 * Ends the processes of all revoked members but the latest. Call it after an audit. A revoked member needs as much CPU
 * time as an honest node, so a run with many revocations would otherwise starve the cluster.
 */
export async function retireEarlierRevokedMembers(cluster: OwnCluster): Promise<void> {
  const running = getExclusions(cluster).revokedMembers.filter(({ node }) => node.state === 'running');
  for (const revoked of running.slice(0, -1)) {
    revoked.isRetired = true;
    await revoked.node.kill();
  }
}

/** @param running the members to try */
export async function auditRevokedMembers(
  context: Context,
  cluster: OwnCluster,
  running: readonly Member[],
): Promise<void> {
  // A member that has not run since its revocation may be unknown as revoked to nodes that have not recovered.
  const revokedMembers = getExclusions(cluster).revokedMembers.filter(
    ({ node, isRetired }) => isRetired || node.state === 'running',
  );
  if (revokedMembers.length === 0) return;
  const { used } = await readClusterKeys(cluster);

  for (const revoked of revokedMembers) {
    const { name } = revoked.node;
    const { own, secret } = getKeyPrefixes(revoked);
    await Promise.all(
      running.map(async (member) => {
        const record = recorder(context, member, revokedStaysOut.name);
        const served = await countKeys(context, member, own);
        record({ what: `keys that ${name} wrote after its revocation`, wanted: ['0'], found: served });
        const status = await requestRoot({
          member: revoked.identity,
          url: member.node.url,
          clusterKey: used,
        });
        record({
          what: `a request of the revoked member ${name}`,
          wanted: ['403'],
          found: status?.toString() ?? null,
        });
      }),
    );

    if (revoked.isRetired) continue;
    const leaked = await countKeys(context, revoked, secret);
    const record = recorder(context, revoked, revokedStaysOut.name);
    record({ what: 'keys that members wrote after its revocation', wanted: ['0'], found: leaked });
  }
}

async function provoke(context: Context, cluster: OwnCluster, revoked: RevokedMember): Promise<void> {
  const { members, history, time, signal } = context;
  if (revoked.node.state !== 'running') {
    await eventually(context, () => isDroppedByAll(cluster, revoked), AUDIT_LIMIT_MS);
    await startRevokedMember(cluster, revoked);
  }

  const { own, secret } = getKeyPrefixes(revoked);
  const writes = [{ writer: revoked, prefix: own }, ...members.map((writer) => ({ writer, prefix: secret }))];
  await Promise.all(
    writes.map(async ({ writer, prefix }) => {
      const path = keyPath(`${prefix}${writer.node.name}/${Math.round(history.now())}`);
      const { status: found } = await ask(context, writer, path, putOf(true));
      const record = recorder(context, writer, revokedStaysOut.name);
      record({ what: 'a write after the revocation', wanted: ['201'], found, isControl: true });
    }),
  );

  if (watched.has(revoked)) return;
  watched.add(revoked);
  const record = recorder(context, revoked, revokedStaysOut.name);
  const hasRecord = String(revoked.records.length > 0);
  record({ what: 'the lab has a record to push', wanted: ['true'], found: hasRecord, isControl: true });
  await time.wait(FIRST_WATCH_MS, signal);
}

/** @returns null if the node gives no listing within the audit's time limit */
async function countKeys(
  context: Context,
  member: Pick<Member, 'node'>,
  prefix: string,
): Promise<string | null> {
  const path = `/api/lattice/state?entries=1&keys=1&prefix=${encodeURIComponent(prefix)}`;
  let count: string | null = null;
  const hasListing = async (): Promise<boolean> => {
    const { body } = await ask(context, member, path);
    count = KeysResponse.safeParse(body).data?.keys?.length.toString() ?? null;
    return count !== null;
  };
  await eventually(context, hasListing, AUDIT_LIMIT_MS);
  return count;
}
