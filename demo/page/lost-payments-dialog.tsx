/** A dialog of the demo's page that lists the settled payments that the takeover of a site has lost. */
import { useEffect, useRef } from 'preact/hooks';
import type { TakeoverResult } from '../room/model.ts';
import { usePage } from './page-context.ts';

interface LostPaymentsDialogProps {
  readonly result: TakeoverResult;
  readonly onClose: () => void;
}

export function LostPaymentsDialog({ result, onClose }: LostPaymentsDialogProps) {
  const { texts, formatter } = usePage();
  const dialogRef = useRef<HTMLDialogElement>(null);
  useEffect(() => dialogRef.current?.showModal(), []);

  const { drillView: drillTexts } = texts;
  const omittedCount = result.lostCount - result.firstLostPayments.length;

  return (
    <dialog ref={dialogRef} class="receipt lost-payments" aria-labelledby="lost-title" onClose={onClose}>
      <h2 id="lost-title">{drillTexts.lostLabel}</h2>
      <p>{drillTexts.lossExplanation}</p>
      {/* The list scrolls, so the keyboard must be able to reach it. */}
      <dl tabIndex={0}>
        {result.firstLostPayments.map(({ id, from, to, amount }) => (
          <div key={id}>
            <dt>
              {from} → {to} <small>{id}</small>
            </dt>
            <dd>{formatter.formatMoney(amount)}</dd>
          </div>
        ))}
      </dl>
      {omittedCount > 0 && <p>{drillTexts.describeOmittedPayments(formatter.formatCount(omittedCount))}</p>}
      <div class="button-row">
        <button type="button" class="button is-quiet" onClick={() => dialogRef.current?.close()}>
          {texts.closeButton}
        </button>
      </div>
    </dialog>
  );
}
