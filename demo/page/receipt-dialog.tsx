/** A dialog of the demo's page that shows what a payment's receipt proves, and offers the signed JSON as a download. */
import type { PaymentAttempt, ReceiptView } from '../room/model.ts';
import { ModalDialog } from './modal-dialog.tsx';
import { usePage } from './page-context.ts';

interface ReceiptDialogProps {
  readonly attempt: PaymentAttempt;
  readonly receipt: ReceiptView;
  readonly onClose: () => void;
}

export function ReceiptDialog({ attempt, receipt, onClose }: ReceiptDialogProps) {
  const { texts, formatter } = usePage();
  const { receiptDialog: labels, paymentsView } = texts;
  const rows = [
    [labels.outcome, paymentsView.outcomes[attempt.outcome]],
    [labels.amount, formatter.formatMoney(receipt.amount)],
    [labels.payer, receipt.from],
    [labels.payee, attempt.to],
    [labels.acceptedAt, formatter.formatDateTime(receipt.acceptedAt)],
    [labels.site, paymentsView.getSiteName(attempt.site)],
    [labels.copies, receipt.isSiteOnly ? labels.siteOnly : labels.offsite],
    [labels.entry, formatter.formatCount(receipt.entry)],
    [labels.id, receipt.id],
  ];
  const downloadLink = (
    <a
      class="button"
      href={`data:application/json,${encodeURIComponent(receipt.json)}`}
      download={`${receipt.id}.json`}
    >
      {labels.downloadButton}
    </a>
  );

  return (
    <ModalDialog title={paymentsView.receipt} class="receipt" actions={downloadLink} onClose={onClose}>
      <dl>
        {rows.map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <p class={receipt.isValid ? 'is-good' : 'is-bad'}>
        {receipt.isValid ? `✓ ${labels.validNote}` : paymentsView.invalidReceipt}
      </p>
    </ModalDialog>
  );
}
