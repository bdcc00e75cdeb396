/**
 * A card on the demo's page that shows a conflict between concurrent writes to one key. It lists the winning value,
 * which all nodes return, and the other values (the siblings), which the nodes keep until a later write resolves the
 * conflict.
 */
import { CommandButton } from './command-button.tsx';
import { usePage } from './page-context.ts';

export function ConflictCard() {
  const { view, texts } = usePage();
  const { conflict } = view;
  if (conflict === null) return null;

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
      {!isResolved && <CommandButton command={{ do: 'settle' }}>{texts.resolveConflictButton}</CommandButton>}
    </div>
  );
}
