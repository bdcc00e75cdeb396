/** A band behind the nodes of each zone. A zone's nodes are adjacent, so the band follows the ellipse. */
import type { ZoneView } from '../room/zones.ts';
import type { Stage } from './layout.ts';

/** How far a band reaches beyond a disc, px: past the lungs. */
const MARGIN = 14;

export function ZoneBands({ stage, zones }: { readonly stage: Stage; readonly zones: readonly ZoneView[] }) {
  return (
    <svg class="graph-picture" width={stage.width} height={stage.height} aria-hidden="true">
      {zones.map(({ name, nodes }) => {
        const points = nodes.flatMap((node) => stage.places.get(node) ?? []).map(({ x, y }) => `${x} ${y}`);
        // The first point comes twice, so that a zone of one node is a line too, and gets its round ends.
        const path = `M${points[0]}L${points.join('L')}`;
        return <path key={name} class="zone-band" d={path} stroke-width={2 * (stage.radius + MARGIN)} />;
      })}
    </svg>
  );
}
