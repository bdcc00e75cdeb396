/**
 * Defines a scenario that starts the cluster from a Docker image of another version, and then upgrades one node at a
 * time.
 */
import { ScenarioUnsupportedError, defineScenario, UsageError } from 'aethel-chaos/plugin';
import type { Scenario } from 'aethel-chaos/plugin';

const FIRST_UPGRADE_AT_MS = 2_000;
const UPGRADE_INTERVAL_MS = 6_000;
/** The lab treats each upgrade as a fault that lasts this long. The node keeps the new image afterwards. */
const UPGRADE_HOLD_MS = 500;

/**
 * Creates the scenario.
 *
 * @param oldImage The image from which the nodes start. The user names it with `--var from=IMAGE`. It may be null if
 *   the scenario is only used to check or replay a recorded run.
 */
export function createRollingUpgradeScenario(oldImage: string | null): Scenario {
  const scenario = defineScenario({
    name: 'rolling-upgrade',
    description:
      'starts another image (--var from=IMAGE) and upgrades node by node while clients write: nothing is lost',
    planSteps: ({ nodes, rounds }) => {
      if (oldImage === null)
        throw new ScenarioUnsupportedError(
          'an upgrade needs --var from=IMAGE, which names the Docker image to upgrade from',
        );
      if (rounds > 1)
        throw new ScenarioUnsupportedError(
          'a cluster can be upgraded only once, so run this scenario with a single round',
        );

      return nodes.map((node, i) => ({
        spec: { kind: 'upgrade', nodes: [node], from: oldImage },
        at: FIRST_UPGRADE_AT_MS + i * UPGRADE_INTERVAL_MS,
        holdMs: UPGRADE_HOLD_MS,
      }));
    },
  });
  // The lab calls `applyVariables` with the user's `--var` options, and uses the scenario that it returns.
  return { ...scenario, applyVariables: createScenarioFromVariables };
}

function createScenarioFromVariables(variables: Readonly<Record<string, string>>): Scenario {
  const { from: oldImage = null, ...unknownVariables } = variables;
  if (Object.keys(unknownVariables).length > 0)
    throw new UsageError(
      'rolling-upgrade accepts only --var from=IMAGE. Remove these ' +
        `variables: ${Object.keys(unknownVariables).join(', ')}`,
    );

  return createRollingUpgradeScenario(oldImage);
}
