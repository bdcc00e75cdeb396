/** For a large cluster: a search field, and one button for each zone and state, with its number of nodes. */
import { countLabels } from '../room/search.ts';
import { findableOf, looksOf } from './look.ts';
import { usePage } from './page-context.ts';

export function Finder({ setSearch }: { readonly setSearch: (search: string) => void }) {
  const { view, words, search } = usePage();
  const counts = countLabels(looksOf(view).map((look) => findableOf(look, words)));
  return (
    <div class="finder" role="search">
      <input
        type="search"
        value={search}
        placeholder={words.search}
        aria-label={words.search}
        onInput={(event) => setSearch(event.currentTarget.value)}
      />
      {Array.from(counts, ([label, count]) => (
        <button
          key={label}
          type="button"
          class="chip"
          aria-pressed={search === label}
          onClick={() => setSearch(search === label ? '' : label)}
        >
          {label} <b>{count}</b>
        </button>
      ))}
    </div>
  );
}
