/**
 * Describes what an observer knows about a cluster (`ClusterView`), and provides the pure reducer that applies each new
 * event to that view.
 *
 * The demo's server and its web page use the same reducer, so they cannot disagree. The view and its events are sent to
 * the page as JSON. Every event carries its time, and all times are wall-clock milliseconds since the epoch.
 *
 * Terms used here:
 * - A lung is one of a node's two transports, P2P or HTTP.
 * - A node's mode names the lung that currently carries its data.
 * - A node's root is the Merkle root of its records. Nodes with equal roots hold the same records.
 *
 * This folder holds the demo, in which visitors inject faults into a running cluster and watch it react. Start with
 * server/main.ts for the program, room/model.ts for the data that it shows, and page/app.tsx for the web page.
 */
import type {
  RecordOrigin,
  TimestampedEvent,
  LatticeEvent,
  LinkState,
  SyncMode,
} from '../node/protocol/events.ts';

/**
 * The part of the response to `GET /api/lattice/p2p/status` that the view uses. The full response is assignable to this
 * type.
 */
export interface StatusSnapshot {
  readonly peer_id: string;
  readonly zone?: string | undefined;
  readonly sync_mode: SyncMode;
  readonly forced_mode: 'P2P' | 'HTTP' | null;
  readonly merkle_root: string;
  readonly state_size: number;
  readonly peers: readonly {
    readonly peer_id: string;
    readonly p2p: { readonly state: LinkState };
    readonly http: { readonly state: LinkState };
  }[];
  /** In a large cluster, `active_view` lists the ids of the peers with which the node keeps links. */
  readonly members?: { readonly active_view?: readonly string[] | undefined } | undefined;
}

/** Whether the observer can reach a node. The value is `unknown` before the first attempt. */
type Reachability = 'unknown' | 'up' | 'down';

export interface NodeView {
  readonly name: string;
  readonly url: string;
  readonly reach: Reachability;
  /** The zone (a site or rack) from the node's last status, or null if the node has no zone. */
  readonly zone: string | null;
  /**
   * The status that the node last reported, or null until the node has responded. The status is kept while the node is
   * down.
   */
  readonly said: NodeStatus | null;
  /** The node's latest change of mode, or null if none has been observed. */
  readonly lastSwitch: ModeSwitch | null;
  /** The node's recent roots, oldest first and ending with the current root. There are at most `MAX_RECENT_ROOTS`. */
  readonly roots: readonly ObservedRoot[];
  /** How often the node's root has changed, counted by how the new records arrived, such as by a write or by gossip. */
  readonly arrivals: Readonly<Record<RecordOrigin, number>>;
  /** The sequence number of the newest event from the node's current process, or null if there is none yet. */
  readonly lastEventId: number | null;
}

interface ObservedRoot {
  readonly root: string;
  /** The time at which the node was first seen with this root. */
  readonly at: number;
}

/** The state of a node's link to one peer, on each lung. */
interface LinkView {
  readonly peerId: string;
  readonly p2p: LinkState;
  readonly http: LinkState;
}

/** What a node has reported about itself: its last status snapshot, updated by the events since then. */
export interface NodeStatus {
  readonly peerId: string | null;
  readonly mode: SyncMode;
  /** The mode that the node has been forced to use, or null if the node chooses its mode itself. */
  readonly forcedMode: 'P2P' | 'HTTP' | null;
  readonly root: string;
  /** The number of keys that the node holds. */
  readonly size: number;
  /** The number of peers that are alive over P2P. */
  readonly aliveP2p: number;
  /** The number of peers that are alive over HTTP. */
  readonly aliveHttp: number;
  readonly links: readonly LinkView[];
}

interface ModeSwitch {
  readonly from: SyncMode;
  readonly to: SyncMode;
  readonly reason: string;
  readonly at: number;
}

export interface ClusterView {
  readonly startedAt: number;
  /** The time of the newest event. */
  readonly now: number;
  /** The nodes, in the order in which they were added. */
  readonly nodes: readonly NodeView[];
}

/** Something that the observer has learned. `at` is the time of the event, and `node` is the name of a node. */
export type ViewEvent = { readonly at: number } &
  /** The first type, `node`, adds a node to the view, or changes the URL of a known node. */
  (
    | { readonly type: 'node'; readonly node: string; readonly url: string }
    /** The node has sent its full status. */
    | {
        readonly type: 'status';
        readonly node: string;
        readonly status: StatusSnapshot;
        /**
         * The events that arrived while the status request was in flight, oldest first. The status may be older than
         * these events.
         */
        readonly meanwhile?: readonly LatticeEvent[];
        /**
         * True if this status is the first message of an event stream. The stream may come from a new process, which
         * numbers its events from the start again.
         */
        readonly beginsStream?: boolean;
      }
    /** The node has sent an event on its stream. `dated` is that event with its sequence number and time. */
    | { readonly type: 'lattice'; readonly node: string; readonly dated: TimestampedEvent }
    /** The node has become reachable or unreachable. */
    | { readonly type: 'reach'; readonly node: string; readonly reach: 'up' | 'down' }
    /** Time has passed. */
    | { readonly type: 'clock' }
  );

/** The number of roots that are kept for each node. It is enough for two seconds at thirty writes per second. */
const MAX_RECENT_ROOTS = 64;
/** How long a root is kept after the next root has replaced it. */
const ROOT_RETENTION_MS = 4000;

const NO_ARRIVALS = { write: 0, gossip: 0, push: 0, sync: 0 } as const;

export function createEmptyClusterView(startedAt: number): ClusterView {
  return { startedAt, now: startedAt, nodes: [] };
}

/** Returns the view after the event. An event about an unknown node changes no node, but still advances the time. */
export function reduceClusterView(previousView: ClusterView, event: ViewEvent): ClusterView {
  const view = { ...previousView, now: Math.max(previousView.now, event.at) };

  switch (event.type) {
    case 'node': {
      const isKnown = view.nodes.some((node) => node.name === event.node);
      if (isKnown) return updateNode(view, event.node, (node) => ({ ...node, url: event.url }));
      return { ...view, nodes: [...view.nodes, createNodeView(event.node, event.url)] };
    }
    case 'status': {
      // The status may be older than the events that arrived during its request, so those events are applied again.
      const eventsDuringRequest = event.meanwhile ?? [];
      return updateNode(view, event.node, (node) => ({
        ...node,
        reach: 'up',
        zone: event.status.zone ?? null,
        said: eventsDuringRequest.reduce(applyModeOrLinkChange, toNodeStatus(event.status)),
        lastEventId: event.beginsStream === true ? null : node.lastEventId,
        roots: appendRoot(node.roots, { root: event.status.merkle_root, at: event.at }),
      }));
    }
    case 'lattice':
      return updateNode(view, event.node, (node) => applyNodeEvent(node, event.dated));
    case 'reach':
      return updateNode(view, event.node, event.reach === 'up' ? markReachable : markUnreachable);
    case 'clock':
      return view;
  }
}

/** Returns whether the node is reachable and has reported its status. */
export function isResponding(node: NodeView): boolean {
  return node.reach === 'up' && node.said !== null;
}

/** Lists the distinct roots of the responding nodes. A single root means that they all hold the same records. */
export function listDistinctRoots(view: ClusterView): readonly string[] {
  const roots = new Set<string>();
  for (const { reach, said: status } of view.nodes) {
    if (reach === 'up' && status !== null) roots.add(status.root);
  }
  return [...roots].sort();
}

function createNodeView(name: string, url: string): NodeView {
  return {
    name,
    url,
    reach: 'unknown',
    zone: null,
    said: null,
    lastSwitch: null,
    roots: [],
    arrivals: NO_ARRIVALS,
    lastEventId: null,
  };
}

function updateNode(view: ClusterView, name: string, update: (node: NodeView) => NodeView): ClusterView {
  const nodes = view.nodes.map((node) => (node.name === name ? update(node) : node));
  return { ...view, nodes };
}

function toNodeStatus(snapshot: StatusSnapshot): NodeStatus {
  const links = snapshot.peers.map((peer) => ({
    peerId: peer.peer_id,
    p2p: peer.p2p.state,
    http: peer.http.state,
  }));
  return {
    peerId: snapshot.peer_id,
    mode: snapshot.sync_mode,
    forcedMode: snapshot.forced_mode,
    root: snapshot.merkle_root,
    size: snapshot.state_size,
    ...summarizeLinks(links),
  };
}

/** Returns the links together with the number of peers that are alive on each lung. */
function summarizeLinks(links: readonly LinkView[]): Pick<NodeStatus, 'links' | 'aliveP2p' | 'aliveHttp'> {
  return {
    aliveP2p: links.filter((link) => link.p2p === 'alive').length,
    aliveHttp: links.filter((link) => link.http === 'alive').length,
    links,
  };
}

/** Applies an event that changes the node's mode or one of its links, and ignores all other events. */
function applyModeOrLinkChange(status: NodeStatus, event: LatticeEvent): NodeStatus {
  if (event.type === 'mode') return { ...status, mode: event.to };
  if (event.type === 'forced') return { ...status, forcedMode: event.mode };
  // A `peer` event reports the new state of the link to one peer on one lung.
  if (event.type !== 'peer') return status;

  const isKnownPeer = status.links.some((link) => link.peerId === event.peer);
  const links: readonly LinkView[] = isKnownPeer
    ? status.links
    : [...status.links, { peerId: event.peer, p2p: 'unknown', http: 'unknown' }];
  const updatedLinks = links.map((link) =>
    link.peerId === event.peer ? { ...link, [event.lung]: event.to } : link,
  );
  return { ...status, ...summarizeLinks(updatedLinks) };
}

/** Adds a root unless it is the current root already, and drops the roots that were replaced too long ago. */
function appendRoot(roots: readonly ObservedRoot[], newRoot: ObservedRoot): readonly ObservedRoot[] {
  if (roots.at(-1)?.root === newRoot.root) return roots;

  const recentRoots = roots.filter((_, index) => {
    const replacedAt = roots[index + 1]?.at ?? newRoot.at;
    return replacedAt > newRoot.at - ROOT_RETENTION_MS;
  });
  return [...recentRoots, newRoot].slice(-MAX_RECENT_ROOTS);
}

/**
 * Marks the node as reachable. A node that was down may now be a new process, which numbers its events from the start
 * again, so everything that the old process reported is discarded.
 */
function markReachable(node: NodeView): NodeView {
  if (node.reach === 'down') return { ...node, reach: 'up', said: null, roots: [], lastEventId: null };
  return { ...node, reach: 'up' };
}

function markUnreachable(node: NodeView): NodeView {
  return { ...node, reach: 'down', lastEventId: null };
}

/**
 * Applies an event from the node's stream. A stream may repeat events after a reconnect, so an event is ignored unless
 * it is newer than the last applied event.
 */
function applyNodeEvent(previousNode: NodeView, timestampedEvent: TimestampedEvent): NodeView {
  const isOutdated = previousNode.lastEventId !== null && timestampedEvent.id <= previousNode.lastEventId;
  if (isOutdated) return previousNode;

  const node: NodeView = { ...markReachable(previousNode), lastEventId: timestampedEvent.id };
  const { event, at: occurredAt } = timestampedEvent;
  switch (event.type) {
    case 'mode': {
      const lastSwitch = { from: event.from, to: event.to, reason: event.reason, at: occurredAt };
      return updateStatus({ ...node, lastSwitch }, (status) => applyModeOrLinkChange(status, event));
    }
    case 'forced':
    case 'peer':
      return updateStatus(node, (status) => applyModeOrLinkChange(status, event));
    case 'root': {
      const hasStatus = node.said !== null;
      // The roots are tracked only from the node's first status on.
      const roots = hasStatus ? appendRoot(node.roots, { root: event.root, at: occurredAt }) : [];
      const arrivals = { ...node.arrivals, [event.cause]: node.arrivals[event.cause] + 1 };
      const updatedNode = { ...node, roots, arrivals };
      return updateStatus(updatedNode, (status) => ({ ...status, root: event.root, size: event.size }));
    }
    // The remaining events change nothing that the view shows.
    case 'lung':
    case 'divergence':
    case 'strategy':
    case 'hedged':
    case 'limited':
    case 'reconciliation':
    case 'conflict':
    case 'crowded':
    case 'equivocation':
    case 'restored':
    case 'member':
    case 'collected':
    case 'deleted_again':
    case 'caught_up':
    case 'recovered':
    case 'damaged':
    case 'disputed':
    case 'stamps':
    case 'twin':
    case 'clock':
    case 'refused':
      return node;
  }
}

/** Updates the node's reported status. Before the first snapshot there is no status, and the update is ignored. */
function updateStatus(node: NodeView, update: (status: NodeStatus) => NodeStatus): NodeView {
  const status = node.said;
  return status === null ? node : { ...node, said: update(status) };
}
