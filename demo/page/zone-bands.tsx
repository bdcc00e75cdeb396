/**
 * Marks each zone (a site or rack) in the cluster graph of the demo's page. The mark is a thick line behind the zone's
 * nodes. The graph places the nodes of a zone next to each other on an ellipse, so the band follows that ellipse.
 */
import type { ZoneView } from '../room/zones.ts';
import type { GraphLayout } from './layout.ts';

/** How far a band extends beyond a node's disc. The margin also covers the arcs that are drawn around the disc. */
const BAND_MARGIN_PX = 14;

interface ZoneBandsProps {
  readonly layout: GraphLayout;
  readonly zones: readonly ZoneView[];
}

export function ZoneBands({ layout, zones }: ZoneBandsProps) {
  const bandWidth = 2 * (layout.discRadius + BAND_MARGIN_PX);
  return (
    <svg class="graph-picture" width={layout.width} height={layout.height} aria-hidden="true">
      {zones.map((zone) => (
        <path key={zone.name} class="zone-band" d={createBandPath(zone, layout)} stroke-width={bandWidth} />
      ))}
    </svg>
  );
}

/** Creates an SVG path through the centres of the zone's nodes. */
function createBandPath(zone: ZoneView, layout: GraphLayout): string {
  const centres = zone.nodes
    .map((name) => layout.positions.get(name))
    .filter((centre) => centre !== undefined);
  const points = centres.map(({ x, y }) => `${x} ${y}`);

  // The first point appears twice. A zone with a single node thus still has a line, whose round ends form a circle.
  return `M${points[0]}L${points.join('L')}`;
}
