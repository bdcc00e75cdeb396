/**
 * Summarises the current situation for the demo's page, which shows it as one sentence.
 *
 * The demo runs a payment ledger on a cluster with two sites. Each node has two transports, P2P and HTTP, which are
 * called its lungs.
 */
import { findRunningFaultCommand } from './command-conflicts.ts';
import type { DrillView, LedgerView, CutLung, FaultRequest, RoomView } from './model.ts';
import { listActiveFaults } from './reducer.ts';

/** The possible situations, from the most serious to the least serious. */
export type Situation =
  /** The ledger is closed for an audit. */
  | { readonly type: 'closed' }
  /** A site has been lost in the drill, and may have been taken over since. */
  | { readonly type: 'drill'; readonly drill: DrillView }
  /** None of these sites has settled a payment for `pauseMs`. */
  | { readonly type: 'down'; readonly sites: readonly string[]; readonly pauseMs: number }
  /** The two sites cannot reach each other. */
  | { readonly type: 'split' }
  /** A node is being restarted. */
  | { readonly type: 'restarting'; readonly node: string }
  /** The named nodes are down or isolated. */
  | { readonly type: 'nodes'; readonly names: readonly string[] }
  /** A ledger process is not running, or it runs but cannot settle payments yet. */
  | { readonly type: 'process'; readonly state: 'stopped' | 'waiting' }
  /** One lung is cut, so the other lung carries the data. */
  | { readonly type: 'lung'; readonly lung: 'p2p' | 'http' }
  /** The sites are connected again, but cannot use each other's money yet. */
  | { readonly type: 'rejoining' }
  /** Everything works. */
  | { readonly type: 'well' };

/** Returns the most serious situation that currently applies. */
export function determineSituation(view: RoomView, ledger: LedgerView): Situation {
  const { sites } = ledger;
  if (ledger.isClosed) return { type: 'closed' };

  // The drill explains why a destroyed site is stalled, but not why any other site is.
  const { drill } = view;
  const stalledSites = listStalledSites(view);
  if (stalledSites.some((name) => !isSiteDestroyed(drill, name))) {
    const pausesMs = sites.filter(({ name }) => stalledSites.includes(name)).map(({ pauseMs }) => pauseMs);
    return { type: 'down', sites: stalledSites, pauseMs: Math.min(...pausesMs) };
  }

  if (drill !== null) return { type: 'drill', drill };
  if (areSitesDisconnected(view, ledger)) return { type: 'split' };

  const runningCommand = findRunningFaultCommand(view);
  if (runningCommand?.do === 'restart') return { type: 'restarting', node: runningCommand.node };

  const unavailableNodes = view.cluster.nodes.filter(
    (node) => node.reach === 'down' || isIsolated(view, node.name),
  );
  if (unavailableNodes.length > 0) return { type: 'nodes', names: unavailableNodes.map((node) => node.name) };

  const processStates = sites.flatMap((site) => site.processes).map(({ state }) => state);
  if (processStates.includes('stopped')) return { type: 'process', state: 'stopped' };
  if (processStates.includes('waiting')) return { type: 'process', state: 'waiting' };

  // Only the faults that cut the network name a lung.
  for (const { request } of listActiveFaults(view)) {
    if ('lung' in request && request.lung !== 'both') return { type: 'lung', lung: request.lung };
  }

  // After a cut has been healed, the ledger needs a few seconds until it receives a response from the other site.
  const isWaitingForOtherSite = ledger.isFrozen;
  return { type: isWaitingForOtherSite ? 'rejoining' : 'well' };
}

/** Lists the names of the sites that do not settle payments. A ledger that is closed for an audit has none. */
export function listStalledSites({ books: ledger, drill }: RoomView): readonly string[] {
  if (ledger === null || ledger.isClosed) return [];
  return ledger.sites
    .filter(({ name, isPaying }) => !isPaying || isSiteDestroyed(drill, name))
    .map(({ name }) => name);
}

/** Returns whether the active faults cut both lungs between two nodes. */
export function areNodesDisconnected(view: RoomView, firstNode: string, secondNode: string): boolean {
  const cutLungs = listActiveFaults(view).map((fault) => findCutLung(fault.request, firstNode, secondNode));
  if (cutLungs.includes('both')) return true;
  return cutLungs.includes('p2p') && cutLungs.includes('http');
}

/** Returns whether every node of the first site is disconnected from every node of the second site. */
export function areSitesDisconnected(view: RoomView, ledger: LedgerView): boolean {
  const firstSiteNodes = ledger.sites[0]?.nodes ?? [];
  const secondSiteNodes = ledger.sites[1]?.nodes ?? [];
  return firstSiteNodes.every((firstNode) =>
    secondSiteNodes.every((secondNode) => areNodesDisconnected(view, firstNode, secondNode)),
  );
}

function isSiteDestroyed(drill: DrillView | null, siteName: string): boolean {
  return drill?.site === siteName && drill.stage === 'lost' && drill.how !== 'isolated';
}

/** Returns whether the node is disconnected from all other nodes. */
function isIsolated(view: RoomView, nodeName: string): boolean {
  return view.cluster.nodes.every(
    (other) => other.name === nodeName || areNodesDisconnected(view, nodeName, other.name),
  );
}

/**
 * Returns the lung or lungs that a fault cuts between two nodes, or null if the fault does not separate them. A `cut`
 * separates each of its nodes from all other nodes, and a `partition` separates groups of nodes.
 */
function findCutLung(request: FaultRequest, firstNode: string, secondNode: string): CutLung | null {
  if (request.kind === 'cut') {
    const affectsEitherNode = request.nodes.includes(firstNode) || request.nodes.includes(secondNode);
    return affectsEitherNode ? request.lung : null;
  }
  if (request.kind === 'partition') {
    const areInSameGroup = request.groups.some(
      (group) => group.includes(firstNode) && group.includes(secondNode),
    );
    return areInSameGroup ? null : request.lung;
  }
  return null;
}
