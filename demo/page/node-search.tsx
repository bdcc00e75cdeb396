/**
 * The search bar that the demo's page shows for a large cluster. It has a text field, and a filter button for each
 * label that a node has, such as its zone or "killed". Each button shows how many nodes have that label.
 */
import { countLabels } from '../room/search.ts';
import { toSearchableNode, computeNodeAppearances } from './node-appearance.ts';
import { usePage } from './page-context.ts';

interface NodeSearchProps {
  readonly setSearchText: (searchText: string) => void;
}

export function NodeSearch({ setSearchText }: NodeSearchProps) {
  const { view, texts, searchText } = usePage();
  const searchableNodes = computeNodeAppearances(view).map((appearance) =>
    toSearchableNode(appearance, texts),
  );
  const nodeCountByLabel = countLabels(searchableNodes);

  const toggleFilter = (label: string): void => setSearchText(searchText === label ? '' : label);

  return (
    <div class="finder" role="search">
      <input
        type="search"
        value={searchText}
        placeholder={texts.searchPlaceholder}
        aria-label={texts.searchPlaceholder}
        onInput={(event) => setSearchText(event.currentTarget.value)}
      />
      {Array.from(nodeCountByLabel, ([label, nodeCount]) => (
        <button
          key={label}
          type="button"
          class="chip"
          aria-pressed={searchText === label}
          onClick={() => toggleFilter(label)}
        >
          {label} <b>{nodeCount}</b>
        </button>
      ))}
    </div>
  );
}
