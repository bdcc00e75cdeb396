/** The legend that explains the lines and colours of the cluster graph on the demo's page. */
import { usePage } from './page-context.ts';

/** The kinds of edge that the legend explains. A `warm` edge is a working HTTP link that is on standby. */
const EDGE_KINDS = ['p2p', 'http', 'warm'] as const;

export function Legend() {
  const { texts } = usePage();
  return (
    <ul class="legend">
      {EDGE_KINDS.map((kind) => {
        // The text for P2P edges has the key `gossip`, which is the name of the protocol that carries data over P2P.
        const textKey = kind === 'p2p' ? 'gossip' : kind;
        return (
          <li key={kind}>
            <svg width="26" height="8" aria-hidden="true">
              <path class={`edge edge-${kind}`} d="M1 4H25" />
            </svg>
            {texts.legend[textKey]}
          </li>
        );
      })}
      <li>
        <span class="legend-state" aria-hidden="true" />
        {texts.legend.colour}
      </li>
    </ul>
  );
}
