/** A run on three simulated nodes that is interrupted while a fault is active. */
import { FAULT_EVENT } from 'aethel-chaos/plugin';
import { LATTICE } from '../plugin/target.ts';
import { runSimulated } from './support/simulated-run.ts';

it('records that the fault is lifted, so that the checkers do not take a restarted node for dead', async () => {
  const steps = [{ kill: 'first', after: '0ms', for: '5s' }];
  const controller = new AbortController();
  const phases: string[] = [];

  const { results } = await runSimulated(
    LATTICE,
    JSON.stringify({ name: 'kill', steps }),
    (op) => {
      if (FAULT_EVENT.is(op)) phases.push(op.value.phase);
      else if (phases.includes('complete')) controller.abort(new Error('interrupted'));
    },
    controller.signal,
  );

  expect(results).toMatchObject({ verdict: 'interrupted', reasons: [] });
  expect(phases).toEqual(['begun', 'complete', 'lifting']);
});
