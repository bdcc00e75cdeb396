/** What commits store of the metadata: a store that appends the pieces knows what the node knew. */
import { testIdentity } from '../../../test/support/records.ts';
import { toNodeId, type NodeId } from '../ids.ts';
import { MetadataLog } from './metadata-log.ts';
import { decodeMetadata, selectDotsToStore, type CurrentMetadata } from './metadata.ts';
import { VersionVector } from './version-vector.ts';

describe('the pieces of the metadata', () => {
  it('add up to the head and the dots of the last commit, after every commit', () => {
    const { commit, stored, seen } = lattice(40);
    for (let n = 1; n <= 200; n += 1) {
      commit(n);
      const read = decodeMetadata(stored());
      expect(read.vector.equals(seen)).toBe(true);
      expect(read.lastCommitHash[0]).toBe(n);
      expect(read.members).toHaveLength(40);
    }
  });

  it.each([30, 300, 1_000])('take under 200 bytes per commit with %i members', (members) => {
    const { commit, stored } = lattice(members);
    const whole = commit(1).metadata.length;
    let bytes = 0;
    for (let n = 2; n <= 3 * members; n += 1) bytes += commit(n).metadata.length;
    expect(bytes / (3 * members)).toBeLessThan(200);
    expect(stored().length).toBeLessThan(2.2 * whole);
  });

  it('stay small in a small lattice whose version vector has many holes', () => {
    const { commit, stored, seen } = lattice(3);
    for (let n = 1; n <= 3_000; n += 1) seen.add({ author: nameOf(0), sequence: 2 * n });
    let bytes = 0;
    for (let n = 1; n <= 300; n += 1) bytes += commit(n).metadata.length;
    expect(bytes / 300).toBeLessThan(200);
    const read = decodeMetadata(stored());
    expect(read.vector.equals(seen)).toBe(true);
  });

  it('keep the long ranges before and after more holes than a vector may have', () => {
    const { commit, stored, seen } = lattice(3);
    const author = nameOf(0);
    const long = new VersionVector();
    for (let n = 1; n <= 100; n += 1)
      for (const from of [0, 70_000]) long.add({ author, sequence: from + n });
    for (let n = 1; n <= 30_000; n += 1) seen.add({ author, sequence: 2 * n });
    seen.join(long);
    commit(1);
    const { vector } = decodeMetadata(stored());
    expect([long.isSubsetOf(vector), vector.isSubsetOf(seen), vector.rangeCount]).toEqual([
      true,
      true,
      24_576,
    ]);
  });

  it.each<[string, number, Partial<CurrentMetadata>]>([
    ['the lattice is small', 16, {}],
    ['a member has changed', 40, { membersRevision: 1 }],
    ['collected tombstones were forgotten', 40, { newestForgottenWallMs: 9 }],
  ])('are the whole when %s', (_, members, change) => {
    const { commit } = lattice(members);
    commit(1);
    expect(commit(2, change).appendOffset).toBeUndefined();
  });

  it('may be appended twice, as by a commit that is tried again', () => {
    const { commit, stored, seen } = lattice(40);
    commit(1);
    const { metadata } = commit(2);
    const read = decodeMetadata(Buffer.concat([stored(), metadata]));
    expect(read.vector.equals(seen)).toBe(true);
  });

  it('name an author that the whole left out, once a record of that author is replaced', () => {
    const { commit, stored } = lattice(40);
    const all = new VersionVector();
    for (let n = 100; n < 400; n += 1) all.add({ author: nameOf(n), sequence: 1 });
    const has = (): boolean => decodeMetadata(stored()).vector.has({ author: nameOf(100), sequence: 1 });
    commit(
      1,
      selectDotsToStore(all, () => 1),
    );
    expect(has()).toBe(false);
    expect(
      commit(
        2,
        selectDotsToStore(all, (author) => Number(author !== nameOf(100))),
      ).appendOffset,
    ).toBeDefined();
    expect(has()).toBe(true);
  });
});

/** Every member has written once. Then each commit brings one record. */
function lattice(count: number) {
  const ids = Array.from({ length: count }, (_, i) => nameOf(i));
  const members = ids.map((id) => ({ id, silentMs: 0, lastSeenAtMs: 0 }));
  const seen = new VersionVector();
  for (const author of ids) seen.add({ author, sequence: 1 });
  const log = new MetadataLog();
  let stored: Uint8Array = new Uint8Array();
  const commit = (n: number, change: Partial<CurrentMetadata> = {}) => {
    const author = ids[n % count] ?? testIdentity(1).id;
    seen.add({ author, sequence: seen.getLastSequence(author) + 1 });
    const lastCommitHash = new Uint8Array(32).fill(n);
    const vector = seen.clone();
    const piece = log.createUpdate({
      lastCommitHash,
      newestForgottenWallMs: 0,
      vector,
      requiredDots: vector,
      members,
      membersRevision: 0,
      ...change,
    });
    if (piece.appendOffset !== undefined) expect(piece.appendOffset).toBe(stored.length);
    stored = piece.appendOffset === undefined ? piece.metadata : Buffer.concat([stored, piece.metadata]);
    return piece;
  };
  return { commit, stored: () => stored, seen };
}

function nameOf(n: number): NodeId {
  const key = Buffer.alloc(32);
  key.writeUInt32BE(n + 1);
  return toNodeId(key);
}
