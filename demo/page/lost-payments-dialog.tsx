/** A dialog of the demo's page that lists the settled payments that the takeover of a site has lost. */
import type { TakeoverResult } from '../room/model.ts';
import { ModalDialog } from './modal-dialog.tsx';
import { usePage } from './page-context.ts';

interface LostPaymentsDialogProps {
  readonly result: TakeoverResult;
  readonly onClose: () => void;
}

export function LostPaymentsDialog({ result, onClose }: LostPaymentsDialogProps) {
  const { texts, formatter } = usePage();
  const { drillView: drillTexts } = texts;
  const omittedCount = result.lostCount - result.firstLostPayments.length;

  return (
    <ModalDialog title={drillTexts.lostLabel} class="receipt lost-payments" onClose={onClose}>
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
    </ModalDialog>
  );
}
