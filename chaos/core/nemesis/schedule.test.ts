import { isolate } from '../grudges.ts';
import { withLeader } from './schedule.ts';

it('cuts the real leader off, also from services that are no nodes', () => {
  const cutOf = (node: string) =>
    ({ kind: 'partition', grudges: isolate(['a', 'b', 'c'], node), how: 'drop', isolated: [node] }) as const;
  const step = { id: 0, at: 0, holdMs: 1_000, do: 'fault', leader: 'a' } as const;
  expect(withLeader({ ...step, spec: cutOf('a') }, 'b')).toEqual({ ...step, spec: cutOf('b') });
});
