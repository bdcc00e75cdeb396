import { ByteWriter } from '../codec.ts';
import { decodeMetadata, encodeMetadata, clearVersionVector } from './metadata.ts';
import { testIdentity } from '../../../test/support/records.ts';
import { VersionVector } from './version-vector.ts';

const ada = testIdentity(1).id;
const ben = testIdentity(2).id;
const lastCommitHash = new Uint8Array(32).fill(5);
const members = [
  { id: ben, silentMs: 604_800_000, lastSeenAtMs: 1_767_225_600_000 },
  { id: ada, silentMs: 0, lastSeenAtMs: 0 },
];

describe('metadata', () => {
  it('is read as it was written, members in their order', () => {
    const read = decodeMetadata(
      encodeMetadata({ lastCommitHash, newestForgottenWallMs: 7, vector: vector(), members }),
    );
    expect(read.members).toEqual(members);
    expect(read.vector.has({ author: ada, sequence: 7 })).toBe(true);
    expect(read.lastCommitHash).toEqual(lastCommitHash);
    expect(read.newestForgottenWallMs).toBe(7);
  });

  it('takes a few bytes for each range of an author with many holes', () => {
    const seen = new VersionVector();
    for (let n = 1; n <= 8_000; n += 1) seen.add({ author: ada, sequence: 100 * n });
    const bytes = encodeMetadata({ lastCommitHash, newestForgottenWallMs: 7, vector: seen, members });
    expect(bytes.length).toBeLessThan(8_000 * 3);
    expect(decodeMetadata(bytes).vector.equals(seen)).toBe(true);
  });

  it('keeps its members without the version vector', () => {
    const read = decodeMetadata(
      clearVersionVector(
        encodeMetadata({ lastCommitHash, newestForgottenWallMs: 7, vector: vector(), members }),
      ),
    );
    expect(read.members).toEqual(members);
    expect(read.vector.dotCount).toBe(0);
  });

  it.each([0, 4, 6])('of version %i is refused', (version) => {
    const writer = vector().write(new ByteWriter(1_000).writeU8(version)).writeU16(0);
    expect(() => decodeMetadata(writer.finish())).toThrow(`metadata version ${version}`);
  });
});

function vector(): VersionVector {
  const seen = new VersionVector();
  seen.add({ author: ada, sequence: 7 });
  return seen;
}
