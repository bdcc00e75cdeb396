/**
 * Shows the cluster as a graph on the demo's page. Each pair of nodes has one edge for each lung (a node's two
 * transports, P2P and HTTP). In drawing mode, the visitor can draw a line across the graph to partition the cluster
 * along that line.
 *
 * The drawing is hidden from screen readers, so an HTML button with a descriptive label lies over every node. The table
 * view offers the same information as this graph.
 */
import { useEffect, useMemo, useState } from 'preact/hooks';
import { computePairLinks } from '../room/links.ts';
import type { PairLink } from '../room/links.ts';
import { listNodeNamesByZone, listZones } from '../room/zones.ts';
import { NodeGlyph } from './node-glyph.tsx';
import { createEdgePaths, splitNodesByLine, computeGraphLayout } from './layout.ts';
import type { Point, GraphLayout } from './layout.ts';
import {
  LARGE_CLUSTER_THRESHOLD,
  GROUP_COLOUR_COUNT,
  getCurrentStatus,
  getGroupLetter,
  computeNodeAppearances,
} from './node-appearance.ts';
import type { NodeAppearance } from './node-appearance.ts';
import { usePage } from './page-context.ts';
import { WriteAnimation } from './write-animation.tsx';
import { useSize } from './use-size.ts';
import { ZoneBands } from './zone-bands.tsx';

/** How far a node's button extends beyond its disc. */
const BUTTON_MARGIN_PX = 8;

interface GraphProps {
  /** Whether dragging the pointer draws a partition line. */
  readonly isDrawing: boolean;
  readonly endDrawing: () => void;
}

interface Line {
  readonly start: Point;
  readonly end: Point;
}

export function Graph({ isDrawing, endDrawing }: GraphProps) {
  const { view, sendCommand } = usePage();
  const [containerRef, size] = useSize({ width: 800, height: 440 });
  // The partition line exists only while the visitor is dragging the pointer.
  const [line, setLine] = useState<Line | null>(null);

  useEffect(() => {
    if (!isDrawing) return undefined;

    const cancelOnEscape = (event: KeyboardEvent): void => {
      if (event.key === 'Escape') endDrawing();
    };
    window.addEventListener('keydown', cancelOnEscape);
    return () => window.removeEventListener('keydown', cancelOnEscape);
  }, [isDrawing, endDrawing]);

  const layout = computeGraphLayout(listNodeNamesByZone(view.cluster.nodes), size.width, size.height);
  // An appearance is a node together with everything that determines how it is drawn.
  const appearances = computeNodeAppearances(view);
  const isLargeCluster = appearances.length > LARGE_CLUSTER_THRESHOLD;
  const onlineNodes = appearances.filter((appearance) => !appearance.isOffline);
  const onlineNames = new Set(onlineNodes.map(({ node }) => node.name));
  const links = computePairLinks(view.cluster).filter(
    (link) => onlineNames.has(link.firstNode) && onlineNames.has(link.secondNode),
  );

  const getPointerPosition = (event: PointerEvent): Point => {
    const bounds = containerRef.current?.getBoundingClientRect();
    return { x: event.clientX - (bounds?.left ?? 0), y: event.clientY - (bounds?.top ?? 0) };
  };

  const extendLine = (event: PointerEvent): void => {
    if (line !== null) setLine({ start: line.start, end: getPointerPosition(event) });
  };

  const partitionAlongLine = (): void => {
    if (line === null) return;
    const sides = splitNodesByLine(layout, line.start, line.end);
    setLine(null);
    endDrawing();

    if (sides === null) return;
    const [leftNodes, rightNodes] = sides;
    sendCommand({ do: 'partition', groups: [[...leftNodes], [...rightNodes]], lung: 'both' });
  };

  const renderGlyph = (appearance: NodeAppearance) => {
    // `said` is the status that the node has last reported about itself.
    const { name, said: status } = appearance.node;
    const position = layout.positions.get(name);
    if (position === undefined) return null;

    // The glyph (the node's drawing) shows how many of these peers the node reaches. In a large cluster, a node keeps
    // links to only some of the other nodes.
    const peerCount = isLargeCluster ? (status?.links.length ?? 0) : appearances.length - 1;
    return (
      <NodeGlyph
        key={name}
        appearance={appearance}
        position={position}
        radius={layout.discRadius}
        peerCount={Math.max(1, peerCount)}
      />
    );
  };

  return (
    <div
      ref={containerRef}
      class={`graph${isDrawing ? ' is-drawing' : ''}`}
      onPointerDown={(event) => {
        if (!isDrawing) return;
        event.currentTarget.setPointerCapture(event.pointerId);
        setLine({ start: getPointerPosition(event), end: getPointerPosition(event) });
      }}
      onPointerMove={extendLine}
      onPointerUp={partitionAlongLine}
    >
      <ZoneBands layout={layout} zones={listZones(view.cluster.nodes)} />
      <Edges layout={layout} links={links} />
      <svg
        class={`graph-picture${isLargeCluster ? ' is-calm' : ''}`}
        width={size.width}
        height={size.height}
        aria-hidden="true"
      >
        <FillPatterns />
        {appearances.map(renderGlyph)}
        {line !== null && (
          <line class="cut-line" x1={line.start.x} y1={line.start.y} x2={line.end.x} y2={line.end.y} />
        )}
      </svg>
      <WriteAnimation layout={layout} links={links} />
      {appearances.map((appearance) => (
        <NodeButton
          key={appearance.node.name}
          appearance={appearance}
          layout={layout}
          isDrawing={isDrawing}
        />
      ))}
    </div>
  );
}

interface NodeButtonProps {
  readonly appearance: NodeAppearance;
  readonly layout: GraphLayout;
  readonly isDrawing: boolean;
}

/** Places a button over a node's disc. The button selects the node, and describes it for screen readers. */
function NodeButton({ appearance, layout, isDrawing }: NodeButtonProps) {
  const { texts, selectedNode, selectNode } = usePage();
  // Nodes that hold the same records form a group, which has its own letter and colour.
  const { node, groupIndex, condition } = appearance;
  const position = layout.positions.get(node.name);
  if (position === undefined) return null;

  const status = getCurrentStatus(appearance);
  const label = texts.describeNode({
    name: node.zone === null ? node.name : `${node.name}, ${texts.zone} ${node.zone}`,
    mode: status === null ? '' : texts.modes[status.mode],
    groupLetter: getGroupLetter(groupIndex),
    p2pPeerCount: status?.aliveP2p ?? 0,
    httpPeerCount: status?.aliveHttp ?? 0,
    condition: condition === null ? null : texts.conditions[condition],
  });
  const buttonRadius = layout.discRadius + BUTTON_MARGIN_PX;
  const isSelected = selectedNode === node.name;

  return (
    <button
      type="button"
      class="node-button"
      tabIndex={isDrawing ? -1 : 0}
      style={{
        left: `${position.x - buttonRadius}px`,
        top: `${position.y - buttonRadius}px`,
        width: `${2 * buttonRadius}px`,
        height: `${2 * buttonRadius}px`,
      }}
      aria-pressed={isSelected}
      aria-label={label}
      onClick={() => selectNode(isSelected ? null : node.name)}
    />
  );
}

interface EdgesProps {
  readonly layout: GraphLayout;
  readonly links: readonly PairLink[];
}

/**
 * Draws the edges in a separate layer, which is rendered again only when a path changes. A thousand dashed lines cost
 * the browser more time than the rest of the page.
 *
 * `p2p` and `http` edges carry data. A `warm` edge is an HTTP link on standby, and a `cut` edge does not work. A large
 * cluster shows only the edges that carry data, and highlights the P2P edges of the selected node.
 */
function Edges({ layout, links }: EdgesProps) {
  const { selectedNode } = usePage();
  const isLargeCluster = layout.positions.size > LARGE_CLUSTER_THRESHOLD;
  const paths = createEdgePaths(layout, links);

  const touchesSelectedNode = (link: PairLink): boolean =>
    link.firstNode === selectedNode || link.secondNode === selectedNode;
  const highlightedLinks = isLargeCluster ? links.filter(touchesSelectedNode) : [];
  const highlightedPath = createEdgePaths(layout, highlightedLinks).p2p;

  return useMemo(
    () => (
      <svg
        class={`graph-picture edges${isLargeCluster ? ' is-crowded' : ''}`}
        width={layout.width}
        height={layout.height}
        aria-hidden="true"
      >
        {!isLargeCluster && <path class="edge edge-cut" d={paths.cut} />}
        {!isLargeCluster && <path class="edge edge-warm" d={paths.warm} />}
        <path class="edge edge-p2p" d={paths.p2p} />
        <path class="edge edge-http" d={paths.http} />
        {isLargeCluster && <path class="edge edge-p2p is-selected" d={highlightedPath} />}
      </svg>
    ),
    [
      isLargeCluster,
      layout.width,
      layout.height,
      paths.cut,
      paths.warm,
      paths.p2p,
      paths.http,
      highlightedPath,
    ],
  );
}

/** Defines the fills of the discs. Each colour has its own pattern, for readers who cannot distinguish the colours. */
function FillPatterns() {
  // The patterns are, in order: plain, diagonal stripes, dots, a grid and horizontal stripes.
  const patternShapes = [
    null,
    <path d="M-2 2L2 -2M0 10L10 0M8 12L12 8" />,
    <circle cx="5" cy="5" r="1.8" />,
    <path d="M0 5H10M5 0V10" />,
    <path d="M0 3H10M0 8H10" />,
  ];
  return (
    <defs>
      {Array.from({ length: GROUP_COLOUR_COUNT }, (_, index) => (
        <pattern key={index} id={`state-${index}`} width="10" height="10" patternUnits="userSpaceOnUse">
          <rect width="10" height="10" fill={`var(--state-${index})`} />
          <g class="pattern-mark">{patternShapes[index]}</g>
        </pattern>
      ))}
    </defs>
  );
}
