/** The steps of `rolling-restart`, in a cluster that starts from an image that the user names. */
import { say } from '../../kernel/messages/message.ts';
import { ScenarioUnsupportedError } from '../../nemesis/lab.ts';
import type { Scenario } from '../../scenarios/scenario.ts';
import { scheduled } from '../../scenarios/scheduled.ts';

/** @param from null: the scenario can judge and replay a run, but cannot schedule one */
export function rollingUpgrade(from: string | null): Scenario {
  return scheduled({
    name: 'rolling-upgrade',
    says: say('scenario.rolling-upgrade'),
    steps: ({ nodes }) => {
      if (from === null) throw new ScenarioUnsupportedError(say('unsupported.no-image'));
      return nodes.map((node, i) => ({
        spec: { kind: 'upgrade', nodes: [node], from },
        at: 2_000 + i * 6_000,
        holdMs: 500,
      }));
    },
  });
}
