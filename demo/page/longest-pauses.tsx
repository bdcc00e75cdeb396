/**
 * A panel on the demo's page that shows, for each site of the payment ledger, the longest time between two settled
 * payments. This is the demo's most important number, because it shows how much the faults have affected payers.
 */
import { usePage } from './page-context.ts';

export function LongestPauses() {
  const { view, texts, formatter } = usePage();
  // The view's field `books` holds the state of the ledger.
  const { books: ledger } = view;

  return (
    <section class="panel pauses" aria-label={texts.longestPause}>
      <h2 class="panel-title">{texts.longestPause}</h2>
      <ul>
        {ledger?.sites.map(({ name, longestPauseMs, isPaying }) => (
          <li key={name} data-pause={name} class={isPaying ? '' : 'is-bad'}>
            <span>{texts.paymentsView.getSiteName(name)}</span>
            <b>{formatter.formatDuration(longestPauseMs)}</b>
          </li>
        ))}
      </ul>
      <p class="quiet">{texts.longestPauseExplanation}</p>
    </section>
  );
}
