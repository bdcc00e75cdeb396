/**
 * What an observer knows of a cluster, and one pure function that applies each event to it.
 *
 * The page and the server behind it share this function, so they cannot disagree. Times are the
 * observer's wall clock in ms since the epoch, given with every event.
 */
import type { Cause, DatedEvent, LatticeEvent, LinkState, SyncMode } from '../node/protocol/events.ts';

/** The part of `GET /api/lattice/p2p/status` that a view shows; the full reply is assignable to it. */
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
  readonly members?: { readonly active_view?: readonly string[] | undefined } | undefined;
}

/** `unknown`: nothing tried yet. */
type Reach = 'unknown' | 'up' | 'down';

export interface NodeView {
  readonly name: string;
  readonly url: string;
  readonly reach: Reach;
  /** from its last status; null: it has no zone */
  readonly zone: string | null;
  /** null until the node first answered; then its last status, also while it is down */
  readonly said: NodeSaid | null;
  readonly lastSwitch: ModeSwitch | null;
  /** its recent roots, oldest first, ending with the current one; at most `ROOTS_KEPT` */
  readonly roots: readonly DatedRoot[];
  /** how records arrived, counted since it was first observed */
  readonly arrivals: Readonly<Record<Cause, number>>;
  readonly writes: WriteCount;
  /** number of the newest event from this node's process */
  readonly lastEventId: number | null;
}

interface DatedRoot {
  readonly root: string;
  /** when it was first seen there */
  readonly at: number;
}

/** What one node reports of another, per lung. */
interface LinkView {
  readonly peerId: string;
  readonly p2p: LinkState;
  readonly http: LinkState;
}

interface NodeSaid {
  readonly peerId: string | null;
  readonly mode: SyncMode;
  readonly forcedMode: 'P2P' | 'HTTP' | null;
  readonly root: string;
  readonly size: number;
  /** live members per lung */
  readonly aliveP2p: number;
  readonly aliveHttp: number;
  readonly links: readonly LinkView[];
}

interface ModeSwitch {
  readonly from: SyncMode;
  readonly to: SyncMode;
  readonly reason: string;
  readonly at: number;
}

interface WriteCount {
  readonly acknowledged: number;
  readonly failed: number;
}

export interface ClusterView {
  readonly startedAt: number;
  /** time of the newest event */
  readonly now: number;
  /** in the order in which they were announced */
  readonly nodes: readonly NodeView[];
  readonly writes: WriteCount;
}

export type ViewEvent = { readonly at: number } & (
  | { readonly type: 'node'; readonly node: string; readonly url: string }
  | {
      readonly type: 'status';
      readonly node: string;
      readonly status: StatusSnapshot;
      /** events that arrived while the status was requested, oldest first. The status may be older than they are */
      readonly meanwhile?: readonly LatticeEvent[];
      /** the status begins a stream of events. The stream may be that of a new process, whose numbers start again */
      readonly beginsStream?: boolean;
    }
  | { readonly type: 'lattice'; readonly node: string; readonly dated: DatedEvent }
  | { readonly type: 'reach'; readonly node: string; readonly reach: 'up' | 'down' }
  | { readonly type: 'write'; readonly node: string; readonly outcome: 'acknowledged' | 'failed' }
  | { readonly type: 'clock' }
);

/** Enough for two seconds at thirty writes a second. */
const ROOTS_KEPT = 64;
const ROOTS_KEPT_MS = 4000;

export function emptyView(startedAt: number): ClusterView {
  return { startedAt, now: startedAt, nodes: [], writes: NO_WRITES };
}

/** Events of unknown nodes only change the time. */
export function reduce(view: ClusterView, event: ViewEvent): ClusterView {
  const dated = { ...view, now: Math.max(view.now, event.at) };
  switch (event.type) {
    case 'node':
      return view.nodes.some((node) => node.name === event.node)
        ? withNode(dated, event.node, (node) => ({ ...node, url: event.url }))
        : { ...dated, nodes: [...view.nodes, announced(event.node, event.url)] };
    case 'status':
      return withNode(dated, event.node, (node) => ({
        ...node,
        reach: 'up',
        zone: event.status.zone ?? null,
        said: (event.meanwhile ?? []).reduce(changedBy, saidBy(event.status)),
        lastEventId: event.beginsStream === true ? null : node.lastEventId,
        roots: withRoot(node.roots, { root: event.status.merkle_root, at: event.at }),
      }));
    case 'lattice':
      return withNode(dated, event.node, (node) => heardFrom(node, event.dated));
    case 'reach':
      return withNode(dated, event.node, (node) =>
        event.reach === 'up' ? backAgain(node) : { ...node, reach: 'down', lastEventId: null },
      );
    case 'write':
      return withNode({ ...dated, writes: counted(view.writes, event.outcome) }, event.node, (node) => ({
        ...node,
        writes: counted(node.writes, event.outcome),
      }));
    case 'clock':
      return dated;
  }
}

/** Distinct roots of the nodes that answer. One root means that they hold the same records. */
export function rootsOf(view: ClusterView): readonly string[] {
  const roots = view.nodes.flatMap((node) =>
    node.reach === 'up' && node.said !== null ? [node.said.root] : [],
  );
  return [...new Set(roots)].sort();
}

const NO_WRITES: WriteCount = { acknowledged: 0, failed: 0 };
const NO_ARRIVALS = { write: 0, gossip: 0, push: 0, sync: 0 } as const;

function announced(name: string, url: string): NodeView {
  return {
    name,
    url,
    reach: 'unknown',
    zone: null,
    said: null,
    lastSwitch: null,
    roots: [],
    arrivals: NO_ARRIVALS,
    writes: NO_WRITES,
    lastEventId: null,
  };
}

function withNode(view: ClusterView, name: string, change: (node: NodeView) => NodeView): ClusterView {
  return { ...view, nodes: view.nodes.map((node) => (node.name === name ? change(node) : node)) };
}

function saidBy(status: StatusSnapshot): NodeSaid {
  return {
    peerId: status.peer_id,
    mode: status.sync_mode,
    forcedMode: status.forced_mode,
    root: status.merkle_root,
    size: status.state_size,
    ...linked(
      status.peers.map((peer) => ({ peerId: peer.peer_id, p2p: peer.p2p.state, http: peer.http.state })),
    ),
  };
}

function linked(links: readonly LinkView[]): Pick<NodeSaid, 'links' | 'aliveP2p' | 'aliveHttp'> {
  return {
    aliveP2p: links.filter(({ p2p }) => p2p === 'alive').length,
    aliveHttp: links.filter(({ http }) => http === 'alive').length,
    links,
  };
}

/** Applies a change of the mode or of a link. Both must follow events, or the picture would contradict itself. */
function changedBy(last: NodeSaid, event: LatticeEvent): NodeSaid {
  if (event.type === 'mode') return { ...last, mode: event.to };
  if (event.type === 'forced') return { ...last, forcedMode: event.mode };
  if (event.type !== 'peer') return last;
  const links: readonly LinkView[] = last.links.some(({ peerId }) => peerId === event.peer)
    ? last.links
    : [...last.links, { peerId: event.peer, p2p: 'unknown', http: 'unknown' }];
  const changed = links.map((link) =>
    link.peerId === event.peer ? { ...link, [event.lung]: event.to } : link,
  );
  return { ...last, ...linked(changed) };
}

function withRoot(roots: readonly DatedRoot[], next: DatedRoot): readonly DatedRoot[] {
  if (roots.at(-1)?.root === next.root) return roots;
  const kept = roots.filter((_, index) => (roots[index + 1]?.at ?? next.at) > next.at - ROOTS_KEPT_MS);
  return [...kept, next].slice(-ROOTS_KEPT);
}

/**
 * After an outage a node may be a new process: its event numbers start again, and nothing that the old process reported
 * is valid.
 */
function backAgain(node: NodeView): NodeView {
  return node.reach === 'down'
    ? { ...node, reach: 'up', said: null, roots: [], lastEventId: null }
    : { ...node, reach: 'up' };
}

/** Ignores events that were already applied or are older: streams repeat after a reconnect. */
function heardFrom(node: NodeView, dated: DatedEvent): NodeView {
  if (node.lastEventId !== null && dated.id <= node.lastEventId) return node;
  const heard: NodeView = { ...backAgain(node), lastEventId: dated.id };
  const { event } = dated;
  switch (event.type) {
    case 'mode': {
      const lastSwitch = { from: event.from, to: event.to, reason: event.reason, at: dated.at };
      return said({ ...heard, lastSwitch }, (last) => changedBy(last, event));
    }
    case 'forced':
    case 'peer':
      return said(heard, (last) => changedBy(last, event));
    case 'root':
      return said(
        {
          ...heard,
          roots: heard.said === null ? [] : withRoot(heard.roots, { root: event.root, at: dated.at }),
          arrivals: { ...heard.arrivals, [event.cause]: heard.arrivals[event.cause] + 1 },
        },
        (last) => ({ ...last, root: event.root, size: event.size }),
      );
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
    case 'caught_up':
    case 'recovered':
    case 'damaged':
    case 'disputed':
    case 'stamps':
    case 'twin':
    case 'clock':
    case 'refused':
      return heard;
  }
}

/** Events change an earlier status, so they are ignored before the first snapshot. */
function said(node: NodeView, change: (last: NodeSaid) => NodeSaid): NodeView {
  return node.said === null ? node : { ...node, said: change(node.said) };
}

function counted(count: WriteCount, outcome: 'acknowledged' | 'failed'): WriteCount {
  return { ...count, [outcome]: count[outcome] + 1 };
}
