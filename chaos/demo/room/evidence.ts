/**
 * The evidence of a session as one JSON document: the faults and the proof that each took effect, what the nodes
 * reported, how long each recovery took, the verdicts of the tour, a fresh audit of the bank, and each node's signature
 * of its root. Third parties can check these signatures with the nodes' public identities.
 */
import type { RoomEvent, RoomView } from '../../../dashboard/room/model.ts';
import { faultsInForce } from '../../../dashboard/room/reduce.ts';
import type { StateResponse } from '../../../node/http/schemas.ts';
import type { ClusterNode } from '../../kernel/cluster.ts';
import type { Cluster } from '../../faults/cluster.ts';
import type { Clients } from '../clients.ts';
import { until } from '../patience.ts';
import type { Audit, Bank } from './bank.ts';
import type { KeptEvidence } from './harm.ts';

/** A fault may keep transfers from a node until it is healed, so the audit does not wait long then. */
const AUDIT_BUDGET_MS = { underFaults: 5000, healed: 30_000 } as const;
const AUDIT_EVERY_MS = 100;

export interface EvidenceSources {
  readonly cluster: Cluster;
  readonly clients: Clients;
  readonly bank: Bank;
  readonly view: RoomView;
  readonly facts: readonly RoomEvent[];
  readonly faults: readonly KeptEvidence[];
}

interface SessionEvidence {
  readonly schema: 'aethel-room-evidence/1';
  readonly writtenAt: string;
  readonly startedAt: string;
  readonly run: string;
  readonly backend: RoomView['backend'];
  readonly nodes: readonly {
    readonly name: string;
    /** null: it does not run */
    readonly url: string | null;
    readonly state: string;
    /** null: the node returned no signed root */
    readonly root: StateResponse | null;
  }[];
  readonly writes: RoomView['cluster']['writes'];
  readonly faults: readonly (RoomView['faults'][number] & { readonly evidence: readonly KeptEvidence[] })[];
  readonly recoveries: RoomView['recoveries'];
  readonly tour: RoomView['tour'];
  /** null: not every running node could be read */
  readonly audit: Audit | null;
  readonly conflict: RoomView['conflict'];
  readonly traffic: RoomView['traffic'];
  readonly events: readonly RoomEvent[];
}

export async function gatherEvidence(sources: EvidenceSources): Promise<SessionEvidence> {
  const { cluster, clients, bank, view } = sources;
  const up = cluster.nodes.filter(({ state }) => state === 'running');
  const [roots, audit] = await Promise.all([
    Promise.all(
      cluster.nodes.map(async (node) =>
        up.includes(node)
          ? clients
              .to(node)
              .signedRoot()
              .catch(() => null)
          : null,
      ),
    ),
    settledAudit(bank, up, AUDIT_BUDGET_MS[faultsInForce(view).length > 0 ? 'underFaults' : 'healed']),
  ]);
  return {
    schema: 'aethel-room-evidence/1',
    writtenAt: new Date().toISOString(),
    startedAt: new Date(view.cluster.startedAt).toISOString(),
    run: cluster.runId,
    backend: view.backend,
    nodes: cluster.nodes.map((node, index) => ({
      name: node.name,
      url: node.state === 'stopped' ? null : node.url,
      state: node.state,
      root: roots[index] ?? null,
    })),
    writes: view.cluster.writes,
    faults: view.faults.map((fault) => ({
      ...fault,
      evidence: sources.faults.filter((kept) => kept.fault === fault.id),
    })),
    recoveries: view.recoveries,
    tour: view.tour,
    audit,
    conflict: view.conflict,
    traffic: view.traffic,
    events: sources.facts,
  };
}

/**
 * Writes that were acknowledged just now may not have arrived everywhere yet. So the audit is repeated until none is
 * missing, or until the time is up.
 */
async function settledAudit(
  bank: Bank,
  nodes: readonly ClusterNode[],
  budgetMs: number,
): Promise<Audit | null> {
  const count = bank.acknowledged;
  let last: Audit | null = null;
  await until(
    async () => {
      last = await bank.audit(nodes, count).catch(() => null);
      return last?.wrong === 0;
    },
    { budgetMs, everyMs: AUDIT_EVERY_MS },
  );
  return last;
}
