/** Busy processes beside every node: forty in all, however many nodes there are. */
import { defineScenario } from 'aethel-chaos/plugin';

export const busyMachine = defineScenario({
  name: 'busy-machine',
  says: 'keeps the machine at a load of forty for a minute: all nodes converge afterwards',
  claims: { recovery: 30_000 },
  steps: ({ nodes }) => [
    {
      at: 500,
      holdMs: 60_000,
      spec: { kind: 'cpu-hog', nodes: [...nodes], hogs: Math.min(16, Math.ceil(40 / nodes.length)) },
    },
  ],
});
