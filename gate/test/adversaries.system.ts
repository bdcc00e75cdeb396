/**
 * Each adversary attacks a cluster of its own. `CLUSTER` names the backend of the sound nodes (default: containers).
 *
 *     npm run test:system -- gate/test/adversaries [-t sound | -t weakened | -t NAME]
 */
import type { Backend } from 'aethel-chaos/plugin';
import { ViolationError } from './adversaries/arena.ts';
import { fight } from './adversaries/fight.ts';
import { ADVERSARIES } from './adversaries/table.ts';
import { withCheckout } from './checkout.ts';

const backend = (process.env['CLUSTER'] ?? 'containers') as Backend;

describe(`sound nodes on ${backend}`, () => {
  it.each(ADVERSARIES)('withstand $name', async (adversary) => {
    await expect(fight(adversary, backend)).resolves.toBeUndefined();
  });
});

// An attack that does not harm a node without its defence proves nothing.
describe('weakened nodes', () => {
  it.each(ADVERSARIES.filter(({ weakness }) => weakness.length > 0))('are harmed by $name', (adversary) =>
    withCheckout({ edits: adversary.weakness }, 'processes', async (build) => {
      await expect(fight(adversary, 'processes', build)).rejects.toThrow(ViolationError);
    }),
  );
});
