import { toOps } from '../core/history/call.ts';
import { FAULT_EVENT } from '../core/history/events.ts';
import { History } from '../core/history/history.ts';
import { createStandaloneContext } from '../core/standalone-context.ts';
import { fakeTarget } from '../test/support/fake-target.ts';
import { UNNEEDED_NODES_EVENT } from './claims.ts';
import { createNeededWorkload } from './needed-workload.ts';

const FAULT = { id: 0, spec: { kind: 'freeze', nodes: ['volume'] }, nodes: ['volume'] };
const LIFTING_AT = 15_000;
const HEALED_AT = 15_200;

// The fault begins at 10 s.
it.each([
  ['waits until the fault is healed', true, { usualMs: 50, from: 11_000, to: 16_000 }],
  ['ends while the fault is being removed', true, { usualMs: 50, from: 11_000, to: 15_100 }],
  ['is as slow as before the fault', false, { usualMs: 4_000, from: 11_000, to: 16_000 }],
  ['is quick', false, { usualMs: 50, from: 14_990, to: 15_300 }],
  ['is slow, but ends during the fault', false, { usualMs: 50, from: 11_000, to: 14_000 }],
  ['is slow, but begins after the fault', false, { usualMs: 50, from: 16_000, to: 20_000 }],
])('a successful call that %s needs the service: %s', async (_behaviour, isNeeded, { usualMs, from, to }) => {
  const history = new History(null);
  let unneededNodes: readonly string[] | undefined;
  history.addListener((op) => {
    if (UNNEEDED_NODES_EVENT.is(op)) unneededNodes = op.value;
  });
  const addCall = (invokedAt: number, endedAt: number): void => {
    const call = {
      process: 0,
      f: 'files.put',
      node: 's3',
      input: null,
      output: null,
      outcome: 'ok',
    } as const;
    for (const op of toOps({ ...call, invokedAt, endedAt })) history.add(op, op.time);
  };

  const cluster = { servers: [{ name: 's3' }], nodes: [], stableEndpoints: [] };
  const context = createStandaloneContext(cluster as never, history);
  const workload = createNeededWorkload(fakeTarget(() => undefined));
  const monitor = workload.open(context, { claims: { needed: true } } as never);
  addCall(0, usualMs);
  const watch = await monitor?.watch?.({ ...FAULT, holdMs: 5_000, isAlone: () => true });

  const lifting = { ...FAULT, phase: 'lifting', label: '', effect: 'blurred', destroysState: false } as const;
  const events = [
    { at: to, happen: () => addCall(from, to) },
    { at: LIFTING_AT, happen: () => history.add(FAULT_EVENT.createOp(lifting), LIFTING_AT) },
    { at: HEALED_AT, happen: () => watch?.onHealed?.(HEALED_AT) },
  ];
  for (const { happen } of events.toSorted((a, b) => a.at - b.at)) await Promise.resolve(happen());

  await monitor?.readFinal?.(true);
  expect(unneededNodes).toEqual(isNeeded ? [] : ['volume']);
});
