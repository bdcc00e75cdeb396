/**
 * Determines how each node appears on the demo's page: which colour and letter it gets, and which problem is shown for
 * it. The graph, the table and the payments view all use these results.
 */
import { groupNodesByState } from '../room/groups.ts';
import { listActiveFaults } from '../room/reducer.ts';
import type { CutLung, RoomView } from '../room/model.ts';
import type { SearchableNode } from '../room/search.ts';
import type { NodeStatus, NodeView } from '../cluster-view.ts';
import type { PageTexts } from './page-texts.ts';

export interface NodeAppearance {
  readonly node: NodeView;
  /**
   * Nodes that hold the same records form a group, which has its own colour and letter. This is the index of the node's
   * group, where 0 is the largest group. It is null if the node's state is unknown.
   */
  readonly groupIndex: number | null;
  /** The node's most serious problem, or null if it has none. */
  readonly condition: keyof PageTexts['conditions'] | null;
  /** Whether the node is killed, frozen, unreachable or still starting. */
  readonly isOffline: boolean;
}

/**
 * For a cluster with more nodes than this, the page offers a search for nodes. It also simplifies the graph, by
 * dropping the animation around each node and drawing only the edges that carry data.
 */
export const LARGE_CLUSTER_THRESHOLD = 12;

/** The number of colours for groups. Any further groups share the last colour, but their letters still differ. */
export const GROUP_COLOUR_COUNT = 5;
const GROUP_LETTERS = 'ABCDEFGHIJ';

export function computeNodeAppearances(view: RoomView): readonly NodeAppearance[] {
  const groupIndexByNode = new Map<string, number>();
  for (const [index, group] of groupNodesByState(view.cluster).entries()) {
    for (const name of group.nodes) groupIndexByNode.set(name, index);
  }

  return view.cluster.nodes.map((node) => {
    const condition = findWorstCondition(view, node);
    const isOffline =
      condition === 'killed' || condition === 'frozen' || condition === 'down' || condition === 'starting';
    const groupIndex = isOffline ? null : (groupIndexByNode.get(node.name) ?? null);
    return { node, groupIndex, condition, isOffline };
  });
}

/** Returns the status that the node last reported, or null if the node is offline and its status is thus outdated. */
export function getCurrentStatus(appearance: NodeAppearance): NodeStatus | null {
  // The field `said` holds the last reported status.
  return appearance.isOffline ? null : appearance.node.said;
}

/** Collects the texts by which a visitor can search for the node. */
export function toSearchableNode({ node, condition }: NodeAppearance, texts: PageTexts): SearchableNode {
  const status = node.said;
  const modeLabel = status === null ? undefined : texts.modes[status.mode];
  const statusLabel = condition === null ? modeLabel : texts.conditions[condition];
  return {
    name: node.name,
    labels: [node.zone, statusLabel].filter(isPresent),
    identifiers: [status?.peerId, status?.root].filter(isPresent),
  };
}

export function getGroupLetter(groupIndex: number | null): string {
  if (groupIndex === null) return '';
  return GROUP_LETTERS[groupIndex] ?? '?';
}

function findWorstCondition(view: RoomView, node: NodeView): NodeAppearance['condition'] {
  // A lung is one of the node's two transports, P2P or HTTP.
  const cutLungs = new Set<CutLung>();
  for (const { request } of listActiveFaults(view)) {
    if (request.kind === 'kill' && request.node === node.name) return 'killed';
    if (request.kind === 'freeze' && request.node === node.name) return 'frozen';
    if (request.kind === 'cut' && request.nodes.includes(node.name)) cutLungs.add(request.lung);
  }

  if (node.reach === 'down') return 'down';
  const hasReportedStatus = node.said !== null;
  if (!hasReportedStatus) return 'starting';

  const areBothLungsCut = cutLungs.has('both') || (cutLungs.has('p2p') && cutLungs.has('http'));
  if (areBothLungsCut) return 'cutBoth';
  if (cutLungs.has('p2p')) return 'cutP2p';
  if (cutLungs.has('http')) return 'cutHttp';
  return null;
}

function isPresent(text: string | null | undefined): text is string {
  return text !== null && text !== undefined;
}
