import type { LatticeEvent } from '../protocol/events.ts';
import { RefusalAlarm } from './refusal-alarm.ts';

const REFUSED: LatticeEvent = {
  type: 'refused',
  peer: null,
  lung: 'p2p',
  what: 'peer',
  reason: 'a stranger',
};

it('warns about repeated refusals once in ten minutes', () => {
  const alarm = new RefusalAlarm();
  const said = [];
  for (let at = 0; at <= 1_300_000; at += 10_000) if (alarm.note(REFUSED, at)) said.push(at);
  expect(said).toEqual([20_000, 620_000, 1_220_000]);
});

it('does not warn about two refusals, rare ones, or refused messages', () => {
  const alarm = new RefusalAlarm();
  const message: LatticeEvent = { ...REFUSED, what: 'message' };
  const said = [0, 1, 70_000, 140_000, 200_001].map((at) => alarm.note(REFUSED, at));
  expect([...said, ...[1, 2, 3, 4].map((at) => alarm.note(message, 300_000 + at))]).not.toContain(true);
});
