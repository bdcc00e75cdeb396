/**
 * Draws one node in the cluster graph of the demo's page.
 *
 * The node is a disc. Nodes that hold the same records have the same colour, pattern and letter. Two arcs around the
 * disc show the node's lungs (its two transports), with P2P on the left and HTTP on the right. Each arc is filled by
 * the share of peers that the node reaches over that lung. Below the disc are the node's mode (the lung that carries
 * its data) and the start of its Merkle root.
 *
 * All lengths are in pixels.
 */
import type { SyncMode } from '../../node/protocol/events.ts';
import { matchesSearch } from '../room/search.ts';
import { createArcPath, MIN_FULL_SIZE_RADIUS } from './layout.ts';
import type { Point } from './layout.ts';
import { GROUP_COLOUR_COUNT, toSearchableNode, getCurrentStatus, getGroupLetter } from './node-appearance.ts';
import type { NodeAppearance } from './node-appearance.ts';
import { usePage } from './page-context.ts';

/** The angle that a completely filled arc covers. */
const LUNG_ARC_DEGREES = 140;
/** The distance between the disc and its arcs. */
const LUNG_ARC_GAP = { smallDisc: 3, fullSizeDisc: 7 };
/** A disc with a radius above this value has room for a larger font. */
const LARGE_FONT_RADIUS = 28;
const FONT_SIZES = { small: 8, medium: 11, large: 13 };
/** The number of characters of the Merkle root that are shown. */
const ROOT_PREFIX_LENGTH = 8;

const BADGE_CHARACTER_WIDTH = 7.4;
const BADGE_PADDING = 16;

interface NodeGlyphProps {
  readonly appearance: NodeAppearance;
  /** The centre of the disc. */
  readonly position: Point;
  readonly radius: number;
  /** The number of peers that the node must reach for an arc to be completely filled. */
  readonly peerCount: number;
}

export function NodeGlyph({ appearance, position, radius, peerCount }: NodeGlyphProps) {
  const { texts, selectedNode, searchText } = usePage();
  // Nodes that hold the same records form a group. `groupIndex` is null if the node's state is unknown. `condition` is
  // the node's most serious problem, or null.
  const { node, groupIndex, condition, isOffline } = appearance;
  const { x, y } = position;
  // The status is null if the node is offline, or has not responded yet.
  const status = getCurrentStatus(appearance);

  const isSmall = radius < MIN_FULL_SIZE_RADIUS;
  const arcRadius = radius + (isSmall ? LUNG_ARC_GAP.smallDisc : LUNG_ARC_GAP.fullSizeDisc);
  const p2pShare = (status?.aliveP2p ?? 0) / peerCount;
  const httpShare = (status?.aliveHttp ?? 0) / peerCount;
  // Each `#state-N` is the colour and pattern of one group. Any further groups share the last of them. `--out` is the
  // colour of a node whose state is unknown.
  const fill =
    groupIndex === null ? 'var(--out)' : `url(#state-${Math.min(groupIndex, GROUP_COLOUR_COUNT - 1)})`;
  // A small disc has room only for the number at the end of the node's name.
  const displayName = isSmall ? node.name.replace(/^\D+/, '') : node.name;

  const offlineClass = isOffline ? ' is-out' : '';
  const selectedClass = selectedNode === node.name ? ' is-selected' : '';
  const searchClass = matchesSearch(toSearchableNode(appearance, texts), searchText) ? '' : ' is-faint';

  return (
    <g
      class={`glyph${offlineClass}${selectedClass}${searchClass}`}
      data-node={node.name}
      data-group={groupIndex ?? ''}
      data-mode={status?.mode ?? ''}
      data-condition={condition ?? ''}
    >
      <LungArc centre={position} radius={arcRadius} side="left" filledShare={p2pShare} lung="p2p" />
      <LungArc centre={position} radius={arcRadius} side="right" filledShare={httpShare} lung="http" />
      <circle class="disc" cx={x} cy={y} r={radius} fill={fill} />
      <circle class="disc-rim" cx={x} cy={y} r={radius} />
      <text class="disc-name" x={x} y={isSmall ? y + 3 : y - 1} font-size={getNameFontSize(radius)}>
        {displayName}
      </text>
      {!isSmall && (
        <text class="disc-letter" x={x} y={y + radius * 0.45}>
          {isOffline ? '×' : getGroupLetter(groupIndex)}
        </text>
      )}
      {!isSmall && node.zone !== null && (
        <text class="glyph-zone" x={x} y={y - radius - 5}>
          {node.zone}
        </text>
      )}
      {!isSmall && (
        <g transform={`translate(${x} ${y + radius + 15})`}>
          {status !== null && <ModeBadge mode={status.mode} />}
          {condition !== null && (
            <text class="glyph-condition" y={status === null ? 8 : 37}>
              {texts.conditions[condition]}
            </text>
          )}
          {status !== null && (
            <text class="glyph-root" y={23}>
              {status.root.slice(0, ROOT_PREFIX_LENGTH)}
            </text>
          )}
        </g>
      )}
    </g>
  );
}

function getNameFontSize(discRadius: number): number {
  if (discRadius < MIN_FULL_SIZE_RADIUS) return FONT_SIZES.small;
  return discRadius > LARGE_FONT_RADIUS ? FONT_SIZES.large : FONT_SIZES.medium;
}

function ModeBadge({ mode }: { readonly mode: SyncMode }) {
  const label = usePage().texts.modes[mode];
  const width = label.length * BADGE_CHARACTER_WIDTH + BADGE_PADDING;
  return (
    <g class={`badge badge-${mode.toLowerCase()}`}>
      <rect x={-width / 2} y={-8} width={width} height={18} rx={9} />
      <text y={5}>{label}</text>
    </g>
  );
}

interface LungArcProps {
  readonly centre: Point;
  readonly radius: number;
  readonly side: 'left' | 'right';
  /** How much of the arc is filled, from 0 to 1. Values outside that range are clamped. */
  readonly filledShare: number;
  readonly lung: 'p2p' | 'http';
}

/** Draws the arc of one lung. `lung-track` is the whole arc, and `lung-air` is the filled part in its middle. */
function LungArc({ centre, radius, side, filledShare, lung }: LungArcProps) {
  const clampedShare = Math.max(0, Math.min(1, filledShare));
  // The angle 0 points to the right.
  const middleDegrees = side === 'left' ? 180 : 0;
  const createPath = (spanDegrees: number): string =>
    createArcPath(centre, radius, middleDegrees - spanDegrees / 2, middleDegrees + spanDegrees / 2);

  return (
    <g class={`lung lung-${lung}`}>
      <path class="lung-track" d={createPath(LUNG_ARC_DEGREES)} />
      {clampedShare > 0 && <path class="lung-air" d={createPath(LUNG_ARC_DEGREES * clampedShare)} />}
    </g>
  );
}
