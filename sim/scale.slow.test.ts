/** What is measured agrees with what is on paper. */
import { measureCluster } from './scale-measurement.ts';
import {
  computeHeartbeatsPerSecond,
  computeCopiesPerBatch,
  computeMetadataBytes,
  computeMinHops,
  computePollsPerSecond,
  computeVectorBytes,
} from './scale-formulas.ts';

const TRIAL = {
  nodeCount: 30,
  degree: 6,
  seed: 3,
  warmUpMs: 7_500,
  idleMs: 2_000,
  busyMs: 530,
  writeCount: 5,
};

describe('a lattice of thirty nodes', () => {
  it('sends as many copies and heartbeats in a mesh as the formulas say, and brings every write everywhere', () => {
    const found = measureCluster({ ...TRIAL, topologyKind: 'mesh' });
    expect(found.areWritesReplicated).toBe(true);
    expect(found.perWrite.batches).toBeCloseTo(computeCopiesPerBatch(30, found.meanLinkCount), 6);
    // One with more links than it has neighbours sends fewer.
    expect(found.idle.heartbeats).toBeLessThanOrEqual(
      computeHeartbeatsPerSecond(found.meanLinkCount, true) + 0.1,
    );
    expect(found.idle.heartbeats).toBeGreaterThan(
      0.9 * computeHeartbeatsPerSecond(found.meanLinkCount, true),
    );
    expect(found.hops.max).toBeGreaterThanOrEqual(computeMinHops(30, found.meanLinkCount));
  });

  it('takes a majority of all for a majority where all have met, and of its neighbours where they have not', () => {
    expect(measureCluster({ ...TRIAL, topologyKind: 'all' }).majorityAcks).toBe(16);
    expect(measureCluster({ ...TRIAL, topologyKind: 'mesh' }).majorityAcks).toBeLessThan(16);
  });

  it('polls neighbours that it knows over HTTP only all the time, and nobody else', () => {
    const found = measureCluster({ ...TRIAL, idleMs: 10_000, topologyKind: 'strangers' });
    const paper = computePollsPerSecond(found.meanLinkCount, found.meanHttpOnlyPeerCount);
    expect(found.idle.polls).toBeGreaterThan(paper / 2);
    expect(found.idle.polls).toBeLessThan(paper * 1.5);
  });

  it('says when idle as much as it would among twice as many, where all are linked', () => {
    const [thirty, sixty] = [30, 60].map((nodeCount) =>
      measureCluster({ ...TRIAL, nodeCount, topologyKind: 'all', writeCount: 1 }),
    );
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
  expect(computeMinHops(nodes, degree)).toBe(rounds);
});

it('knows the bytes of a vector, which grow with the members up to a limit', () => {
  expect(computeVectorBytes(1_000) / computeVectorBytes(100)).toBeCloseTo(10, 1);
  expect(computeVectorBytes(10_000)).toEqual(computeVectorBytes(4_096));
});

it('knows that what a commit stores does not grow with the members', () => {
  expect(computeMetadataBytes(300) / computeMetadataBytes(30)).toBeCloseTo(1, 1);
});
