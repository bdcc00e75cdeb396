/** The lab's files keep their meaning: the same defaults, and for one seed the same faults on the same nodes. */
import path from 'node:path';
import { LATTICE_SCHEMA } from '../../gate/schema.ts';
import { readOwnScenario } from '../../gate/scenarios/index.ts';
import type { RunPlan } from '../../chaos/core/run/results.ts';
import { readRunPlan } from '../../chaos/core/run/run-directory.ts';
import { schemaOf } from '../../chaos/compose/schema.ts';
import { readGate } from '../../chaos/compose/scenarios.ts';
import { readDescription } from '../../chaos/compose/target.ts';
import { keyOf, trialsOf } from '../../chaos/sweep/points.ts';
import { State } from '../../chaos/sweep/sweep.ts';
import { fixture, frozen } from './fixtures.ts';

const OPTIONS = { seed: 7, rounds: 1, durationMs: null, supports: () => null };

it('makes the schedule of 2.0 from a scenario with every verb', () => {
  const scenario = readOwnScenario(fixture('scenario.yml', '2.0'));
  const schedule = scenario.schedule({ ...OPTIONS, layout: LATTICE_SCHEMA.layout(5) });
  const order = frozen<RunPlan>('schedule.json', '2.0');
  expect(scenario).toMatchObject({ name: order.scenario, says: order.says, seed: order.seed });
  expect(schedule).toMatchObject(order.schedule);
});

it('reads the schedule of 2.0 for a replay', () => {
  expect(readRunPlan(fixture('', '2.0'))).toMatchObject(frozen('schedule.json', '2.0'));
});

it('knows which trials a sweep of 2.0 has played', () => {
  const { points, outcomes } = State.parse(frozen('sweep.json', '2.0'));
  expect(trialsOf(points).filter((trial) => keyOf(trial) in outcomes)).toHaveLength(6);
});

it('reads the target of 1.0', async () => {
  const target = await readDescription(fixture('target.yml'));
  expect(plain(target)).toMatchObject(frozen('target.json'));
});

it('makes the gate of 1.0 from the target and its experiment', async () => {
  const target = await readDescription(fixture('target.yml'));
  const gate = readGate(target).map(({ scenario, nodes = null, breaks }) => ({
    name: scenario.name,
    breaks,
    ...scenario.schedule({ ...OPTIONS, layout: schemaOf(target).layout(nodes) }),
  }));
  expect(gate).toMatchObject(frozen('experiment.json'));
});

/** As JSON, with patterns as text, and paths from the folder of the fixtures. */
function plain(value: object): object {
  const text = JSON.stringify(value, (_name, field: unknown) => {
    if (field instanceof RegExp) return String(field);
    const isPath = typeof field === 'string' && field.startsWith(fixture(''));
    return isPath ? `./${path.relative(fixture(''), field)}` : field;
  });
  return JSON.parse(text) as object;
}
