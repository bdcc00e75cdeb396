/** The headline figure: the longest time between two settled payments at each site. */
import { usePage } from './page-context.ts';

export function Pauses() {
  const { view, words, figures } = usePage();
  return (
    <section class="panel pauses" aria-label={words.longestPause}>
      <h2 class="panel-title">{words.longestPause}</h2>
      <ul>
        {view.books?.sites.map(({ name, longestPauseMs, isPaying }) => (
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
