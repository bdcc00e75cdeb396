/**
 * An extra member joins, and the operator revokes it. It ignores that, so only the other members keep it out. The fault
 * affects no honest node. Lifting it stops the extra member.
 */
import { poll, StepFault } from '../../plugin.ts';
import type { Check, FaultKind, FaultSpec } from '../../plugin.ts';
import { asking, START_ANSWER_LIMIT_MS } from '../cluster/ask-node.ts';
import type { LatticeClient } from '../cluster/client.ts';
import type { LatticeNode } from '../cluster/cluster.ts';
import { TRIAL_KEYS } from '../cluster/trial-keys.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

/** The newcomer must first fetch the store. On a busy machine and with small pages, that took over 30 s. */
const JOIN = { everyMs: 250, budgetMs: 180_000 };

export const revocation: FaultKind<FaultSpec, OwnCluster> = {
  name: 'revocation',
  label: 'member revoked',
  fields: {},
  effect: 'none',
  docs: {
    does: 'An extra node joins, and is revoked. It ignores that.',
    proof: 'It had a link on each lung and exchanged writes with a member. The revocation was accepted.',
  },
  examples: () => ({ 'an extra member': {} }),
  whyNot: whyNotOwn,
  make: (_, cluster) => revoked(cluster),
};

function revoked(cluster: OwnCluster): StepFault {
  const { apiToken, bank } = cluster;
  let guest: LatticeNode | null = null;
  const checks: Check[] = [];
  const ask = <T>({ url }: LatticeNode, question: (client: LatticeClient) => Promise<T>): Promise<T | null> =>
    asking({ url, apiToken }, question, START_ANSWER_LIMIT_MS).catch(() => null);
  const reaches = async (from: LatticeNode, to: LatticeNode): Promise<boolean> => {
    const [key, value] = [`${TRIAL_KEYS}revocation/before`, `${from.name} ${Date.now()}`];
    await poll(async () => (await ask(from, (one) => one.put(key, value)))?.outcome === 'ok' || null, JOIN);
    return (
      (await poll(async () => (await ask(to, (one) => one.get(key)))?.value === value || null, JOIN)) ?? false
    );
  };
  /** With an operator's key, one member tells the others. */
  const revoke = async (id: string, members: readonly LatticeNode[]): Promise<boolean> => {
    if (bank !== null) return bank.tell('revoke', [id], members.slice(0, 1));
    const request = { path: '/api/lattice/members', body: JSON.stringify({ word: 'revoke', members: [id] }) };
    const answers = await Promise.all(members.map((node) => ask(node, (client) => client.send(request))));
    return answers.every((answer) => answer?.status === 200);
  };
  return new StepFault({
    name: 'revocation',
    means: 'an extra member joins, is revoked, and ignores that',
    inject: async () => {
      const members = cluster.nodes.filter(({ state }) => state === 'running');
      const extra = (guest = await cluster.grow({ program: 'chaos/lattice/byzantine/stubborn.ts', env: {} }));
      const [member = extra] = members;
      const hasExchanged = (await reaches(extra, member)) && (await reaches(member, extra));
      const linkedId = async (): Promise<string | null> => {
        const status = await ask(extra, (client) => client.status());
        const isLinked = status?.peers.some(
          ({ p2p, http }) => p2p.state === 'alive' && http.state === 'alive',
        );
        return isLinked === true ? (status?.peer_id ?? null) : null;
      };
      const id = await poll(linkedId, JOIN);
      checks.push(
        { claim: `${extra.name} has exchanged writes with ${member.name}`, holds: hasExchanged },
        { claim: `${extra.name} had a link on each lung`, holds: id !== null },
        { claim: `${extra.name} is revoked`, holds: id !== null && (await revoke(id, members)) },
      );
    },
    inForce: async () => checks,
    lift: async () => {
      if (guest !== null) await cluster.shrink();
    },
    healed: async () => [{ claim: 'the revoked member is gone', holds: guest?.state !== 'running' }],
  });
}
