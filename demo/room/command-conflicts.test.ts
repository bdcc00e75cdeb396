import { findCommandObstacle } from './command-conflicts.ts';
import type { Command } from './commands.ts';
import type { DrillView } from './model.ts';
import { createEmptyRoomView } from './reducer.ts';

const COMMANDS: readonly Command[] = [
  { do: 'heal-all' },
  { do: 'spend', kind: 'far' },
  { do: 'lose-site', how: 'destroyed' },
  { do: 'take-over' },
  { do: 'return-site' },
  { do: 'audit' },
];

it('allows no takeover before a site is lost', () => {
  expect(listPossibleCommands(null)).toEqual(['heal-all', 'spend', 'lose-site', 'audit']);
});

it.each<[DrillView['how'], DrillView['stage'], readonly string[]]>([
  ['destroyed', 'lost', ['take-over', 'audit']],
  ['destroyed', 'taken-over', ['audit']],
  ['isolated', 'lost', ['take-over', 'audit']],
  ['isolated', 'taken-over', ['return-site', 'audit']],
  ['isolated', 'returned', ['audit']],
])('allows only the next step and the audit for a site that is %s and %s', (how, stage, expected) => {
  expect(listPossibleCommands({ site: 'north', how, stage, result: null })).toEqual(expected);
});

function listPossibleCommands(drill: DrillView | null): readonly string[] {
  const view = { ...createEmptyRoomView(0, 'processes'), drill };
  return COMMANDS.filter((command) => findCommandObstacle(view, command) === null).map(
    (command) => command.do,
  );
}
