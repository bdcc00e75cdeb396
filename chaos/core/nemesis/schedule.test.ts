import { isolateNode } from '../partitions.ts';
import * as fc from 'fast-check';
import { scheduleOf } from '../../test/support/small-schedule.ts';
import { swapInActualLeader, Schedule } from './schedule.ts';

it('cuts the real leader off, also from services that are no nodes', () => {
  const cutOf = (node: string) =>
    ({
      kind: 'partition',
      grudges: isolateNode(['a', 'b', 'c'], node),
      how: 'drop',
      isolated: [node],
    }) as const;
  const step = { id: 0, at: 0, holdMs: 1_000, do: 'fault', leader: 'a' } as const;
  expect(swapInActualLeader({ ...step, spec: cutOf('a') }, 'b')).toEqual({ ...step, spec: cutOf('b') });
});

describe('a schedule in a file', () => {
  it('is read as it was written, or refused', async () => {
    const schedule = scheduleOf([
      { id: 0, at: 0, holdMs: 100, do: 'fault', spec: { kind: 'kill', nodes: ['node1'] } },
      { id: 1, at: 5, holdMs: 1, do: 'action', action: 'force', nodes: ['node2'], fields: { mode: 'HTTP' } },
    ]);
    expect(Schedule.parse(JSON.parse(JSON.stringify(schedule)))).toEqual(schedule);
    for (const spoiled of [
      { ...schedule, version: 2 },
      { ...schedule, extra: 1 },
      { ...schedule, nodes: [] },
    ])
      expect(Schedule.safeParse(spoiled).success).toBe(false);
    await fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        Schedule.safeParse(value);
      }),
    );
  });
});
