import * as fc from 'fast-check';
import { toNodeId, type NodeId } from '../ids.ts';
import { selectZoneAwareNeighbours, type ZonedRingParticipant } from './bridges.ts';
import { BRIDGES_PER_ZONE_PAIR, MAX_PEERS_FOR_FULL_MONITORING } from './options.ts';
import { selectRingNeighbours, computeRingPositions } from './neighbours.ts';
import { volume } from '../../../chaos/test/support/volume.ts';

const RUNS = { numRuns: volume(10, 100) };
const ALL = Array.from({ length: 60 }, (_, i) => toNodeId(new Uint8Array(32).fill(i + 1))).map((id) => ({
  id,
  ringPositions: computeRingPositions(id),
}));
/** From one zone for all to one for nearly each. */
const names = fc
  .integer({ min: 1, max: 40 })
  .map((count) => Array.from({ length: count }, (_, i) => `zone-${i}`));
const zonesOf = (some: readonly (string | null)[]): fc.Arbitrary<(string | null)[]> =>
  fc.array(fc.constantFrom(...some), { minLength: 2, maxLength: ALL.length, size: 'max' });

it('connects all members, however they are spread over zones and whoever has none', async () => {
  const spreads = names.chain((some) => zonesOf([...some, null]));
  await fc.assert(
    fc.property(spreads, (zones) => {
      const pairs = pairsOf(membersIn(zones));
      const reached = new Set([ALL[0]?.id]);
      // A member answers whoever watches it, so a pair carries both ways.
      for (const id of reached)
        for (const [a, b] of pairs) if (a.id === id || b.id === id) reached.add(a.id).add(b.id);
      expect(reached.size).toBe(zones.length);
    }),
    RUNS,
  );
});

it('is mutual and bounded where all have a zone', async () => {
  await fc.assert(
    fc.property(names.chain(zonesOf), (zones) => {
      const members = membersIn(zones);
      const pairs = pairsOf(members);
      const forth = pairs.map(([a, b]) => `${a.id} ${b.id}`);
      expect(pairs.map(([a, b]) => `${b.id} ${a.id}`).sort()).toEqual(forth.sort());
      const most = Math.max(...members.map((member) => pairs.filter(([a]) => a === member).length));
      expect(most).toBeLessThanOrEqual(MAX_PEERS_FOR_FULL_MONITORING * (1 + BRIDGES_PER_ZONE_PAIR));
    }),
    RUNS,
  );
});

it('puts two pairs between two zones, with four different ends', () => {
  const members = membersIn(ALL.map((_, i) => `zone-${i % 2}`));
  const across = pairsOf(members).filter(([a, b]) => a.zone !== b.zone);
  expect(across).toHaveLength(2 * BRIDGES_PER_ZONE_PAIR);
  expect(new Set(across.map(([a]) => a)).size).toBe(2 * BRIDGES_PER_ZONE_PAIR);
});

it.each([
  ['without a zone', [null, ...Array.from({ length: 29 }, (_, i) => `zone-${i % 3}`)]],
  ['among nine', Array.from({ length: 9 }, (_, i) => `zone-${i % 3}`)],
  ['where all share one zone', Array.from({ length: 30 }, () => 'zone')],
])('leaves the choice to the rings for a node %s', (_, zones) => {
  const [self, ...others] = membersIn(zones);
  if (self === undefined) throw new Error('no members');
  expect(selectZoneAwareNeighbours(self, others)).toEqual(selectRingNeighbours(self.ringPositions, others));
});

function membersIn(zones: readonly (string | null)[]): readonly ZonedRingParticipant[] {
  return ALL.slice(0, zones.length).map((placed, i) => ({ ...placed, zone: zones[i] ?? null }));
}

/** Who watches whom. */
function pairsOf(
  members: readonly ZonedRingParticipant[],
): readonly (readonly [ZonedRingParticipant, ZonedRingParticipant])[] {
  return members.flatMap((self) => {
    const others = members.filter((other) => other !== self);
    const chosen: ReadonlySet<NodeId> = selectZoneAwareNeighbours(self, others);
    return others.filter(({ id }) => chosen.has(id)).map((other) => [self, other] as const);
  });
}
