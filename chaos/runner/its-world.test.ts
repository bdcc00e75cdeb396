import { say } from '../kernel/messages/message.ts';
import { sampleResults } from '../../test/support/lab/sample-results.ts';
import { contradictionsOfWorld } from './its-world.ts';

const { environment } = sampleResults();
const WITH_ENGINE = { ...environment, engine: 'Docker 27' };

function provenBy(claim: ReturnType<typeof say>) {
  return [
    {
      what: 'a cut',
      at: 1,
      evidence: { ok: true, checks: [{ claim, holds: true }], dropped: 1, droppedBytes: 1 },
    },
  ];
}

it('believes a run whose faults are proven as its world proves them', () => {
  const rules = provenBy(say('evidence.during', { claim: say('evidence.rules', { node: 'node1' }) }));
  expect(contradictionsOfWorld({ world: 'containers', environment: WITH_ENGINE }, rules)).toEqual([]);
  const down = provenBy(say('evidence.down'));
  for (const world of ['processes', 'simulated'] as const)
    expect(contradictionsOfWorld({ world, environment }, down)).toEqual([]);
});

it('says what contradicts the world that a run names, also within a claim', () => {
  const dropped = provenBy(say('evidence.during', { claim: say('evidence.all-dropped') }));
  expect(contradictionsOfWorld({ world: 'containers', environment: WITH_ENGINE }, dropped)).toEqual([
    'it names containers, but its fault evidence comes from simulated',
  ]);
  expect(contradictionsOfWorld({ world: 'processes', environment: WITH_ENGINE }, [])).toEqual([
    'it names processes and a container engine',
  ]);
});
