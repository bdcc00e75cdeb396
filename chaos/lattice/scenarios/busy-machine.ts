/** Busy processes beside every node: forty in all, however many nodes there are. */
import { say } from '../../kernel/messages/message.ts';
import { scheduled } from '../../scenarios/scheduled.ts';

export const busyMachine = scheduled({
  name: 'busy-machine',
  says: say('scenario.busy-machine'),
  claims: { recovery: 30_000 },
  steps: ({ nodes }) => [
    {
      at: 500,
      holdMs: 60_000,
      spec: { kind: 'cpu-hog', nodes: [...nodes], hogs: Math.min(16, Math.ceil(40 / nodes.length)) },
    },
  ],
});
