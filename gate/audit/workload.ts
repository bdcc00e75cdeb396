/**
 * The workload `audit` runs after every recovery of every scenario. The workload `lungs` has then seen P2P and one new
 * write on all nodes. The audit verifies what that does not show: the spare lung, `w=all`, local health and connection
 * pools, and that all revoked members and removed keys of the run are still refused.
 */
import type { Checker, TargetWorkload } from 'aethel-chaos/plugin';
import { contextOf } from '../context.ts';
import type { Context } from '../context.ts';
import { OBSERVED } from '../observations.ts';
import { Claim } from '../settings.ts';
import {
  healthRecovers,
  linksRecover,
  poolsRecover,
  removedKeysStayOut,
  revokedStaysOut,
  writesRecover,
} from './checkers.ts';
import { auditConnections, canCountConnections } from './connections.ts';
import { auditHealth } from './health.ts';
import { auditLinks } from './links.ts';
import type { AuditPart } from './part.ts';
import { auditRemovedKeys } from './removed-keys.ts';
import {
  auditRevokedMembers,
  provokeRevokedMembers,
  retireEarlierRevokedMembers,
} from './revoked-members.ts';
import { RevokedPusher } from './revoked-pusher.ts';
import { auditWrites } from './writes.ts';

export const auditWorkload: TargetWorkload = {
  name: 'audit',
  // Scenario files of version 2.0 may have this claim. It changes nothing, because its checker always runs.
  claims: { [revokedStaysOut.name]: Claim },
  createCheckers: () => [
    linksRecover,
    writesRecover,
    healthRecovers,
    poolsRecover,
    revokedStaysOut,
    removedKeysStayOut,
  ],
  open(lab, schedule) {
    const context = contextOf(lab, schedule);
    const pusher = new RevokedPusher(context);
    return {
      start: async () => pusher.start(),
      stop: () => pusher.stop(),
      recover: (healedAt) => audit(context, healedAt),
      // This finds a leak after the last audit, and a leak in a run that ended because the cluster did not recover.
      readFinal: () => auditExclusions(context),
    };
  },
};

async function audit(context: Context, healedAt: number): Promise<void> {
  const { cluster, history } = context;
  const run = async ({ name: check }: Checker, part: AuditPart): Promise<void> => {
    const from = history.now();
    const problems = await part(context, healedAt);
    history.add(OBSERVED.audit.op({ check, from, problems }));
  };

  await Promise.all([
    run(linksRecover, auditLinks),
    run(writesRecover, auditWrites),
    run(healthRecovers, auditHealth),
  ]);
  if (cluster.backend !== 'simulated') await provokeRevokedMembers(context, cluster);
  await Promise.all([
    canCountConnections(cluster.backend) && run(poolsRecover, auditConnections),
    auditExclusions(context),
  ]);
  if (cluster.backend !== 'simulated') await retireEarlierRevokedMembers(cluster);
  context.progress('audited');
}

async function auditExclusions(context: Context): Promise<void> {
  const { cluster, members } = context;
  const running = members.filter(({ node }) => node.state === 'running');
  if (cluster.backend === 'simulated' || running.length === 0) return;
  await Promise.all([
    auditRevokedMembers(context, cluster, running),
    auditRemovedKeys(context, cluster, running),
  ]);
}
