/**
 * The payments tab of the demo's page, which the tab of the drill reuses with other controls. It presents the
 * payment ledger that runs on the cluster.
 *
 * The ledger has two sites. Each site has its own nodes and ledger processes, and one further node serves both sites.
 * The tab shows each site's money and recent payments, and the results of the ledger's correctness checks. A visitor
 * can also make payments as Zeca, a fictional customer.
 */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Command } from '../room/commands.ts';
import { splitNodesBySite } from '../room/model.ts';
import type { PaymentAttempt, LedgerView, SpendingView } from '../room/model.ts';
import { listActiveFaults } from '../room/reducer.ts';
import { determineSituation } from '../room/situation.ts';
import { CommandButton } from './command-button.tsx';
import { usePage } from './page-context.ts';
import { ReceiptDialog } from './receipt-dialog.tsx';
import { SiteMap } from './site-map.tsx';
import { findCaptionedTour } from './tour-caption.tsx';

/**
 * The CSS class for each verdict of a checker. A checker can pass only at the final audit. Until then, its verdict is
 * `unknown`, which means that it has found no violation so far.
 */
const VERDICT_CLASSES = { pass: 'is-good', fail: 'is-bad', unknown: 'quiet' } as const;

/** Zeca can pay at the site that does not hold his money (`far`), or at both sites at once (`twice`). */
const SPEND_KINDS = ['far', 'twice'] as const;

/** @param children The controls below the picture of the ledger. */
export function PaymentsView({ children }: { readonly children: ComponentChildren }) {
  const { view, texts, formatter } = usePage();
  // `books` is the state of the ledger. It is null until the ledger has opened.
  const { books: ledger } = view;
  if (ledger === null)
    return <p class="story quiet">{texts.paymentsView.describeSituation({ type: 'closed' }, formatter)}</p>;

  const situation = determineSituation(view, ledger);
  // The caption of the guided tour takes the place of the sentence, unless something is wrong after the tour.
  const tour = findCaptionedTour(view);
  const hasCaptionInstead = tour !== null && (tour.running || ['well', 'closed'].includes(situation.type));

  return (
    <div class="story" tabIndex={0} role="group" aria-label={texts.payments}>
      {!hasCaptionInstead && (
        <p class={`now is-${situation.type}`} role="status">
          {texts.paymentsView.describeSituation(situation, formatter)}
        </p>
      )}
      <SiteMap ledger={ledger} />
      <div class="story-foot">
        {children}
        <CheckerResults ledger={ledger} />
      </div>
    </div>
  );
}

/** Shows the buttons that cut the network between the sites and make Zeca pay, and the results of his payments. */
export function PayerControls() {
  const { view, texts } = usePage();
  // The state of Zeca's latest spending. It is null until a visitor has made him pay.
  const { zeca: spending } = view;
  const partition = listActiveFaults(view).find(({ request }) => request.kind === 'partition');
  const isPartitioned = partition !== undefined;

  // `lung: 'both'` cuts both transports, P2P and HTTP.
  const partitionCommand: Command = isPartitioned
    ? { do: 'heal', fault: partition.id }
    : { do: 'partition', groups: splitNodesBySite(view), lung: 'both' };

  return (
    <div class="story-controls">
      <div class="button-row">
        <CommandButton command={partitionCommand} class={isPartitioned ? 'button is-heal' : 'button'}>
          {isPartitioned ? texts.paymentsView.healCutButton : texts.paymentsView.cutSitesButton}
        </CommandButton>
        {SPEND_KINDS.map((kind) => (
          <CommandButton key={kind} command={{ do: 'spend', kind }}>
            {texts.paymentsView.spendButtons[kind]}
          </CommandButton>
        ))}
      </div>
      <div role="status">
        {spending === null ? (
          <p class="quiet">{texts.paymentsView.invitation}</p>
        ) : (
          <AttemptList spending={spending} />
        )}
      </div>
    </div>
  );
}

function AttemptList({ spending }: { readonly spending: SpendingView }) {
  const { texts, formatter } = usePage();
  const formattedAmount = formatter.formatMoney(spending.amount);
  return (
    <>
      <p>{texts.paymentsView.describeAttempt[spending.kind](formattedAmount)}</p>
      <ul>
        {spending.attempts.map((attempt) => (
          <AttemptListItem key={attempt.site} attempt={attempt} />
        ))}
      </ul>
    </>
  );
}

/** Shows the outcome of a payment at one site, with a button that opens the receipt. */
function AttemptListItem({ attempt }: { readonly attempt: PaymentAttempt }) {
  const { texts } = usePage();
  const { site, outcome, receipt } = attempt;
  // The id ties the dialog to one payment, so that the receipt of a later payment does not open by itself.
  const [openReceiptId, setOpenReceiptId] = useState<string | null>(null);

  return (
    <li class="attempt" data-outcome={outcome} data-receipt={receipt?.id}>
      {texts.paymentsView.getSiteName(site)}:{' '}
      <b class={outcome === 'settled' ? 'is-good' : 'is-warn'}>{texts.paymentsView.outcomes[outcome]}</b>{' '}
      {receipt !== null && (
        <button type="button" class="text-button" onClick={() => setOpenReceiptId(receipt.id)}>
          {receipt.isValid ? texts.paymentsView.receipt : texts.paymentsView.invalidReceipt}
        </button>
      )}
      {receipt?.id === openReceiptId && (
        <ReceiptDialog attempt={attempt} receipt={receipt} onClose={() => setOpenReceiptId(null)} />
      )}
    </li>
  );
}

function CheckerResults({ ledger }: { readonly ledger: LedgerView }) {
  const { texts } = usePage();
  const hasFailedCheck = ledger.checks.some((check) => check.verdict === 'fail');
  return (
    <div class="checks">
      <h2 class={`panel-title${hasFailedCheck ? ' is-bad' : ''}`}>{texts.paymentsView.checksHeading}</h2>
      <ul>
        {ledger.checks.map(({ name, verdict, violation }) => (
          <li key={name} data-verdict={verdict} title={violation}>
            <span class={VERDICT_CLASSES[verdict]}>{verdict === 'fail' ? '✗' : '✓'}</span>{' '}
            {texts.paymentsView.checks[name] ?? name}
          </li>
        ))}
      </ul>
    </div>
  );
}
