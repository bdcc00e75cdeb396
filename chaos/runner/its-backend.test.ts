import { say } from '../kernel/messages/message.ts';
import { sampleResults } from '../../test/support/lab/sample-results.ts';
import { contradictionsOfBackend } from './its-backend.ts';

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

it('believes a run whose faults are proven as its backend proves them', () => {
  const rules = provenBy(say('evidence.during', { claim: say('evidence.rules', { node: 'node1' }) }));
  expect(contradictionsOfBackend({ backend: 'containers', environment: WITH_ENGINE }, rules)).toEqual([]);
  const down = provenBy(say('evidence.down'));
  for (const backend of ['processes', 'simulated'] as const)
    expect(contradictionsOfBackend({ backend, environment }, down)).toEqual([]);
});

it('says what contradicts the backend that a run names, also within a claim', () => {
  const dropped = provenBy(say('evidence.during', { claim: say('evidence.all-dropped') }));
  expect(contradictionsOfBackend({ backend: 'containers', environment: WITH_ENGINE }, dropped)).toEqual([
    'it names containers, but its fault evidence comes from simulated',
  ]);
  expect(contradictionsOfBackend({ backend: 'processes', environment: WITH_ENGINE }, [])).toEqual([
    'it names processes and a container engine',
  ]);
});
