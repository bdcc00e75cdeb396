/**
 * A button of the demo's page that sends a command to the server. The button shows a spinner while its command runs,
 * and is disabled while the server would refuse the command.
 */
import type { ComponentChildren } from 'preact';
import { findCommandObstacle, isCommandRunning } from '../room/command-conflicts.ts';
import type { Command } from '../room/commands.ts';
import { usePage } from './page-context.ts';

interface CommandButtonProps {
  readonly command: Command;
  /** The CSS classes. The default is `button`. */
  readonly class?: string;
  /** Disables the button even if no other command is in the way. */
  readonly disabled?: boolean;
  readonly title?: string;
  /** Is called after the server has executed the command. */
  readonly onSuccess?: () => void;
  readonly children: ComponentChildren;
}

export function CommandButton({
  command,
  onSuccess,
  class: classNames = 'button',
  ...props
}: CommandButtonProps) {
  const { sendCommandAndWait } = usePage();
  const { isRunning, isBlocked } = useCommandState(command);

  const send = async (): Promise<void> => {
    const failure = await sendCommandAndWait(command);
    if (failure === null) onSuccess?.();
  };

  return (
    <button
      type="button"
      class={classNames}
      title={props.title}
      aria-busy={isRunning}
      disabled={isBlocked || props.disabled === true}
      onClick={() => {
        void send();
      }}
    >
      {props.children}
    </button>
  );
}

/** Returns whether the command is running, and whether it cannot be sent now. */
export function useCommandState(command: Command) {
  // `isStale` means that the server has been silent for too long.
  const { view, isStale } = usePage();
  return {
    isRunning: isCommandRunning(view, command),
    isBlocked: isStale || findCommandObstacle(view, command) !== null,
  };
}
