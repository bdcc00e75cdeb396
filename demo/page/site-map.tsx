/**
 * The picture of the payment ledger on the demo's page. It shows the ledger's two sites with their machines, money and
 * recent payments, and the links between the sites. One further node serves both sites.
 *
 * The CSS class `for-ears` marks text that is only for screen readers.
 */
import type { Command } from '../room/commands.ts';
import type { LedgerView, ProcessState, SiteView } from '../room/model.ts';
import { listActiveFaults } from '../room/reducer.ts';
import { areNodesDisconnected, areSitesDisconnected, listStalledSites } from '../room/situation.ts';
import { CommandButton } from './command-button.tsx';
import { computeNodeAppearances } from './node-appearance.ts';
import type { NodeAppearance } from './node-appearance.ts';
import { usePage } from './page-context.ts';

const PROCESS_CLASSES: Readonly<Record<ProcessState, string>> = {
  serving: '',
  waiting: ' is-hurt',
  stopped: ' is-out',
};

export function SiteMap({ ledger }: { readonly ledger: LedgerView }) {
  const { texts, formatter } = usePage();
  const { money } = ledger;

  return (
    <div>
      <div class="map">
        {ledger.sites.map((site, index) => (
          <>
            {index > 0 && <SiteLinks ledger={ledger} />}
            <SiteCard key={site.name} site={site} money={money?.bySite[site.name]} />
          </>
        ))}
      </div>
      {money !== null && (
        <p class="money">
          <span>
            {texts.paymentsView.inTransitLabel}{' '}
            <b data-money="in-transit">{formatter.formatMoney(money.inTransit)}</b>
          </span>
          <span>
            {texts.paymentsView.totalLabel} <b data-money="total">{formatter.formatMoney(money.total)}</b>
          </span>
        </p>
      )}
    </div>
  );
}

function SiteCard({ site, money }: { readonly site: SiteView; readonly money: number | undefined }) {
  const { view, texts, formatter } = usePage();
  const siteTexts = texts.paymentsView;
  const isStalled = listStalledSites(view).includes(site.name);
  const isTakenOver = view.drill?.site === site.name && view.drill.stage !== 'lost';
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
          <b data-money={site.name}>{money === undefined ? '–' : formatter.formatMoney(money)}</b>
        </span>
      </div>
      {isTakenOver && <p class="site-note is-warn">{texts.drillView.successorNote}</p>}
      <ul class="machines" aria-label={siteTexts.machinesLabel}>
        {site.nodes.map((name) => (
          <NodeButton key={name} name={name} />
        ))}
        {site.processes.map(({ name, state }) => (
          <ProcessButton key={name} name={name} state={state} />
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
  readonly state: ProcessState;
}

/** Shows a ledger process. A click kills the process, or starts it again if it has been killed. */
function ProcessButton({ name, state }: ProcessButtonProps) {
  const { view, texts } = usePage();
  const killFault = listActiveFaults(view).find(
    ({ request }) => request.kind === 'kill-ledger' && request.process === name,
  );
  // The name of a process ends in its number, as in `north-1`.
  const processNumber = Number(name.split('-').at(-1));
  const isKilled = killFault !== undefined;
  const shownState = isKilled ? 'stopped' : state;
  const actionLabel = texts.paymentsView.describeProcessAction(isKilled);
  const command: Command = isKilled
    ? { do: 'heal', fault: killFault.id }
    : { do: 'kill-ledger', process: name };

  return (
    <li data-process={name} data-state={shownState}>
      <CommandButton
        command={command}
        class={`machine is-process${PROCESS_CLASSES[shownState]}`}
        title={actionLabel}
      >
        {texts.paymentsView.formatProcessName(processNumber)}
        {shownState === 'waiting' && <small>{texts.paymentsView.waitingProcessNote}</small>}
        <span class="for-ears">: {actionLabel}</span>
      </CommandButton>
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

/** Shows the direct link between the sites. Below that link is the node that serves both sites, with its own links. */
function SiteLinks({ ledger }: { readonly ledger: LedgerView }) {
  const { view, texts } = usePage();
  const { sites, shared: sharedNodeName } = ledger;
  const { directLinkNote, cutLinkNote, sharedNodeNote } = texts.paymentsView;
  const isDirectLinkCut = areSitesDisconnected(view, ledger);

  const [firstSiteLink, secondSiteLink] = sites.map((site) => {
    const isCut = site.nodes.every((nodeName) => areNodesDisconnected(view, nodeName, sharedNodeName));
    return (
      <span key={site.name} class={`link${isCut ? ' is-cut' : ''}`}>
        {isCut && <b>✕</b>}
      </span>
    );
  });

  return (
    <div class="between">
      <span class={`link is-direct${isDirectLinkCut ? ' is-cut' : ''}`}>
        <b>{isDirectLinkCut ? `✕ ${cutLinkNote}` : directLinkNote}</b>
      </span>
      <div class="detour">
        {firstSiteLink}
        <div class="shared">
          <ul class="machines">
            <NodeButton name={sharedNodeName} />
          </ul>
          <span class="quiet">{sharedNodeNote}</span>
        </div>
        {secondSiteLink}
      </div>
    </div>
  );
}
