/**
 * The payments tab of the demo's page. It presents the payment ledger that runs on the cluster.
 *
 * The ledger has two sites. Each site has its own nodes and ledger processes, and one further node serves both sites.
 * The tab shows each site's money and recent payments, and the results of the ledger's correctness checks. A visitor
 * can also make payments as Zeca, a fictional customer.
 *
 * The CSS class `for-ears` marks text that is only for screen readers.
 */
import { splitNodesBySite } from '../room/model.ts';
import type { PaymentAttempt, LedgerView, SiteView, SpendingView } from '../room/model.ts';
import { listActiveFaults } from '../room/reducer.ts';
import { areNodesDisconnected, determineSituation } from '../room/situation.ts';
import { computeNodeAppearances } from './node-appearance.ts';
import type { NodeAppearance } from './node-appearance.ts';
import { usePage } from './page-context.ts';

/**
 * The CSS class for each verdict of a checker. A checker can pass only at the final audit. Until then, its verdict is
 * `unknown`, which means that it has found no violation so far.
 */
const VERDICT_CLASSES = { pass: 'is-good', fail: 'is-bad', unknown: 'quiet' } as const;

/** Zeca can pay at the site that does not hold his money (`far`), or at both sites at once (`twice`). */
const SPEND_KINDS = ['far', 'twice'] as const;

export function PaymentsView() {
  const { view, texts, formatter } = usePage();
  // `books` is the state of the ledger. It is null until the ledger has opened.
  const { books: ledger } = view;
  if (ledger === null)
    return <p class="story quiet">{texts.paymentsView.describeSituation({ type: 'closed' }, formatter)}</p>;

  const situation = determineSituation(view, ledger);
  // While the guided tour runs, its own caption explains the situation.
  const isTourRunning = view.tour?.running === true;

  return (
    <div class="story" tabIndex={0} role="group" aria-label={texts.payments}>
      {!isTourRunning && (
        <p class={`now is-${situation.type}`} role="status">
          {texts.paymentsView.describeSituation(situation, formatter)}
        </p>
      )}
      <div class="map">
        {ledger.sites.map((site, index) => (
          <>
            {index > 0 && <SharedNode ledger={ledger} />}
            <SiteCard key={site.name} site={site} />
          </>
        ))}
      </div>
      <div class="story-foot">
        <PayerControls />
        <CheckerResults ledger={ledger} />
      </div>
    </div>
  );
}

function SiteCard({ site }: { readonly site: SiteView }) {
  const { view, texts, formatter } = usePage();
  const siteTexts = texts.paymentsView;
  const { books: ledger } = view;
  // `books` is the state of the ledger. No site pays while the ledger is closed for an audit, so that is not a stall.
  const isLedgerOpen = ledger !== null && !ledger.isClosed;
  const isStalled = isLedgerOpen && !site.isPaying;
  // A stalled site shows a warning in the first row of its list, so it has room for one payment less.
  const visiblePayments = isStalled ? site.recent.slice(1) : site.recent;

  return (
    <section
      class={`site${isStalled ? ' is-down' : ''}`}
      data-site={site.name}
      aria-label={siteTexts.getSiteName(site.name)}
    >
      <div class="site-head">
        <h2>{siteTexts.getSiteName(site.name)}</h2>
        <span>
          <span class="quiet">{siteTexts.moneyLabel}</span>{' '}
          <b>{site.money === null ? '–' : formatter.formatMoney(site.money)}</b>
        </span>
      </div>
      <ul class="machines" aria-label={siteTexts.machinesLabel}>
        {site.nodes.map((name) => (
          <NodeButton key={name} name={name} />
        ))}
        {site.processes.map(({ name, isServing }, index) => (
          <ProcessButton key={name} name={name} processNumber={index + 1} isServing={isServing} />
        ))}
      </ul>
      <ol class="flow" aria-label={texts.payments}>
        {isStalled && (
          <li class="is-bad">{siteTexts.describeWaitingPayments(formatter.formatCount(site.waiting))}</li>
        )}
        {visiblePayments.map(({ id, from, to, amount }) => (
          <li key={id}>
            <span>
              {from} → {to}
            </span>
            <span>
              {formatter.formatMoney(amount)} <span class="is-good">✓</span>
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}

interface ProcessButtonProps {
  readonly name: string;
  /** The position of the process within its site, starting at 1. */
  readonly processNumber: number;
  readonly isServing: boolean;
}

/** Shows a ledger process. A click kills the process, or starts it again if it has been killed. */
function ProcessButton({ name, processNumber, isServing }: ProcessButtonProps) {
  // `isStale` means that the server has been silent for too long. Controls are then disabled.
  const { view, texts, sendCommand, isStale } = usePage();
  const killFault = listActiveFaults(view).find(
    ({ request }) => request.kind === 'kill-ledger' && request.process === name,
  );
  const isKilled = killFault !== undefined;
  const isOnline = isServing && !isKilled;
  const actionLabel = texts.paymentsView.describeProcessAction(isKilled);

  const toggleProcess = (): void => {
    if (isKilled) sendCommand({ do: 'heal', fault: killFault.id });
    else sendCommand({ do: 'kill-ledger', process: name });
  };

  return (
    <li>
      <button
        type="button"
        class={`machine is-process${isOnline ? '' : ' is-out'}`}
        data-process={name}
        disabled={isStale}
        title={actionLabel}
        onClick={toggleProcess}
      >
        {texts.paymentsView.formatProcessName(processNumber)}
        <span class="for-ears">: {actionLabel}</span>
      </button>
    </li>
  );
}

/** Shows a node of the cluster. A click selects the node as the target of the control panel. */
function NodeButton({ name }: { readonly name: string }) {
  const { view, texts, selectedNode, selectNode } = usePage();
  const appearance = computeNodeAppearances(view).find(({ node }) => node.name === name);
  const condition = appearance?.condition ?? null;
  const isSelected = selectedNode === name;

  return (
    <li>
      <button
        type="button"
        class={`machine${getHealthClass(appearance)}`}
        data-machine={name}
        aria-pressed={isSelected}
        title={condition === null ? undefined : texts.conditions[condition]}
        onClick={() => selectNode(isSelected ? null : name)}
      >
        {name}
        {condition !== null && <span class="for-ears">: {texts.conditions[condition]}</span>}
      </button>
    </li>
  );
}

/** Returns the CSS class that marks a node as unavailable or degraded. A healthy node gets no class. */
function getHealthClass(appearance: NodeAppearance | undefined): string {
  if (appearance === undefined) return '';

  // `cutBoth` means that both of the node's transports, P2P and HTTP, are cut.
  const isIsolated = appearance.condition === 'cutBoth';
  if (appearance.isOffline || isIsolated) return ' is-out';
  return appearance.condition === null ? '' : ' is-hurt';
}

/** Shows the node that serves both sites, together with its link to each site. */
function SharedNode({ ledger }: { readonly ledger: LedgerView }) {
  const { view, texts } = usePage();
  const { sites, shared: sharedNodeName } = ledger;

  const [firstSiteLink, secondSiteLink] = sites.map((site) => {
    const isCut = site.nodes.every((nodeName) => areNodesDisconnected(view, nodeName, sharedNodeName));
    return (
      <span key={site.name} class={`link${isCut ? ' is-cut' : ''}`}>
        {isCut && <b>{texts.paymentsView.cutLinkNote}</b>}
      </span>
    );
  });

  return (
    <div class="between">
      {firstSiteLink}
      <div class="shared">
        <ul class="machines">
          <NodeButton name={sharedNodeName} />
        </ul>
        <span class="quiet">{texts.paymentsView.sharedNodeNote}</span>
      </div>
      {secondSiteLink}
    </div>
  );
}

/** Shows the buttons that cut the network between the sites and make Zeca pay, and the results of his payments. */
function PayerControls() {
  const { view, texts, sendCommand, isStale } = usePage();
  // The state of Zeca's latest spending. It is null until a visitor has made him pay.
  const { zeca: spending } = view;
  const isSpendingInProgress = spending !== null && !spending.isOver;
  const partition = listActiveFaults(view).find(({ request }) => request.kind === 'partition');
  const isPartitioned = partition !== undefined;

  const togglePartition = (): void => {
    if (isPartitioned) {
      sendCommand({ do: 'heal', fault: partition.id });
    } else {
      // `lung: 'both'` cuts both transports, P2P and HTTP.
      sendCommand({ do: 'partition', groups: splitNodesBySite(view), lung: 'both' });
    }
  };

  return (
    <div class="zeca">
      <fieldset class="button-row" disabled={isStale}>
        <button type="button" class={isPartitioned ? 'button is-heal' : 'button'} onClick={togglePartition}>
          {isPartitioned ? texts.paymentsView.healCutButton : texts.paymentsView.cutSitesButton}
        </button>
        {SPEND_KINDS.map((kind) => (
          <button
            key={kind}
            type="button"
            class="button"
            disabled={isSpendingInProgress}
            onClick={() => sendCommand({ do: 'spend', kind })}
          >
            {texts.paymentsView.spendButtons[kind]}
          </button>
        ))}
      </fieldset>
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

/** Shows the outcome of a payment at one site, with a link that downloads the receipt. */
function AttemptListItem({ attempt }: { readonly attempt: PaymentAttempt }) {
  const { texts } = usePage();
  const { site, outcome, receipt } = attempt;
  return (
    <li class="attempt" data-outcome={outcome}>
      {texts.paymentsView.getSiteName(site)}:{' '}
      <b class={outcome === 'settled' ? 'is-good' : 'is-warn'}>{texts.paymentsView.outcomes[outcome]}</b>{' '}
      {receipt !== null && (
        <a
          href={`data:application/json,${encodeURIComponent(receipt.json)}`}
          download={`${receipt.id}.json`}
          title={receipt.output}
        >
          {receipt.isValid ? texts.paymentsView.receipt : texts.paymentsView.invalidReceipt}
        </a>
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
        {ledger.checks.map(({ name, verdict }) => (
          <li key={name} data-verdict={verdict} title={name}>
            <span class={VERDICT_CLASSES[verdict]}>{verdict === 'fail' ? '✗' : '✓'}</span>{' '}
            {texts.paymentsView.checks[name] ?? name}
          </li>
        ))}
      </ul>
    </div>
  );
}
