/** What an operator does with a new version. */
import { say } from '../kernel/messages/message.ts';
import { scheduled } from './scheduled.ts';

/** A container restarts in 3 s. For the rest of this time, old and new nodes take writes side by side. */
const EACH_MS = 6_000;

export const rollingUpgrade = scheduled({
  name: 'rolling-upgrade',
  says: say('scenario.rolling-upgrade'),
  steps: ({ nodes }) =>
    nodes.map((node, i) => ({
      at: 2_000 + i * EACH_MS,
      holdMs: 500,
      spec: { kind: 'upgrade', nodes: [node] },
    })),
});
