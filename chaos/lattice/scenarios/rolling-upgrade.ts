/** The steps of `rolling-restart`, in a cluster that starts from an image that the user names. */
import { ScenarioUnsupportedError } from '../../core/lab.ts';
import type { Scenario } from '../../core/scenario/scenario.ts';
import { scheduled } from '../../core/scenario/scheduled.ts';

/** @param from null: the scenario can judge and replay a run, but cannot schedule one */
export function rollingUpgrade(from: string | null): Scenario {
  return scheduled({
    name: 'rolling-upgrade',
    says: 'starts another image (--from) and upgrades node by node while clients write: nothing is lost',
    steps: ({ nodes }) => {
      if (from === null) throw new ScenarioUnsupportedError('an upgrade needs the name of another image');
      return nodes.map((node, i) => ({
        spec: { kind: 'upgrade', nodes: [node], from },
        at: 2_000 + i * 6_000,
        holdMs: 500,
      }));
    },
  });
}
