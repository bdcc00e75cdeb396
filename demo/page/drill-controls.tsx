/**
 * The buttons and the results of the drill "lose a data centre" on the demo's page. The ledger loses its north site,
 * and the visitor, as the operator, takes that site over on the remaining nodes.
 */
import { useState } from 'preact/hooks';
import type { TakeoverResult } from '../room/model.ts';
import { getShownFigures } from '../room/reducer.ts';
import { CommandButton } from './command-button.tsx';
import { LostPaymentsDialog } from './lost-payments-dialog.tsx';
import { usePage } from './page-context.ts';

export function DrillControls() {
  const { view, texts } = usePage();
  const { drillView: drillTexts } = texts;
  const result = getShownFigures(view).drill?.result ?? null;

  return (
    <div class="story-controls">
      <div class="button-row">
        <CommandButton command={{ do: 'lose-site', how: 'destroyed' }}>
          {drillTexts.destroyButton}
        </CommandButton>
        <CommandButton command={{ do: 'lose-site', how: 'connected' }}>
          {drillTexts.destroyConnectedButton}
        </CommandButton>
        <CommandButton command={{ do: 'lose-site', how: 'isolated' }}>
          {drillTexts.isolateButton}
        </CommandButton>
        <CommandButton command={{ do: 'take-over' }} class="button is-primary">
          {drillTexts.takeOverButton}
        </CommandButton>
        <CommandButton command={{ do: 'return-site' }}>{drillTexts.returnButton}</CommandButton>
      </div>
      <div role="status">
        {result === null ? <p class="quiet">{drillTexts.explanation}</p> : <DrillFigures result={result} />}
      </div>
    </div>
  );
}

function DrillFigures({ result }: { readonly result: TakeoverResult }) {
  const { texts, formatter } = usePage();
  const { drillView: drillTexts } = texts;
  const [isListOpen, setIsListOpen] = useState(false);

  return (
    <dl class="drill-figures">
      <div data-measure="recovery">
        <dt>{drillTexts.recoveryLabel}</dt>
        <dd>
          <b>{formatter.formatDuration(result.recoveryMs)}</b>
          <small>{drillTexts.describeOutage(formatter.formatDuration(result.outageMs))}</small>
        </dd>
      </div>
      <div data-measure="lost">
        <dt>{drillTexts.lostLabel}</dt>
        <dd>
          <b class={result.lostCount > 0 ? 'is-bad' : ''}>{formatter.formatCount(result.lostCount)}</b>
          <small>
            {drillTexts.describeLostAmount(formatter.formatMoney(result.lostAmount))}{' '}
            {result.lostCount > 0 && (
              <button type="button" class="text-button" onClick={() => setIsListOpen(true)}>
                {drillTexts.listButton}
              </button>
            )}
          </small>
          {isListOpen && <LostPaymentsDialog result={result} onClose={() => setIsListOpen(false)} />}
        </dd>
      </div>
    </dl>
  );
}
