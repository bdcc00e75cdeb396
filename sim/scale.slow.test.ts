/** What is measured agrees with what is on paper. */
import { measure } from './scale-measure.ts';
import {
  beatsPerSecond,
  copiesOfBatch,
  metadataBytes,
  leastRounds,
  pollsPerSecond,
  vectorBytes,
} from './scale-formulas.ts';

const TRIAL = { nodes: 30, degree: 6, seed: 3, warmUpMs: 7_500, idleMs: 2_000, busyMs: 530, writes: 5 };

describe('a lattice of thirty nodes', () => {
  it('sends as many copies and heartbeats in a mesh as the formulas say, and brings every write everywhere', () => {
    const found = measure({ ...TRIAL, shape: 'mesh' });
    expect(found.isEverywhere).toBe(true);
    expect(found.write.batches).toBeCloseTo(copiesOfBatch(30, found.links), 6);
    // One with more links than it has neighbours sends fewer.
    expect(found.idle.beats).toBeLessThanOrEqual(beatsPerSecond(found.links, true) + 0.1);
    expect(found.idle.beats).toBeGreaterThan(0.9 * beatsPerSecond(found.links, true));
    expect(found.rounds.most).toBeGreaterThanOrEqual(leastRounds(30, found.links));
  });

  it('takes a majority of all for a majority where all have met, and of its neighbours where they have not', () => {
    expect(measure({ ...TRIAL, shape: 'all' }).majorityAcks).toBe(16);
    expect(measure({ ...TRIAL, shape: 'mesh' }).majorityAcks).toBeLessThan(16);
  });

  it('polls neighbours that it knows over HTTP only all the time, and nobody else', () => {
    const found = measure({ ...TRIAL, idleMs: 10_000, shape: 'strangers' });
    const paper = pollsPerSecond(found.links, found.strangers);
    expect(found.idle.polls).toBeGreaterThan(paper / 2);
    expect(found.idle.polls).toBeLessThan(paper * 1.5);
  });

  it('says when idle as much as it would among twice as many, where all are linked', () => {
    const [thirty, sixty] = [30, 60].map((nodes) => measure({ ...TRIAL, nodes, shape: 'all', writes: 1 }));
    expect(sixty?.idle.bytes).toBeLessThan((thirty?.idle.bytes ?? 0) * 1.3);
  });
});

it.each([
  [2, 8, 1],
  [9, 8, 1],
  [10, 8, 2],
  [65, 8, 2],
  [66, 8, 3],
])('needs to reach %i nodes over %i links each at least %i rounds', (nodes, degree, rounds) => {
  expect(leastRounds(nodes, degree)).toBe(rounds);
});

it('knows the bytes of a vector, which grow with the members up to a limit', () => {
  expect(vectorBytes(1_000) / vectorBytes(100)).toBeCloseTo(10, 1);
  expect(vectorBytes(10_000)).toEqual(vectorBytes(4_096));
});

it('knows that what a commit stores does not grow with the members', () => {
  expect(metadataBytes(300) / metadataBytes(30)).toBeCloseTo(1, 1);
});
