/**
 * An extra member joins and is killed, and the operator revokes it while it is down. The member then runs again with
 * its old store, until the audit after the next revocation or the end of the run. It never learns of the revocation,
 * so only the other members keep it out. The fault affects no honest node, and lifting it changes nothing.
 */
import { z } from 'zod';
import { FaultError, StepFault } from 'aethel-chaos/plugin';
import type { EvidenceCheck, FaultKind, FaultSpec } from 'aethel-chaos/plugin';
import { decodeRecord } from '../../node/protocol/state/record.ts';
import { identityFromSeed } from '../../node/protocol/state/signature.ts';
import { poll } from '../util/poll.ts';
import { runWithTemporaryClient, STARTUP_RESPONSE_LIMIT_MS } from '../cluster/node-requests.ts';
import type { HttpNodeClient } from '../cluster/client.ts';
import { readClusterKeys } from '../cluster/cluster-keys.ts';
import type { LatticeNode } from '../cluster/cluster.ts';
import { requestRoot } from '../cluster/http-lung-client.ts';
import { TRIAL_KEY_PREFIX } from '../cluster/trial-keys.ts';
import { getExclusions, listKnownMembers } from './exclusions.ts';
import type { RevokedMember } from './exclusions.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

/** The newcomer must first fetch the store. On a busy machine and with small pages, that took over 30 s. */
const JOIN = { everyMs: 250, budgetMs: 180_000 };
/** A revocation reaches connected members at once, and their grace period for the member ends soon after. */
const SPREAD = { everyMs: 100, budgetMs: 5_000 };
const FIRST_WRITE = { everyMs: 250, budgetMs: 15_000 };

/** The proof of a key contains its signed records, in base64. */
const ProofRecords = z.object({ records: z.array(z.string()) });

/** Numbers the extra members, because revocations may overlap. */
let extraMemberCount = 0;

/** The cuts of a scenario do not apply to an extra member, so the member would bridge them while it joins. */
export const extraMember: FaultKind<FaultSpec, OwnCluster> = {
  name: 'extra-member',
  label: 'extra member admitted',
  fields: {},
  effect: 'none',
  docs: {
    does: 'An extra node joins and is killed. The next `revocation` revokes it, and may then overlap a partition.',
    proof: 'It had a link on each lung and exchanged writes with a member.',
  },
  findUnsupportedReason: whyNotOwn,
  create(_, cluster) {
    const checks: EvidenceCheck[] = [];
    return new StepFault({
      name: 'extra-member',
      means: 'an extra member joins, and is killed',
      inject: async () => {
        getExclusions(cluster).awaitingRevocation.push(await addExtraMember(cluster, checks));
      },
      checkActive: async () => checks,
      lift: async () => undefined,
      checkHealed: async () => [{ claim: 'the member stays down, so there is nothing to lift', holds: true }],
    });
  },
};

export const revocation: FaultKind<FaultSpec, OwnCluster> = {
  name: 'revocation',
  label: 'member revoked',
  fields: {},
  effect: 'none',
  docs: {
    does: 'An extra node joins, and is revoked while it is down. It then runs unchanged until a later one replaces it.',
    proof: 'It had a link on each lung and exchanged writes with a member. The revocation was accepted.',
  },
  createExamples: () => ({ 'an extra member': {} }),
  findUnsupportedReason: whyNotOwn,
  create: (_, cluster) => createRevocation(cluster),
};

/** The keys that a revoked member writes begin with `own`, and those that it must never get begin with `secret`. */
export function getKeyPrefixes({ node }: RevokedMember): { readonly own: string; readonly secret: string } {
  const prefix = `${TRIAL_KEY_PREFIX}revocation/${node.name}`;
  return { own: `${prefix}/own/`, secret: `${prefix}/secret/` };
}

/** Whether every node responds, and has dropped the revoked member. Until then, a node may rightly serve the member. */
export async function isDroppedByAll(cluster: OwnCluster, { identity }: RevokedMember): Promise<boolean> {
  if (cluster.nodes.some(({ state }) => state !== 'running')) return false;
  const statuses = await Promise.all(
    cluster.nodes.map((node) => query(cluster, node, (client) => client.fetchStatus())),
  );
  return statuses.every((status) => status !== null && !listKnownMembers(status).includes(identity.id));
}

/** Starts the member, and gives both sides something to leak before the next audit, which writes further keys. */
export async function startRevokedMember(cluster: OwnCluster, revoked: RevokedMember): Promise<void> {
  const { node } = revoked;
  const { own, secret } = getKeyPrefixes(revoked);
  await node.start();
  await query(cluster, findRunningNode(cluster), (client) => client.put(`${secret}first`, true));

  // A node that has just started may refuse requests for a moment.
  const writeAndProve = async (): Promise<readonly string[] | null> => {
    const written = await query(cluster, node, (client) => client.put(`${own}first`, true));
    if (written?.outcome !== 'ok') return null;
    const response = await query(cluster, node, (client) => client.fetchProof(`${own}first`));
    return ProofRecords.safeParse(response?.proof).data?.records ?? null;
  };
  const encoded = (await poll(writeAndProve, FIRST_WRITE)) ?? [];
  revoked.records.push(...encoded.map((text) => decodeRecord(Buffer.from(text, 'base64'))));
}

function createRevocation(cluster: OwnCluster): StepFault {
  const checks: EvidenceCheck[] = [];
  return new StepFault({
    name: 'revocation',
    means: 'an extra member joins, is revoked while it is down, and runs again',
    inject: async () => {
      const extra =
        getExclusions(cluster).awaitingRevocation.shift() ?? (await addExtraMember(cluster, checks));
      const isRevoked = await revoke(cluster, extra);
      checks.push({ claim: `${extra.node.name} is revoked`, holds: isRevoked });
      if (!isRevoked) return;

      getExclusions(cluster).revokedMembers.push(extra);
      // If a node is down or cut off, it cannot know of the revocation yet. The next audit then starts the member.
      const isDropped = await poll(async () => (await isDroppedByAll(cluster, extra)) || null, SPREAD);
      if (isDropped) await startRevokedMember(cluster, extra);
    },
    checkActive: async () => checks,
    lift: async () => undefined,
    checkHealed: async () => [
      { claim: 'a revocation is permanent, so there is nothing to lift', holds: true },
    ],
  });
}

/** Lets a node join, and kills it. @param checks gets the evidence that the node was a member */
async function addExtraMember(cluster: OwnCluster, checks: EvidenceCheck[]): Promise<RevokedMember> {
  extraMemberCount += 1;
  const node = await cluster.startDetachedNode(`revoked${extraMemberCount}`);
  const seed = Buffer.from(await node.runInStateDirectory('base64 <identity.key'), 'base64');
  const extra = { node, identity: identityFromSeed(seed), records: [], isRetired: false };
  await cluster.bank?.admitNewcomers([...cluster.nodes, node]);
  checks.push(...(await checkMembership(cluster, extra)));

  await node.kill();
  return extra;
}

/** Shows that everything worked before the revocation that must fail after it. */
async function checkMembership(
  cluster: OwnCluster,
  { node, identity }: RevokedMember,
): Promise<readonly EvidenceCheck[]> {
  const member = findRunningNode(cluster);
  const hasExchanged = (await replicates(cluster, node, member)) && (await replicates(cluster, member, node));
  const isLinked = await poll(async () => {
    const status = await query(cluster, node, (client) => client.fetchStatus());
    return status?.peers.some(({ p2p, http }) => p2p.state === 'alive' && http.state === 'alive') || null;
  }, JOIN);
  const isServed = await poll(async () => {
    const { currentKey } = await readClusterKeys(cluster);
    return (
      (await requestRoot({ member: identity, url: findRunningNode(cluster).url, clusterKey: currentKey })) ===
        200 || null
    );
  }, SPREAD);
  return [
    { claim: `${node.name} has exchanged writes with ${member.name}`, holds: hasExchanged },
    { claim: `${node.name} had a link on each lung`, holds: isLinked !== null },
    { claim: `a member served the lab under the identity of ${node.name}`, holds: isServed !== null },
  ];
}

async function replicates(cluster: OwnCluster, from: LatticeNode, to: LatticeNode): Promise<boolean> {
  const key = `${TRIAL_KEY_PREFIX}revocation/before/${from.name}/${to.name}`;
  const write = () => query(cluster, from, (client) => client.put(key, true));
  const read = () => query(cluster, to, (client) => client.get(key));
  await poll(async () => (await write())?.outcome === 'ok' || null, JOIN);
  return (await poll(read, JOIN)) !== null;
}

/** With an operator's key, one member tells the others. Without it, the operator must tell each member. */
async function revoke(cluster: OwnCluster, { identity: { id } }: RevokedMember): Promise<boolean> {
  if (cluster.bank !== null)
    return cluster.bank.sendMembershipChange('revoke', [id], [findRunningNode(cluster)]);

  const request = { path: '/api/lattice/members', body: JSON.stringify({ word: 'revoke', members: [id] }) };
  const running = cluster.nodes.filter(({ state }) => state === 'running');
  const responses = await Promise.all(
    running.map((node) => query(cluster, node, (client) => client.send(request))),
  );
  return responses.every((response) => response?.status === 200);
}

function findRunningNode({ nodes }: OwnCluster): LatticeNode {
  const node = nodes.find(({ state }) => state === 'running');
  if (node === undefined) throw new FaultError('a revocation needs a node that runs');
  return node;
}

/** @returns null if the node does not respond */
function query<T>(
  { apiToken }: OwnCluster,
  { url }: LatticeNode,
  send: (client: HttpNodeClient) => Promise<T>,
): Promise<T | null> {
  return runWithTemporaryClient({ url, apiToken }, send, STARTUP_RESPONSE_LIMIT_MS).catch(() => null);
}
