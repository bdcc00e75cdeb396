/**
 * The search bar that the demo's page shows for a large cluster. It has a text field, and a filter button for each
 * label that a node has, such as its zone or "killed". Each button shows how many nodes have that label.
 */
import { countLabels } from '../room/search.ts';
import { findableOf, looksOf } from './look.ts';
import { usePage } from './page-context.ts';

interface NodeSearchProps {
  readonly setSearch: (searchText: string) => void;
}

export function Finder({ setSearch }: NodeSearchProps) {
  const { view, words, search } = usePage();
  const searchableNodes = looksOf(view).map((appearance) => findableOf(appearance, words));
  const nodeCountByLabel = countLabels(searchableNodes);

  const toggleFilter = (label: string): void => setSearch(search === label ? '' : label);

  return (
    <div class="finder" role="search">
      <input
        type="search"
        value={search}
        placeholder={words.search}
        aria-label={words.search}
        onInput={(event) => setSearch(event.currentTarget.value)}
      />
      {Array.from(nodeCountByLabel, ([label, nodeCount]) => (
        <button
          key={label}
          type="button"
          class="chip"
          aria-pressed={search === label}
          onClick={() => toggleFilter(label)}
        >
          {label} <b>{nodeCount}</b>
        </button>
      ))}
    </div>
  );
}
