/** The steps of `rolling-restart`, in a cluster that starts from an image that the user names. */
import { ScenarioUnsupportedError, defineScenario, UsageError } from 'aethel-chaos/plugin';
import type { Scenario } from 'aethel-chaos/plugin';

/** @param from null: the scenario can judge and replay a run, but cannot schedule one */
export function rollingUpgrade(from: string | null): Scenario {
  const scenario = defineScenario({
    name: 'rolling-upgrade',
    says: 'starts another image (--var from=IMAGE) and upgrades node by node while clients write: nothing is lost',
    steps: ({ nodes, rounds }) => {
      if (from === null) throw new ScenarioUnsupportedError('an upgrade needs --var from=IMAGE');
      if (rounds > 1) throw new ScenarioUnsupportedError('a cluster can be upgraded only once');
      return nodes.map((node, i) => ({
        spec: { kind: 'upgrade', nodes: [node], from },
        at: 2_000 + i * 6_000,
        holdMs: 500,
      }));
    },
  });
  const withVariables: Scenario['withVariables'] = ({ from: image = null, ...others }) => {
    if (Object.keys(others).length > 0) throw new UsageError('the only variable of rolling-upgrade is from');
    return rollingUpgrade(image);
  };
  return { ...scenario, withVariables };
}
