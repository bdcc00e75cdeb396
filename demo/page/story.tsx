/**
 * The payments tab, which the demo's page shows first. It presents the payment ledger that runs on the cluster.
 *
 * The ledger has two sites. Each site has its own nodes and ledger processes, and one further node serves both sites.
 * The tab shows each site with its money and its recent payments, a sentence about the current situation, and the
 * results of the ledger's checkers. Visitors can also make a payer named Zeca attempt payments.
 */
import { sidesIn } from '../room/model.ts';
import type { Attempt, BooksView, SiteView, ZecaView } from '../room/model.ts';
import { faultsInForce } from '../room/reduce.ts';
import { areApart, situationOf } from '../room/situation.ts';
import { looksOf } from './look.ts';
import type { Look } from './look.ts';
import { usePage } from './page-context.ts';

/**
 * The CSS class for each verdict of a checker. A checker can pass only at the final audit. Until then, its verdict is
 * `unknown`, which means that it has found no violation so far.
 */
const VERDICT_CLASSES = { pass: 'is-good', fail: 'is-bad', unknown: 'quiet' } as const;

/** Zeca can pay at the site that does not hold his money (`far`), or at both sites at once (`twice`). */
const SPEND_KINDS = ['far', 'twice'] as const;

export function Story() {
  const { view, words, figures } = usePage();
  const { books: ledger } = view;
  if (ledger === null) return <p class="story quiet">{words.story.now({ type: 'closed' }, figures)}</p>;

  const situation = situationOf(view, ledger);
  // While the guided tour runs, its own caption explains the situation.
  const isTourRunning = view.tour?.running === true;

  return (
    <div class="story" tabIndex={0} role="group" aria-label={words.payments}>
      {!isTourRunning && (
        <p class={`now is-${situation.type}`} role="status">
          {words.story.now(situation, figures)}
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
  const { view, words, figures } = usePage();
  const siteTexts = words.story;
  const { books: ledger } = view;
  const isLedgerOpen = ledger !== null && !ledger.isClosed;
  const isStalled = isLedgerOpen && !site.isPaying;
  // At a stalled site, a warning takes the place of the first payment in the list.
  const visiblePayments = isStalled ? site.recent.slice(1) : site.recent;

  return (
    <section
      class={`site${isStalled ? ' is-down' : ''}`}
      data-site={site.name}
      aria-label={siteTexts.site(site.name)}
    >
      <div class="site-head">
        <h2>{siteTexts.site(site.name)}</h2>
        <span>
          <span class="quiet">{siteTexts.holds}</span>{' '}
          <b>{site.money === null ? '–' : figures.money(site.money)}</b>
        </span>
      </div>
      <ul class="machines" aria-label={siteTexts.machines}>
        {site.nodes.map((name) => (
          <NodeButton key={name} name={name} />
        ))}
        {site.processes.map(({ name, isServing }, index) => (
          <ProcessButton key={name} name={name} processNumber={index + 1} isServing={isServing} />
        ))}
      </ul>
      <ol class="flow" aria-label={words.payments}>
        {isStalled && <li class="is-bad">{siteTexts.waiting(figures.count(site.waiting))}</li>}
        {visiblePayments.map(({ id, from, to, amount }) => (
          <li key={id}>
            <span>
              {from} → {to}
            </span>
            <span>
              {figures.money(amount)} <span class="is-good">✓</span>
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
  const { view, words, sendCommand, isStale } = usePage();
  const killFault = faultsInForce(view).find(
    ({ request }) => request.kind === 'kill-ledger' && request.process === name,
  );
  const isKilled = killFault !== undefined;
  const isOnline = isServing && !isKilled;
  const actionLabel = words.story.toggleProcess(isKilled);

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
        {words.story.process(processNumber)}
        <span class="for-ears">: {actionLabel}</span>
      </button>
    </li>
  );
}

/** Shows a node of the cluster. A click selects the node as the target of the control panel. */
function NodeButton({ name }: { readonly name: string }) {
  const { view, words, selected, select } = usePage();
  const appearance = looksOf(view).find(({ node }) => node.name === name);
  const condition = appearance?.condition ?? null;
  const isSelected = selected === name;

  return (
    <li>
      <button
        type="button"
        class={`machine${getHealthClass(appearance)}`}
        data-machine={name}
        aria-pressed={isSelected}
        title={condition === null ? undefined : words.conditions[condition]}
        onClick={() => select(isSelected ? null : name)}
      >
        {name}
        {condition !== null && <span class="for-ears">: {words.conditions[condition]}</span>}
      </button>
    </li>
  );
}

/** Returns the CSS class that marks a node as unavailable or degraded. A healthy node gets no class. */
function getHealthClass(appearance: Look | undefined): string {
  if (appearance === undefined) return '';

  const isIsolated = appearance.condition === 'cutBoth';
  if (appearance.isOut || isIsolated) return ' is-out';
  return appearance.condition === null ? '' : ' is-hurt';
}

/** Shows the node that serves both sites, together with its link to each site. */
function SharedNode({ ledger }: { readonly ledger: BooksView }) {
  const { view, words } = usePage();
  const { sites, shared: sharedNodeName } = ledger;

  const [firstSiteLink, secondSiteLink] = sites.map((site) => {
    const isCut = site.nodes.every((nodeName) => areApart(view, nodeName, sharedNodeName));
    return (
      <span key={site.name} class={`link${isCut ? ' is-cut' : ''}`}>
        {isCut && <b>{words.story.cut}</b>}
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
        <span class="quiet">{words.story.shared}</span>
      </div>
      {secondSiteLink}
    </div>
  );
}

/** Shows the buttons that cut the network between the sites and make Zeca pay, and the results of his payments. */
function PayerControls() {
  const { view, words, sendCommand, isStale } = usePage();
  const { zeca: spending } = view;
  const isSpendingInProgress = spending !== null && !spending.isOver;
  const partition = faultsInForce(view).find(({ request }) => request.kind === 'partition');
  const isPartitioned = partition !== undefined;

  const togglePartition = (): void => {
    // `lung: 'both'` cuts both transports, P2P and HTTP.
    if (isPartitioned) sendCommand({ do: 'heal', fault: partition.id });
    else sendCommand({ do: 'partition', groups: sidesIn(view), lung: 'both' });
  };

  return (
    <div class="zeca">
      <fieldset class="button-row" disabled={isStale}>
        <button type="button" class={isPartitioned ? 'button is-heal' : 'button'} onClick={togglePartition}>
          {isPartitioned ? words.story.join : words.story.split}
        </button>
        {SPEND_KINDS.map((kind) => (
          <button
            key={kind}
            type="button"
            class="button"
            disabled={isSpendingInProgress}
            onClick={() => sendCommand({ do: 'spend', kind })}
          >
            {words.story.spend[kind]}
          </button>
        ))}
      </fieldset>
      <div role="status">
        {spending === null ? (
          <p class="quiet">{words.story.invitation}</p>
        ) : (
          <AttemptList spending={spending} />
        )}
      </div>
    </div>
  );
}

function AttemptList({ spending }: { readonly spending: ZecaView }) {
  const { words, figures } = usePage();
  const formattedAmount = figures.money(spending.amount);
  return (
    <>
      <p>{words.story.tries[spending.kind](formattedAmount)}</p>
      <ul>
        {spending.attempts.map((attempt) => (
          <AttemptListItem key={attempt.site} attempt={attempt} />
        ))}
      </ul>
    </>
  );
}

/** Shows the outcome of a payment at one site, with a link that downloads the receipt. */
function AttemptListItem({ attempt }: { readonly attempt: Attempt }) {
  const { words } = usePage();
  const { site, outcome, receipt } = attempt;
  return (
    <li class="attempt" data-outcome={outcome}>
      {words.story.site(site)}:{' '}
      <b class={outcome === 'settled' ? 'is-good' : 'is-warn'}>{words.story.outcome[outcome]}</b>{' '}
      {receipt !== null && (
        <a
          href={`data:application/json,${encodeURIComponent(receipt.json)}`}
          download={`${receipt.id}.json`}
          title={receipt.output}
        >
          {receipt.isValid ? words.story.receipt : words.story.invalid}
        </a>
      )}
    </li>
  );
}

function CheckerResults({ ledger }: { readonly ledger: BooksView }) {
  const { words } = usePage();
  const hasFailedCheck = ledger.checks.some((check) => check.verdict === 'fail');
  return (
    <div class="checks">
      <h2 class={`panel-title${hasFailedCheck ? ' is-bad' : ''}`}>{words.story.checked}</h2>
      <ul>
        {ledger.checks.map(({ name, verdict }) => (
          <li key={name} data-verdict={verdict} title={name}>
            <span class={VERDICT_CLASSES[verdict]}>{verdict === 'fail' ? '✗' : '✓'}</span>{' '}
            {words.story.checks[name] ?? name}
          </li>
        ))}
      </ul>
    </div>
  );
}
