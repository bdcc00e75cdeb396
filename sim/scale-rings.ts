/**
 * The benchmark `rings` of `npm run sim -- scale`. It computes the graph of links in a large cluster without simulating
 * any node, because one process cannot hold 10,000 nodes that all know each other.
 *
 * Each node selects its neighbours, and the few neighbours that forward gossip to it, by its position on several hash
 * rings. The benchmark calls the node's real functions for that selection.
 */
import { hash } from 'node:crypto';
import { selectRingNeighbours, computeRingPositions } from '../node/protocol/contact/neighbours.ts';
import { selectGossipSources } from '../node/protocol/contact/view.ts';
import { toNodeId, type NodeId } from '../node/protocol/ids.ts';
import { computeMean } from './scale-measurement.ts';
import { computeMetadataBytes, computeVectorBytes } from './scale-formulas.ts';
import {
  formatDecimal,
  formatTable,
  formatInteger,
  type ScaleBenchmarkResult,
  type ProgressReporter,
} from './scale-report.ts';

const CLUSTER_SIZES = [30, 100, 300, 1_000, 3_000, 10_000];
/** The number of hops is averaged over the writes of this many nodes. */
const SAMPLED_WRITER_COUNT = 10;

/** The label of each row of the table, and the field that the row shows. */
const TABLE_ROWS = [
  ['links of a node', 'links'],
  ['copies per node', 'copies'],
  ['hops of a write', 'hops'],
  ['bytes per commit', 'metadata'],
  ['bytes of a version vector', 'vector'],
] as const;

export interface RingCosts {
  /** The largest number of links that any node has. */
  readonly links: number;
  /** The mean number of copies of a write that a node forwards. */
  readonly copies: number;
  /**
   * The length of the shortest path from a writer to the farthest node, averaged over several writers. It is Infinity
   * if gossip does not reach some node.
   */
  readonly hops: number;
}

interface GossipGraph {
  /** The neighbours of each node. */
  readonly neighbours: ReadonlyMap<NodeId, ReadonlySet<NodeId>>;
  /** For each node, the nodes to which it forwards gossip. */
  readonly forwardingTargets: ReadonlyMap<NodeId, ReadonlySet<NodeId>>;
}

/** Computes the costs of each cluster size up to `maxNodes`. The table has one column per size. */
export function runRingsBenchmark(maxNodes: number, reportProgress: ProgressReporter): ScaleBenchmarkResult {
  const sizes = CLUSTER_SIZES.filter((nodeCount) => nodeCount <= maxNodes);
  const columns = sizes.map((nodeCount) => {
    reportProgress(`${nodeCount} nodes`);
    return {
      nodeCount,
      ...computeRingCosts(nodeCount),
      // These two sizes come from formulas: the metadata that a node stores per flush, and its summary of seen writes.
      metadata: computeMetadataBytes(nodeCount),
      vector: computeVectorBytes(nodeCount),
    };
  });

  const headers = ['nodes', ...sizes.map(formatInteger)];
  const rows = TABLE_ROWS.map(([label, field]) => {
    const cells = columns.map((column) => formatDecimal(column[field]));
    return [label, ...cells];
  });

  const disconnectedClusters = columns.filter(({ hops }) => !Number.isFinite(hops));
  const failures = disconnectedClusters.map(({ nodeCount }) => `${nodeCount} nodes: one is unreached`);
  return { markdown: formatTable(headers, rows), failures };
}

export function computeRingCosts(nodeCount: number): RingCosts {
  const nodeIds = Array.from({ length: nodeCount }, (_, index) => {
    const publicKey = hash('sha256', `${index}`, 'buffer');
    return toNodeId(publicKey);
  });
  const graph = buildGossipGraph(nodeIds);

  const linkCounts = Array.from(graph.neighbours.values(), (neighbours) => neighbours.size);
  const copyCounts = Array.from(graph.forwardingTargets.values(), (targets) => targets.size);
  const writers = nodeIds.slice(0, SAMPLED_WRITER_COUNT);
  const hopCounts = writers.map((writer) => countHopsToAllNodes(graph, writer, nodeCount));
  return { links: Math.max(...linkCounts), copies: computeMean(copyCounts), hops: computeMean(hopCounts) };
}

function buildGossipGraph(nodeIds: readonly NodeId[]): GossipGraph {
  const nodes = nodeIds.map((id) => ({ id, ringPositions: computeRingPositions(id), zone: null }));
  const neighbours = new Map<NodeId, ReadonlySet<NodeId>>();
  const forwardingTargets = new Map(nodeIds.map((id) => [id, new Set<NodeId>()]));

  for (const node of nodes) {
    const otherNodes = nodes.filter((other) => other !== node);
    neighbours.set(node.id, selectRingNeighbours(node.ringPositions, otherNodes));
    for (const gossipSource of selectGossipSources(node, otherNodes)) {
      forwardingTargets.get(gossipSource)?.add(node.id);
    }
  }
  return { neighbours, forwardingTargets };
}

/** Follows a write with a breadth-first search. Returns Infinity if the write does not reach all nodes. */
function countHopsToAllNodes(graph: GossipGraph, writer: NodeId, nodeCount: number): number {
  const reachedNodes = new Set([writer]);
  // The writer sends to all its neighbours, whereas the other nodes send only to their forwarding targets.
  let frontier = [...(graph.neighbours.get(writer) ?? [])];
  let hopCount = 0;

  while (frontier.length > 0) {
    for (const id of frontier) reachedNodes.add(id);
    hopCount += 1;

    const receivers = new Set<NodeId>();
    for (const sender of frontier) {
      const targets = graph.forwardingTargets.get(sender) ?? [];
      for (const target of targets) receivers.add(target);
    }
    frontier = [...receivers].filter((id) => !reachedNodes.has(id));
  }
  return reachedNodes.size === nodeCount ? hopCount : Infinity;
}
