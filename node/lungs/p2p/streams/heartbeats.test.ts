import * as fc from 'fast-check';
import type { Digest } from '../../../protocol/ids.ts';
import { vectors } from '../../../test/support/version-vectors.ts';
import { MAX_HEARTBEAT_BYTES, decodeHeartbeat, encodeHeartbeat } from './heartbeats.ts';
import { FrameError } from '../../../errors.ts';

const time = fc.double({ min: 0, max: 1e12, noNaN: true });
const beats = fc.record({
  sequence: fc.integer({ min: 1, max: 0xffff_ffff }),
  sentMs: time,
  echo: fc.option(fc.record({ sentMs: time, holdMs: time })),
  beacon: fc.record({
    root: fc
      .uint8Array({ minLength: 32, maxLength: 32 })
      .map((bytes) => Buffer.from(bytes).toString('hex') as Digest),
    records: fc.integer({ min: 0, max: 2 ** 48 - 1 }),
    wallMs: fc.option(fc.integer({ min: 1, max: 2 ** 48 - 1 })),
    isWatching: fc.boolean(),
    isResting: fc.boolean(),
    isHealing: fc.boolean(),
  }),
  part: fc.option(fc.record({ dots: vectors, isAddition: fc.boolean(), hasMore: fc.boolean() })),
});

describe('a beat on the wire', () => {
  it('reads back as written', async () => {
    await fc.assert(
      fc.property(beats, (beat) => expect(decodeHeartbeat(encodeHeartbeat(beat))).toEqual(beat)),
    );
  });

  it('says that its sender is lazy, and keeps the other flags', async () => {
    const lazy = beats.map((beat) => ({ ...beat, beacon: { ...beat.beacon, isLazy: true } }));
    await fc.assert(
      fc.property(lazy, (beat) => expect(decodeHeartbeat(encodeHeartbeat(beat))).toEqual(beat)),
    );
  });

  it('is decoded or refused, whatever the bytes', async () => {
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array({ minLength: 73, maxLength: 73 }),
          fc.uint8Array({ maxLength: MAX_HEARTBEAT_BYTES }),
        ),
        (bytes) => {
          try {
            const beat = decodeHeartbeat(bytes);
            expect(Number.isFinite(beat.sentMs)).toBe(true);
          } catch (error) {
            expect(error).toBeInstanceOf(FrameError);
          }
        },
      ),
    );
  });
});
