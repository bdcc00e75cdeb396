/**
 * The header of the demo's page. It summarises in one line whether the ledger's two sites are settling payments and how
 * healthy the cluster is. Its buttons start the guided tour, download the audit evidence, and switch the language and
 * the theme.
 */
import { useState } from 'preact/hooks';
import type { EvidencePackView, RoomView } from '../room/model.ts';
import { groupNodesByState } from '../room/groups.ts';
import { listStalledSites } from '../room/situation.ts';
import { isResponding } from '../cluster-view.ts';
import type { NodeView } from '../cluster-view.ts';
import { CommandButton } from './command-button.tsx';
import { EvidenceDialog } from './evidence-dialog.tsx';
import { usePage } from './page-context.ts';
import type { Settings } from './settings.ts';

export function Header({ settings }: { readonly settings: Settings }) {
  const { view, texts, isStale } = usePage();
  const [listedPacks, setListedPacks] = useState<readonly EvidencePackView[] | null>(null);

  // `view` is the server's latest report of the demo's state. It is stale if the server has been silent for too long.
  const isTourRunning = view.tour?.running === true;
  const hasOutage = listStalledSites(view).length > 0 && !isStale;
  const otherLanguage = settings.language === 'pt' ? 'en' : 'pt';
  const otherTheme = settings.theme === 'dark' ? 'light' : 'dark';

  // Unless the page shows an audited ledger, the button runs a new audit, whose pack replaces the earlier packs.
  const hasSeveralPacks = view.closedSession !== null && view.evidencePacks.length > 1;
  const offerEvidence = hasSeveralPacks ? () => setListedPacks(view.evidencePacks) : downloadEvidence;

  return (
    <>
      <header class={`header${hasOutage ? ' is-down' : ''}`}>
        <h1>
          <Logo />
          <span class="brand">Aethel Lattice</span>
          <span class="brand-room">{texts.pageTitle}</span>
        </h1>
        <StatusSummary />
        <div class="header-tools">
          <CommandButton
            command={{ do: isTourRunning ? 'stop-tour' : 'tour' }}
            class={isTourRunning ? 'button' : 'button is-primary'}
          >
            {isTourRunning ? texts.stopTourButton : texts.startTourButton}
          </CommandButton>
          <CommandButton command={{ do: 'audit' }} onSuccess={offerEvidence}>
            {texts.evidenceButton}
          </CommandButton>
          <button
            type="button"
            class="button is-quiet"
            aria-label={`${otherLanguage.toUpperCase()} · ${texts.languageButton}`}
            title={texts.languageButton}
            onClick={() => settings.setLanguage(otherLanguage)}
          >
            {otherLanguage.toUpperCase()}
          </button>
          <button
            type="button"
            class="button is-quiet"
            aria-label={texts.themeButton[settings.theme]}
            title={texts.themeButton[settings.theme]}
            onClick={() => settings.setTheme(otherTheme)}
          >
            <ThemeIcon />
          </button>
        </div>
      </header>
      {listedPacks !== null && <EvidenceDialog packs={listedPacks} onClose={() => setListedPacks(null)} />}
    </>
  );
}

/** Makes the browser download the archive that the latest audit has produced. */
function downloadEvidence(): void {
  const link = document.createElement('a');
  link.href = 'room/evidence';
  // The attribute makes the link a download. An empty value keeps the file name that the server suggests.
  link.download = '';
  link.click();
}

function StatusSummary() {
  const { view, texts, isStale } = usePage();
  const { nodes } = view.cluster;
  const respondingNodes = nodes.filter(isResponding);
  // Nodes that hold the same records form one group, so a single group means that the cluster is in sync.
  const groupCount = groupNodesByState(view.cluster).length;
  const isHealthy = groupCount === 1 && respondingNodes.length === nodes.length;
  const healthClass = isHealthy ? ' is-well' : ' is-hurt';

  return (
    <p class={`standing${isStale ? ' is-stale' : healthClass}`}>
      <span class="standing-mark" aria-hidden="true" />
      {isStale ? (
        texts.connectionLost
      ) : (
        <>
          <strong>
            {isLedgerOpen(view) ? texts.describePaymentStatus(listStalledSites(view)) : texts.auditing}
          </strong>
          <span>{texts.describeSyncStatus(groupCount)}</span>
          <span>{texts.describeNodesUp(respondingNodes.length, nodes.length)}</span>
          <span>{texts.activeTransport[summarizeTransports(respondingNodes)]}</span>
        </>
      )}
    </p>
  );
}

/** Returns the transport that carries the data of these nodes, or `MIXED` if the nodes differ. */
function summarizeTransports(nodes: readonly NodeView[]) {
  // `said` is the status that the node has reported, and `mode` is the transport that it uses.
  const modes = new Set(nodes.map(({ said: status }) => status?.mode));
  if (modes.size > 1) return 'MIXED';
  if (modes.has('P2P')) return 'P2P';
  if (modes.has('HTTP')) return 'HTTP';
  return 'NONE';
}

/** Returns whether the ledger has started and is not closed for an audit. */
function isLedgerOpen(view: RoomView): boolean {
  // `books` is the state of the ledger, or null before the ledger has started.
  const ledger = view.books;
  return ledger !== null && !ledger.isClosed;
}

function Logo() {
  return (
    <svg class="mark" viewBox="0 0 32 32" width="26" height="26" aria-hidden="true">
      <path class="mark-p2p" d="M13 4a12 12 0 0 0 0 24" />
      <path class="mark-http" d="M19 4a12 12 0 0 1 0 24" />
      <circle class="mark-state" cx="16" cy="16" r="5" />
    </svg>
  );
}

function ThemeIcon() {
  return (
    <svg viewBox="0 0 16 16" width="15" height="15" aria-hidden="true">
      <circle cx="8" cy="8" r="6" fill="none" stroke="currentColor" stroke-width="1.5" />
      <path d="M8 2a6 6 0 0 1 0 12z" fill="currentColor" />
    </svg>
  );
}
