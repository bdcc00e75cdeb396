/** The tab of the demo's page that states what the payment ledger does not do. */
import { usePage } from './page-context.ts';

export function LimitsView() {
  const { texts } = usePage();
  return (
    <div class="limits" tabIndex={0} role="group" aria-label={texts.limits}>
      <p class="now">{texts.limitsIntroduction}</p>
      <ul>
        {texts.limitDescriptions.map(({ title, explanation }) => (
          <li key={title}>
            <b>{title}</b> {explanation}
          </li>
        ))}
      </ul>
    </div>
  );
}
