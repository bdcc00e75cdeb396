/** A notification on the demo's page that shows why a command has failed, and closes itself after a few seconds. */
import { useEffect } from 'preact/hooks';
import { usePage } from './page-context.ts';
import type { CommandFailure } from './room-store.ts';

const DISPLAY_TIME_MS = 8000;

interface ToastProps {
  /** The failure to show, or null to show nothing. */
  readonly failure: CommandFailure | null;
  readonly close: () => void;
}

export function Toast({ failure, close }: ToastProps) {
  const { texts } = usePage();

  // Only a new failure restarts the timer. The page renders many times per second, each time with a new `close`.
  useEffect(() => {
    if (failure === null) return undefined;
    const timer = setTimeout(close, DISPLAY_TIME_MS);
    return () => clearTimeout(timer);
  }, [failure]);

  return (
    <div role="alert" class="toast-place">
      {failure !== null && (
        <p class="toast">
          {failure.type === 'refused' ? failure.message : texts.commandFailures[failure.type]}
          <button type="button" class="button is-quiet" onClick={close}>
            {texts.closeButton}
          </button>
        </p>
      )}
    </div>
  );
}
