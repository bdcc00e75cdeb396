/**
 * The lab's mutation score: each planted bug must fail its scenario, in the checker of the promise that it breaks. The
 * same scenarios must pass on the sound node, because otherwise a lab that fails everything would score best.
 *
 *     npm run test:system -- gate/test/mutants [-t TEXT]
 *
 * `CLUSTER` names the backend (default: processes), `SEED` repeats a run, and `SCENARIO` selects one scenario.
 */
import { randomInt } from 'node:crypto';
import { jest } from '@jest/globals';
import type { Backend, Scenario } from 'aethel-chaos/plugin';
import { listFailedCheckers } from '../../chaos/core/run/results.ts';
import { SCENARIOS } from '../scenarios/index.ts';
import { type LatticeTargetOptions, createLatticeTarget } from '../plugin/target.ts';
import { withCheckout } from './checkout.ts';
import { MUTANTS } from './mutants.ts';
import { playOnce } from './play-once.ts';

const { SCENARIO, CLUSTER = 'processes', SEED = randomInt(2 ** 32) } = process.env;
const scenarios = [...SCENARIOS.values()].filter(({ name }) => name === (SCENARIO ?? name));
const backendOf = ({ backend }: { readonly backend?: Backend }): Backend => backend ?? (CLUSTER as Backend);

// On two slow cores, `pairs-damage` takes longer than the usual ten minutes.
jest.setTimeout(1_800_000);

describe.each(['processes', 'containers'] as const)('control: the sound node on %s', (backend) => {
  for (const scenario of scenarios)
    if (MUTANTS.some((mutant) => mutant.scenario === scenario.name && backendOf(mutant) === backend))
      it(`passes ${scenario.name}`, async () => {
        expect(await play(scenario, backend, {})).toMatchObject({ verdict: 'pass', reasons: [] });
      });
});

describe('planted bug:', () => {
  for (const scenario of scenarios)
    for (const mutant of MUTANTS.filter((one) => one.scenario === scenario.name))
      it(`${mutant.name}: fails ${mutant.caughtBy} in ${scenario.name}`, async () => {
        const backend = backendOf(mutant);
        const run = await withCheckout(mutant, backend, (build) =>
          play(scenario, backend, build, mutant.seed),
        );
        expect(run).toEqual({ ...run, failed: expect.arrayContaining([mutant.caughtBy]) });
      });
});

async function play(scenario: Scenario, backend: Backend, build: LatticeTargetOptions, seed = Number(SEED)) {
  const { results, directory } = await playOnce({
    target: createLatticeTarget(build),
    scenario,
    backend,
    seed,
  });
  return {
    verdict: results.verdict,
    reasons: results.reasons,
    failed: listFailedCheckers(results),
    directory,
  };
}
