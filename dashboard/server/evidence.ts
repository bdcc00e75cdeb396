/**
 * The evidence of a session as one JSON document: the faults and the proof that each took effect, what the nodes
 * reported, how long each recovery took, the verdicts of the tour, a fresh audit of the ledger, and each node's
 * signature of its root. Third parties can check these signatures with the nodes' public identities.
 */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import type { RoomEvent, RoomView } from '../room/model.ts';
import { faultsInForce } from '../room/reduce.ts';
import type { Op } from '../../chaos/plugin.ts';
import type { RealCluster } from '../../chaos/lattice/cluster/open.ts';
import type { Ledger } from '../../chaos/lattice/ledger/sites.ts';
import type { Clients } from './clients.ts';
import { auditLedger } from './audit.ts';
import type { FaultEvidence } from './faults.ts';
import type { Payers } from './payers.ts';

/** The payers wait while the sites come to agree. A fault may prevent that, so the audit does not wait then. */
const AUDIT_BUDGET_MS = { underFaults: 0, healed: 30_000 } as const;

export interface EvidenceSources {
  readonly cluster: RealCluster;
  readonly clients: Clients;
  readonly ledger: Ledger;
  readonly payers: Payers;
  readonly view: RoomView;
  readonly facts: readonly RoomEvent[];
  readonly faults: ReadonlyMap<number, FaultEvidence>;
  readonly history: readonly Op[];
}

/** A node's `url` is null if it does not run, and its `root` is null if it returned no signed root. */
export async function gatherEvidence(sources: EvidenceSources): Promise<object> {
  const { cluster, clients, ledger, payers, view } = sources;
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
    auditLedger(ledger, payers, AUDIT_BUDGET_MS[faultsInForce(view).length > 0 ? 'underFaults' : 'healed']),
  ]);
  return {
    schema: 'aethel-room-evidence/3',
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
    faults: view.faults.map((fault) => ({ ...fault, evidence: sources.faults.get(fault.id) ?? {} })),
    recoveries: view.recoveries,
    tour: view.tour,
    // It has the public keys that check the receipts.
    genesis: JSON.parse(await readFile(path.join(ledger.directory, 'genesis.json'), 'utf8')),
    audit,
    twice: view.twice,
    conflict: view.conflict,
    traffic: view.traffic,
    events: sources.facts,
    history: sources.history,
  };
}
