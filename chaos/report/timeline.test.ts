import { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import { TimelineBuilder } from './timeline.ts';

const STEADY = LAB_EVENTS.mark.createOp('steady');
const CRASH = LAB_EVENTS.died.createOp({ exitCode: 1, said: '' }, 'db');
const FAULT = FAULT_EVENT.createOp({
  id: 0,
  phase: 'begun',
  spec: { kind: 'kill', nodes: ['db'] },
  label: 'killed',
  effect: 'blurred',
  destroysState: false,
  nodes: ['db'],
});

it.each([
  [
    'shortly before the steady state',
    [
      { ...STEADY, time: 90_000 },
      { ...FAULT, time: 95_000 },
    ],
    88_000,
  ],
  [
    'shortly before a fault during the start-up',
    [
      { ...FAULT, time: 30_000 },
      { ...STEADY, time: 90_000 },
    ],
    28_000,
  ],
  ['at 0 after a quick start', [{ ...STEADY, time: 500 }], 0],
  ['at 0 if the system never started', [{ ...CRASH, time: 90_000 }], 0],
])('begins %s', (_when, ops, startTime) => {
  const builder = new TimelineBuilder(['db'], []);
  for (const op of ops) builder.add(op);
  expect(builder.build().from).toBe(startTime);
});
