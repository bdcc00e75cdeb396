/**
 * A card on the demo's page that shows a conflict between concurrent writes to one key. It lists the winning value,
 * which all nodes return, and the other values (the siblings), which the nodes keep until a later write resolves the
 * conflict.
 */
import { useState } from 'preact/hooks';
import { CommandButton } from './command-button.tsx';
import { usePage } from './page-context.ts';

export function ConflictCard() {
  const { view, texts } = usePage();
  const { conflict } = view;
  const [dismissedId, setDismissedId] = useState<string | null>(null);
  // Each conflict has a new key, but the keys begin anew when the demo is restarted.
  const conflictId = `${view.cluster.startedAt} ${conflict?.key}`;
  if (conflict === null || conflictId === dismissedId) return null;

  const isResolved = conflict.settled;
  return (
    <div class="conflict">
      <p class="conflict-key">
        <code>{conflict.key}</code>
        <span class="quiet">{texts.describeAgreement(conflict.agreeing.length)}</span>
      </p>
      <p>
        <b>“{conflict.winner}”</b>{' '}
        <span class="quiet">{isResolved ? texts.conflictResolvedNote : texts.winnerNote}</span>
      </p>
      {conflict.siblings.map((sibling) => (
        <p key={sibling}>
          “{sibling}” <span class="quiet">{texts.siblingNote}</span>
        </p>
      ))}
      <div class="button-row">
        {!isResolved && (
          <CommandButton command={{ do: 'settle' }}>{texts.resolveConflictButton}</CommandButton>
        )}
        <button type="button" class="button is-quiet" onClick={() => setDismissedId(conflictId)}>
          {texts.closeButton}
        </button>
      </div>
    </div>
  );
}
