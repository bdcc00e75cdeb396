/**
 * The table tab of the demo's page. It lists the cluster's nodes with the same information as the graph, in a form that
 * suits screen readers and large clusters.
 */
import { isFound } from '../room/search.ts';
import { COLOURS, findableOf, getCurrentStatus, letterOf, looksOf } from './look.ts';
import type { Look } from './look.ts';
import { usePage } from './page-context.ts';

/** The content of a cell whose value is unknown. */
const NO_VALUE = '–';
/** The number of characters of a node's Merkle root that are shown. */
const ROOT_PREFIX_LENGTH = 12;

export function TableView() {
  const { view, words, search } = usePage();
  const matchingNodes = looksOf(view).filter((appearance) => isFound(findableOf(appearance, words), search));
  const hasZones = view.cluster.nodes.some((node) => node.zone !== null);

  const zoneHeadings = hasZones ? [words.zone] : [];
  const headings = [
    words.node,
    ...zoneHeadings,
    words.mode,
    words.state,
    words.root,
    words.peers,
    words.keys,
    words.writes,
    words.arrivals,
    words.condition,
  ];

  return (
    <div class="table-view" tabIndex={0} role="group" aria-label={words.table}>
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
  readonly appearance: Look;
  readonly hasZoneColumn: boolean;
}

function NodeRow({ appearance, hasZoneColumn }: NodeRowProps) {
  const { words, figures, selected, select } = usePage();
  const { node, group, condition, isOut } = appearance;
  const status = getCurrentStatus(appearance);
  const isSelected = selected === node.name;
  // These numbers count how often the node has received records by each of the three replication mechanisms.
  const { gossip, push, sync } = node.arrivals;

  return (
    <tr class={isOut ? 'is-out' : ''}>
      <th scope="row">
        <button
          type="button"
          class="chip"
          aria-pressed={isSelected}
          onClick={() => select(isSelected ? null : node.name)}
        >
          {node.name}
        </button>
      </th>
      {hasZoneColumn && <td>{node.zone ?? NO_VALUE}</td>}
      <td>
        {status === null ? (
          NO_VALUE
        ) : (
          <span class={`mode mode-${status.mode.toLowerCase()}`}>{status.mode}</span>
        )}
      </td>
      <td>
        <GroupBadge groupIndex={group} />
      </td>
      <td>
        <code>{status?.root.slice(0, ROOT_PREFIX_LENGTH) ?? NO_VALUE}</code>
      </td>
      <td>{status === null ? NO_VALUE : `${status.aliveP2p} / ${status.aliveHttp}`}</td>
      <td>{status === null ? NO_VALUE : figures.count(status.size)}</td>
      <td>
        {figures.count(node.writes.acknowledged)}
        {node.writes.failed > 0 && <span class="is-bad"> ({figures.count(node.writes.failed)} ✗)</span>}
      </td>
      <td>
        {figures.count(gossip)} / {figures.count(push)} / {figures.count(sync)}
      </td>
      <td class={condition === null ? '' : 'is-bad'}>
        {condition === null ? '' : words.conditions[condition]}
      </td>
    </tr>
  );
}

/** Shows the colour and letter that all nodes with the same records share. A node with an unknown state gets none. */
function GroupBadge({ groupIndex }: { readonly groupIndex: number | null }) {
  if (groupIndex === null) return null;

  const colourIndex = Math.min(groupIndex, COLOURS - 1);
  return <span class={`state-mark state-${colourIndex}`}>{letterOf(groupIndex)}</span>;
}
