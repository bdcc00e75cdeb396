/**
 * A panel on the demo's page that shows, for each site of the payment ledger, the longest time between two settled
 * payments. This is the demo's most important number, because it shows how much the faults have affected payers.
 */
import { usePage } from './page-context.ts';

export function Pauses() {
  const { view, words, figures } = usePage();
  const { books: ledger } = view;

  return (
    <section class="panel pauses" aria-label={words.longestPause}>
      <h2 class="panel-title">{words.longestPause}</h2>
      <ul>
        {ledger?.sites.map(({ name, longestPauseMs, isPaying }) => (
          <li key={name} data-pause={name} class={isPaying ? '' : 'is-bad'}>
            <span>{words.story.site(name)}</span>
            <b>{figures.duration(longestPauseMs)}</b>
          </li>
        ))}
      </ul>
      <p class="quiet">{words.pauseMeans}</p>
    </section>
  );
}
