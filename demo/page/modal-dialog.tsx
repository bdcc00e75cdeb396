/** The frame of the dialogs of the demo's page, with a title and a button that closes the dialog. */
import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef } from 'preact/hooks';
import { usePage } from './page-context.ts';

interface ModalDialogProps {
  readonly title: string;
  /** The CSS classes. */
  readonly class: string;
  /** Further controls, which precede the button that closes the dialog. */
  readonly actions?: ComponentChildren;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function ModalDialog({ title, class: classNames, actions, onClose, children }: ModalDialogProps) {
  const { texts } = usePage();
  const titleId = useId();
  const dialogRef = useRef<HTMLDialogElement>(null);
  useEffect(() => dialogRef.current?.showModal(), []);

  return (
    <dialog ref={dialogRef} class={classNames} aria-labelledby={titleId} onClose={onClose}>
      <h2 id={titleId}>{title}</h2>
      {children}
      <div class="button-row">
        {actions}
        <button type="button" class="button is-quiet" onClick={() => dialogRef.current?.close()}>
          {texts.closeButton}
        </button>
      </div>
    </dialog>
  );
}
