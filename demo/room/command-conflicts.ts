/**
 * Decides which commands of the demo's page may run at the same time. The server refuses a command that conflicts with
 * a running command, and the page disables that command's button. A click therefore never waits unseen in a queue.
 */
import type { Command } from './commands.ts';
import type { DrillView, RoomView } from './model.ts';

/** Why a command is not possible now. */
export type CommandObstacle =
  /** The guided tour is running, and needs the faults and the demo's payer for itself. */
  | 'tour'
  /** The ledger is closed for an audit, or has not opened yet. */
  | 'closed'
  /** The command is not the next step of the drill in which a site is lost. */
  | 'drill'
  /** A conflicting command is running. */
  | 'busy';

/** The commands of a group work on the same thing. The group `fault` changes the nodes, the network or the ledger. */
type CommandGroup = 'fault' | 'spend' | 'write' | 'conflict' | 'settle' | 'stop-tour';

const GROUP_BY_COMMAND: Readonly<Record<Command['do'], CommandGroup>> = {
  cut: 'fault',
  partition: 'fault',
  kill: 'fault',
  freeze: 'fault',
  restart: 'fault',
  heal: 'fault',
  'heal-all': 'fault',
  'kill-ledger': 'fault',
  'lose-site': 'fault',
  'take-over': 'fault',
  'return-site': 'fault',
  audit: 'fault',
  tour: 'fault',
  spend: 'spend',
  write: 'write',
  conflict: 'conflict',
  settle: 'settle',
  'stop-tour': 'stop-tour',
};

/**
 * For each group, the groups whose running commands block it. A payment waits for a fault, so that it cannot overtake a
 * cut. A fault never waits for a payment, because the payment may be pending until a fault is healed.
 */
const BLOCKING_GROUPS: Readonly<Record<CommandGroup, readonly CommandGroup[]>> = {
  fault: ['fault'],
  spend: ['fault', 'spend'],
  write: ['write'],
  conflict: ['conflict'],
  settle: ['settle'],
  'stop-tour': ['stop-tour'],
};

/** Returns why the command is not possible now, or null if nothing is in its way. */
export function findCommandObstacle(view: RoomView, command: Command): CommandObstacle | null {
  const group = GROUP_BY_COMMAND[command.do];
  const needsLedger = group === 'fault' || group === 'spend';
  if (needsLedger && view.tour?.running === true) return 'tour';
  if (needsLedger && view.books?.isClosed === true) return 'closed';

  const isBlocked = listRunningCommands(view).some((running) =>
    BLOCKING_GROUPS[group].includes(GROUP_BY_COMMAND[running.do]),
  );
  if (isBlocked) return 'busy';

  return needsLedger && !fitsDrill(view.drill, command) ? 'drill' : null;
}

export function isCommandRunning(view: RoomView, command: Command): boolean {
  return listRunningCommands(view).some((running) => formatCommandKey(running) === formatCommandKey(command));
}

/** Returns the running command that changes the nodes, the network or the ledger. There is at most one. */
export function findRunningFaultCommand(view: RoomView): Command | undefined {
  return view.runningCommands.find((command) => GROUP_BY_COMMAND[command.do] === 'fault');
}

/**
 * Once a site is lost, only the drill's next step and the audit are possible. The other commands assume two sites with
 * their own nodes, which the new ledger after the audit has again.
 */
function fitsDrill(drill: DrillView | null, command: Command): boolean {
  if (command.do === 'take-over') return drill?.stage === 'lost';
  if (command.do === 'return-site') return drill?.stage === 'taken-over' && drill.how === 'isolated';
  return drill === null || command.do === 'audit';
}

/** The server responds to `spend` at once, but the command counts as running until its payments have ended. */
function listRunningCommands(view: RoomView): readonly Command[] {
  const { zeca: spending, runningCommands } = view;
  if (spending === null || spending.isOver) return runningCommands;
  return [...runningCommands, { do: 'spend', kind: spending.kind }];
}

/** Returns a text that is equal for equal commands, whatever the order of their fields. */
function formatCommandKey(command: Command): string {
  return JSON.stringify(command, Object.keys(command).toSorted());
}
