/** The information of the graph as a table, for screen readers and for many nodes. */
import { isFound } from '../room/search.ts';
import { findableOf, letterOf, looksOf } from './look.ts';
import { usePage } from './page-context.ts';

export function TableView() {
  const { view, words, figures, selected, select, search } = usePage();
  const found = looksOf(view).filter((look) => isFound(findableOf(look, words), search));
  const hasZones = view.cluster.nodes.some(({ zone }) => zone !== null);
  const headings = [
    words.node,
    ...(hasZones ? [words.zone] : []),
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
          {found.map(({ node, group, condition, isOut }) => {
            const said = isOut ? null : node.said;
            const { gossip, push, sync } = node.arrivals;
            return (
              <tr key={node.name} class={isOut ? 'is-out' : ''}>
                <th scope="row">
                  <button
                    type="button"
                    class="chip"
                    aria-pressed={selected === node.name}
                    onClick={() => select(selected === node.name ? null : node.name)}
                  >
                    {node.name}
                  </button>
                </th>
                {hasZones && <td>{node.zone ?? '–'}</td>}
                <td>
                  {said === null ? (
                    '–'
                  ) : (
                    <span class={`mode mode-${said.mode.toLowerCase()}`}>{said.mode}</span>
                  )}
                </td>
                <td>
                  <StateMark group={group} />
                </td>
                <td>
                  <code>{said?.root.slice(0, 12) ?? '–'}</code>
                </td>
                <td>{said === null ? '–' : `${said.aliveP2p} / ${said.aliveHttp}`}</td>
                <td>{said === null ? '–' : figures.count(said.size)}</td>
                <td>
                  {figures.count(node.writes.acknowledged)}
                  {node.writes.failed > 0 && (
                    <span class="is-bad"> ({figures.count(node.writes.failed)} ✗)</span>
                  )}
                </td>
                <td>
                  {figures.count(gossip)} / {figures.count(push)} / {figures.count(sync)}
                </td>
                <td class={condition === null ? '' : 'is-bad'}>
                  {condition === null ? '' : words.conditions[condition]}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}

function StateMark({ group }: { readonly group: number | null }) {
  if (group === null) return null;
  return <span class={`state-mark state-${Math.min(4, group)}`}>{letterOf(group)}</span>;
}
