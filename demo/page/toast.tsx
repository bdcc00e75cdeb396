/** A notification on the demo's page that shows why a command has failed, and closes itself after a few seconds. */
import { useEffect } from 'preact/hooks';
import { usePage } from './page-context.ts';

const DISPLAY_TIME_MS = 8000;

interface ToastProps {
  /** The message to show, or null to show nothing. */
  readonly text: string | null;
  readonly close: () => void;
}

export function Toast({ text, close }: ToastProps) {
  const { texts } = usePage();

  useEffect(() => {
    if (text === null) return undefined;
    const timer = setTimeout(close, DISPLAY_TIME_MS);
    return () => clearTimeout(timer);
  }, [text, close]);

  return (
    <div role="alert" class="toast-place">
      {text !== null && (
        <p class="toast">
          {text}
          <button type="button" class="button is-quiet" onClick={close}>
            {texts.closeButton}
          </button>
        </p>
      )}
    </div>
  );
}
