/**
 * Computes the geometry of the cluster graph on the demo's page. The nodes are discs on an ellipse. Each pair of nodes
 * has two parallel edges, one for each lung (a node's two transports, P2P and HTTP). All lengths are in pixels.
 */
import type { PairLink } from '../room/links.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface GraphLayout {
  readonly width: number;
  readonly height: number;
  /** The radius of each node's disc. */
  readonly discRadius: number;
  /** The centre of each node's disc, keyed by the node's name. */
  readonly positions: ReadonlyMap<string, Point>;
}

/** A disc with a smaller radius counts as small. It is drawn with less detail and with tighter spacing. */
export const MIN_FULL_SIZE_RADIUS = 16;

/** The preferred radius of a disc. The more nodes there are, the smaller their discs are. */
const DISC_RADII = { large: 38, medium: 26, small: 10 };
const MAX_NODES_WITH_LARGE_DISCS = 6;
/** With more nodes than this, the discs are small and have no labels. */
const MAX_NODES_WITH_LABELS = 12;
const MIN_DISC_RADIUS = 8;
/** The radius of a disc is at most the graph's width and height divided by these numbers. */
const DISC_SIZE_DIVISORS = { width: 14, height: 9 };

const MIN_ELLIPSE_RADIUS = 40;
/** Limits the ellipse's horizontal radius to this share of the graph's height, so that the ellipse is not too flat. */
const MAX_RADIUS_X_TO_HEIGHT_RATIO = 0.86;
/** The free space between the outermost discs and the border of the graph, if the discs have no labels. */
const MARGINS = { vertical: 16, horizontal: 24 };
/** The free space that the labels need below and beside the outermost discs. */
const LABEL_MARGINS = { bottom: 62, horizontal: 66 };

/** The distance of each edge from the straight line between the centres of its two nodes. */
const EDGE_OFFSET = 4;
/** The factor by which `EDGE_OFFSET` shrinks for small discs. */
const SMALL_DISC_OFFSET_SCALE = 0.4;
/** The distance between the rim of a disc and the end of an edge. */
const EDGE_GAP = { smallDisc: 2, fullSizeDisc: 9 };

/** Places the nodes clockwise on an ellipse that fits the given size. The first node is at the top. */
export function computeGraphLayout(nodeNames: readonly string[], width: number, height: number): GraphLayout {
  const nodeCount = nodeNames.length;
  const hasLabels = nodeCount <= MAX_NODES_WITH_LABELS;
  const maxRadiusForWidth = Math.max(MIN_DISC_RADIUS, width / DISC_SIZE_DIVISORS.width);
  const maxRadiusForHeight = Math.max(MIN_DISC_RADIUS, height / DISC_SIZE_DIVISORS.height);
  const discRadius = Math.min(getPreferredDiscRadius(nodeCount), maxRadiusForWidth, maxRadiusForHeight);

  // In a narrow graph, the margin for the labels shrinks at the same rate as the discs.
  const labelMargin = Math.min(LABEL_MARGINS.horizontal, width / DISC_SIZE_DIVISORS.width);
  const sideMargin = hasLabels ? labelMargin : MARGINS.horizontal;
  const maxRadiusX = Math.min(width / 2 - discRadius - sideMargin, height * MAX_RADIUS_X_TO_HEIGHT_RATIO);
  const radiusX = Math.max(MIN_ELLIPSE_RADIUS, maxRadiusX);

  const topMargin = discRadius + MARGINS.vertical;
  const bottomMargin = discRadius + (hasLabels ? LABEL_MARGINS.bottom : MARGINS.vertical);
  const availableHeight = height - topMargin - bottomMargin;
  // The nodes span one vertical radius above the centre, and up to one more below it.
  const radiusY = Math.max(MIN_ELLIPSE_RADIUS, availableHeight / (1 + computeLowestNodeDepth(nodeCount)));

  const centre = { x: width / 2, y: topMargin + radiusY };
  const positions = new Map<string, Point>();
  for (const [index, name] of nodeNames.entries()) {
    // The angle -π/2 points straight up.
    const angle = -Math.PI / 2 + (2 * Math.PI * index) / nodeCount;
    positions.set(name, { x: centre.x + radiusX * Math.cos(angle), y: centre.y + radiusY * Math.sin(angle) });
  }
  return { width, height, discRadius, positions };
}

function getPreferredDiscRadius(nodeCount: number): number {
  if (nodeCount <= MAX_NODES_WITH_LARGE_DISCS) return DISC_RADII.large;
  if (nodeCount <= MAX_NODES_WITH_LABELS) return DISC_RADII.medium;
  return DISC_RADII.small;
}

/**
 * Returns how far the lowest node is below the centre of the ellipse, as a share of the vertical radius. With an odd
 * number of nodes, no node is at the very bottom, so the share is less than 1.
 */
function computeLowestNodeDepth(nodeCount: number): number {
  const hasNodeAtBottom = nodeCount % 2 === 0;
  return hasNodeAtBottom ? 1 : Math.cos(Math.PI / nodeCount);
}

/**
 * Computes the edge of one lung between two nodes. The edge runs from the rim of one disc to the rim of the other.
 *
 * @returns The start and end of the edge, or null if a node has no position or both nodes have the same position.
 */
export function computeEdge(
  layout: GraphLayout,
  fromNode: string,
  toNode: string,
  lung: 'p2p' | 'http',
): readonly [Point, Point] | null {
  const from = layout.positions.get(fromNode);
  const to = layout.positions.get(toNode);
  if (from === undefined || to === undefined) return null;

  const deltaX = to.x - from.x;
  const deltaY = to.y - from.y;
  const distance = Math.hypot(deltaX, deltaY);
  if (distance === 0) return null;
  const directionX = deltaX / distance;
  const directionY = deltaY / distance;

  // The two lungs are shifted to opposite sides of the line between the nodes. The sign also depends on the order of
  // the names, so that each lung stays on its side whichever node is passed first.
  const isSmallDisc = layout.discRadius < MIN_FULL_SIZE_RADIUS;
  const lungOffset = lung === 'p2p' ? EDGE_OFFSET : -EDGE_OFFSET;
  const orderSign = fromNode < toNode ? 1 : -1;
  const scale = isSmallDisc ? SMALL_DISC_OFFSET_SCALE : 1;
  const sideOffset = lungOffset * orderSign * scale;

  // Moves a point by `forwardOffset` along the line, and by `sideOffset` at a right angle to the line.
  const shiftPoint = (point: Point, forwardOffset: number): Point => ({
    x: point.x + directionX * forwardOffset - directionY * sideOffset,
    y: point.y + directionY * forwardOffset + directionX * sideOffset,
  });
  const distanceFromCentre = layout.discRadius + (isSmallDisc ? EDGE_GAP.smallDisc : EDGE_GAP.fullSizeDisc);
  return [shiftPoint(from, distanceFromCentre), shiftPoint(to, -distanceFromCentre)];
}

/**
 * The style in which an edge is drawn.
 *
 * - `p2p` and `http` are edges that carry data over that lung.
 * - `warm` is a working HTTP link that is on standby, because P2P carries the data.
 * - `cut` is a link that does not work.
 */
export type EdgeKind = 'p2p' | 'http' | 'warm' | 'cut';

/**
 * Creates one SVG path for all edges of each kind, so that the number of DOM elements does not grow with the number of
 * node pairs.
 */
export function createEdgePaths(
  layout: GraphLayout,
  links: readonly PairLink[],
): Readonly<Record<EdgeKind, string>> {
  const paths: Record<EdgeKind, string> = { p2p: '', http: '', warm: '', cut: '' };
  const addEdge = (kind: EdgeKind, link: PairLink, lung: 'p2p' | 'http'): void => {
    const edge = computeEdge(layout, link.firstNode, link.secondNode, lung);
    if (edge === null) return;
    const [start, end] = edge;
    paths[kind] +=
      `M${roundToTenth(start.x)} ${roundToTenth(start.y)}L${roundToTenth(end.x)} ${roundToTenth(end.y)}`;
  };

  for (const link of links) {
    addEdge(link.isP2pConnected ? 'p2p' : 'cut', link, 'p2p');
    addEdge(getHttpEdgeKind(link), link, 'http');
  }
  return paths;
}

function getHttpEdgeKind(link: PairLink): EdgeKind {
  if (link.activeLung === 'http') return 'http';
  return link.isHttpConnected ? 'warm' : 'cut';
}

/** Returns the names of the nodes on each side of the line through two points, or null if one side has no nodes. */
export function splitNodesByLine(
  layout: GraphLayout,
  from: Point,
  to: Point,
): readonly [readonly string[], readonly string[]] | null {
  const leftNodes: string[] = [];
  const rightNodes: string[] = [];
  for (const [name, position] of layout.positions) {
    // The sign of the cross product shows on which side of the line the node is.
    const crossProduct = (to.x - from.x) * (position.y - from.y) - (to.y - from.y) * (position.x - from.x);
    if (crossProduct < 0) leftNodes.push(name);
    else rightNodes.push(name);
  }

  if (leftNodes.length === 0 || rightNodes.length === 0) return null;
  return [leftNodes, rightNodes];
}

/** Creates the SVG path of a circular arc. Angles are measured clockwise, and 0 degrees points to the right. */
export function createArcPath(centre: Point, radius: number, fromDegrees: number, toDegrees: number): string {
  const formatPoint = (degrees: number): string => {
    const radians = (degrees * Math.PI) / 180;
    const x = centre.x + radius * Math.cos(radians);
    const y = centre.y + radius * Math.sin(radians);
    return `${roundToTenth(x)} ${roundToTenth(y)}`;
  };

  const largeArcFlag = Math.abs(toDegrees - fromDegrees) > 180 ? 1 : 0;
  const sweepFlag = toDegrees > fromDegrees ? 1 : 0;
  return `M${formatPoint(fromDegrees)}A${radius} ${radius} 0 ${largeArcFlag} ${sweepFlag} ${formatPoint(toDegrees)}`;
}

function roundToTenth(value: number): number {
  return Math.round(value * 10) / 10;
}
