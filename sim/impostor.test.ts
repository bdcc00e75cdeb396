import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { createImpostor } from './impostor.ts';
import { IMPERSONATION_KINDS } from './schedule.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const VICTIM = 1;

it.each(IMPERSONATION_KINDS)(
  'a write counts no %s acknowledgement of a member, and says that it refused one',
  (how) => {
    const world = new World({ ...WORLD_DEFAULTS, seed: 42 });
    const [writer, victim, liar] = startHosts(world, 42, 3) as readonly [Host, Host, Host];
    world.runTo(3_000);
    expect(written(world, writer)).toMatchObject({ ok: true, acks: 3 });

    // Only over HTTP can somebody answer in another one's name.
    world.decideDelivery = (from, to, lung) =>
      lung === 'p2p' && (from === VICTIM || to === VICTIM) ? 'drop' : 'pass';
    world.runTo(world.now + 3_000);
    victim.exchanges.impostor = createImpostor(victim, liar, how);
    expect(written(world, writer)).toMatchObject({ ok: false, reason: 'acks', acks: 2, need: 3 });
    const refused = writer.events.filter(({ event }) => event.type === 'refused');
    expect(refused[0]?.event).toMatchObject({ peer: victim.id, lung: 'http', reason: 'bad_acknowledgement' });

    victim.exchanges.impostor = null;
    expect(written(world, writer)).toMatchObject({ ok: true, acks: 3 });
  },
);

function written(world: World, writer: Host): WriteOutcome | null {
  let outcome: WriteOutcome | null = null;
  const acks = { need: 'all', timeoutMs: 1_000 } as const;
  writer.write(
    [{ key: `at ${world.now}`, value: '1' }],
    (one) => {
      outcome = one;
    },
    acks,
  );
  world.runTo(world.now + 2_000);
  return outcome;
}
