/**
 * The evidence of a session as one JSON document: the faults and the proof that each took effect, what the nodes
 * reported, how long each recovery took, the verdicts of the tour, a fresh audit of the ledger, and each node's
 * signature of its root. Third parties can check these signatures with the nodes' public identities.
 */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import type { RoomEvent, RoomView } from '../room/model.ts';
import { faultsInForce } from '../room/reduce.ts';
import type { StateResponse } from '../../node/http/schemas.ts';
import type { Cluster } from '../../chaos/lattice/cluster/open.ts';
import type { Ledger } from '../../chaos/lattice/ledger/sites.ts';
import type { Clients } from './clients.ts';
import { auditLedger } from './audit.ts';
import type { Audit } from './audit.ts';
import type { KeptEvidence } from './harm.ts';
import type { Payers } from './payers.ts';

/** The payers wait while the sites come to agree. A fault may prevent that, so the audit does not wait then. */
const AUDIT_BUDGET_MS = { underFaults: 0, healed: 30_000 } as const;

export interface EvidenceSources {
  readonly cluster: Cluster;
  readonly clients: Clients;
  readonly ledger: Ledger;
  readonly payers: Payers;
  readonly view: RoomView;
  readonly facts: readonly RoomEvent[];
  readonly faults: readonly KeptEvidence[];
}

interface SessionEvidence {
  readonly schema: 'aethel-room-evidence/2';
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
  /** has the public keys that check the receipts */
  readonly genesis: unknown;
  readonly audit: Audit;
  readonly twice: RoomView['twice'];
  readonly conflict: RoomView['conflict'];
  readonly traffic: RoomView['traffic'];
  readonly events: readonly RoomEvent[];
}

export async function gatherEvidence(sources: EvidenceSources): Promise<SessionEvidence> {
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
    schema: 'aethel-room-evidence/2',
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
    genesis: JSON.parse(await readFile(path.join(ledger.directory, 'genesis.json'), 'utf8')),
    audit,
    twice: view.twice,
    conflict: view.conflict,
    traffic: view.traffic,
    events: sources.facts,
  };
}
