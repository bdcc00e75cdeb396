import type { LedgerView, ProcessState, RoomView } from './model.ts';
import { createEmptyRoomView } from './reducer.ts';
import { determineSituation } from './situation.ts';

const CALM_ROOM = createEmptyRoomView(0, 'processes');

it('reports a restart for as long as the command runs, even if the node already responds', () => {
  const room: RoomView = { ...CALM_ROOM, runningCommands: [{ do: 'restart', node: 'node1' }] };
  expect(determineSituation(room, createLedger('serving'))).toEqual({ type: 'restarting', node: 'node1' });
  expect(determineSituation(CALM_ROOM, createLedger('serving'))).toEqual({ type: 'well' });
});

it.each(['waiting', 'stopped'] as const)('reports a %s ledger process as such', (state) => {
  expect(determineSituation(CALM_ROOM, createLedger(state))).toEqual({ type: 'process', state });
});

/** Creates a ledger of two paying sites, in which one process has the given state. */
function createLedger(state: ProcessState): LedgerView {
  const sites = [
    { name: 'north', nodes: ['node1'], isPaying: true, processes: [{ name: 'north-1', state }] },
    { name: 'south', nodes: ['node3'], isPaying: true, processes: [{ name: 'south-1', state: 'serving' }] },
  ];
  return { sites, isClosed: false, isFrozen: false } as unknown as LedgerView;
}
