/**
 * A dialog of the demo's page that offers the evidence packs of a tour, one for each of its ledgers. Each pack has its
 * own link, because browsers may block a second download from one click.
 */
import type { EvidencePackView } from '../room/model.ts';
import { ModalDialog } from './modal-dialog.tsx';
import { usePage } from './page-context.ts';

interface EvidenceDialogProps {
  readonly packs: readonly EvidencePackView[];
  readonly onClose: () => void;
}

export function EvidenceDialog({ packs, onClose }: EvidenceDialogProps) {
  const { texts } = usePage();

  return (
    <ModalDialog title={texts.evidenceButton} class="receipt evidence" onClose={onClose}>
      <p>{texts.evidenceDialog.explanation}</p>
      <ul>
        {packs.map((pack, index) => (
          <li key={pack.fileName}>
            <a href={`room/evidence/${encodeURIComponent(pack.fileName)}`} download={pack.fileName}>
              {texts.evidenceDialog.describePack(index + 1, pack)}
            </a>
          </li>
        ))}
      </ul>
    </ModalDialog>
  );
}
