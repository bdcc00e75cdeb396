/**
 * The table tab of the demo's page. It lists the cluster's nodes with the same information as the graph, in a form that
 * suits screen readers and large clusters.
 */
import { matchesSearch } from '../room/search.ts';
import {
  GROUP_COLOUR_COUNT,
  toSearchableNode,
  getCurrentStatus,
  getGroupLetter,
  computeNodeAppearances,
} from './node-appearance.ts';
import type { NodeAppearance } from './node-appearance.ts';
import { usePage } from './page-context.ts';

/** The content of a cell whose value is unknown. */
const NO_VALUE = '–';
/** The number of characters of a node's Merkle root that are shown. */
const ROOT_PREFIX_LENGTH = 12;

export function TableView() {
  const { view, texts, searchText } = usePage();
  const matchingNodes = computeNodeAppearances(view).filter((appearance) =>
    matchesSearch(toSearchableNode(appearance, texts), searchText),
  );
  const hasZones = view.cluster.nodes.some((node) => node.zone !== null);

  const zoneHeadings = hasZones ? [texts.zone] : [];
  const headings = [
    texts.node,
    ...zoneHeadings,
    texts.mode,
    texts.state,
    texts.root,
    texts.peers,
    texts.keys,
    texts.arrivals,
    texts.condition,
  ];

  return (
    <div class="table-view" tabIndex={0} role="group" aria-label={texts.table}>
      <table class="grid">
        <thead>
          <tr>
            {headings.map((heading) => (
              <th key={heading} scope="col">
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {matchingNodes.map((appearance) => (
            <NodeRow key={appearance.node.name} appearance={appearance} hasZoneColumn={hasZones} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface NodeRowProps {
  readonly appearance: NodeAppearance;
  readonly hasZoneColumn: boolean;
}

function NodeRow({ appearance, hasZoneColumn }: NodeRowProps) {
  const { texts, formatter, selectedNode, selectNode } = usePage();
  const { node, groupIndex, condition, isOffline } = appearance;
  const status = getCurrentStatus(appearance);
  const isSelected = selectedNode === node.name;
  // These numbers count how often the node has received records in each of three ways: by a broadcast (`gossip`),
  // directly from a peer (`push`), or by comparing its state with a peer's (`sync`).
  const { gossip, push, sync } = node.arrivals;

  return (
    <tr class={isOffline ? 'is-out' : ''}>
      <th scope="row">
        <button
          type="button"
          class="chip"
          aria-pressed={isSelected}
          onClick={() => selectNode(isSelected ? null : node.name)}
        >
          {node.name}
        </button>
      </th>
      {hasZoneColumn && <td>{node.zone ?? NO_VALUE}</td>}
      <td>
        {status === null ? (
          NO_VALUE
        ) : (
          <span class={`mode mode-${status.mode.toLowerCase()}`}>{texts.modes[status.mode]}</span>
        )}
      </td>
      <td>
        <GroupBadge groupIndex={groupIndex} />
      </td>
      <td>
        <code>{status?.root.slice(0, ROOT_PREFIX_LENGTH) ?? NO_VALUE}</code>
      </td>
      <td>{status === null ? NO_VALUE : `${status.aliveP2p} / ${status.aliveHttp}`}</td>
      <td>{status === null ? NO_VALUE : formatter.formatCount(status.size)}</td>
      <td>
        {formatter.formatCount(gossip)} / {formatter.formatCount(push)} / {formatter.formatCount(sync)}
      </td>
      <td class={condition === null ? '' : 'is-bad'}>
        {condition === null ? '' : texts.conditions[condition]}
      </td>
    </tr>
  );
}

/**
 * Shows the colour and letter of a node's group. Nodes with the same records form a group. `groupIndex` is null if the
 * node's state is unknown.
 */
function GroupBadge({ groupIndex }: { readonly groupIndex: number | null }) {
  if (groupIndex === null) return null;

  // All groups beyond the available colours share the last colour.
  const colourIndex = Math.min(groupIndex, GROUP_COLOUR_COUNT - 1);
  return <span class={`state-mark state-${colourIndex}`}>{getGroupLetter(groupIndex)}</span>;
}
