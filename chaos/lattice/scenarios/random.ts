/** Random faults drawn from a seed, for any duration, under many writes. */
import { say } from '../../kernel/messages/message.ts';
import { drawFaults } from '../../scenarios/draw.ts';
import { scheduled } from '../../scenarios/scheduled.ts';

export const random = scheduled({
  name: 'random',
  says: say('scenario.random'),
  settings: {
    /** 150 bulk entries and 25 single writes a second on five nodes: 200,000 in twenty minutes */
    clients: {
      facts: { writeEveryMs: 500, readEveryMs: 100 },
      registers: { writeEveryMs: 1_000, readEveryMs: 500 },
      bank: { everyMs: 5_000 },
      shared: { everyMs: 1_000 },
      bulk: { everyMs: 1_000, size: 30 },
    },
  },
  claims: { 'mode-honesty': true, conservation: true, 'conflicts-surfaced': true },
  steps: (cast) => drawFaults(cast, ['p2p', 'p2p', 'http']),
});
