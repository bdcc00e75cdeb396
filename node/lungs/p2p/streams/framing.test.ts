import * as fc from 'fast-check';
import { FrameError } from '../../../errors.ts';
import { FrameDecoder, encodeFrame } from './framing.ts';

describe('framing', () => {
  it('returns the bodies in order, however the bytes are split', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 }),
        fc.integer({ min: 1, max: 50 }),
        (bodies, step) => {
          const flow = Buffer.concat(bodies.map(encodeFrame));
          const decoder = new FrameDecoder(40);
          const got: Uint8Array[] = [];
          for (let at = 0; at < flow.length; at += step)
            got.push(...decoder.push(flow.subarray(at, at + step)));
          expect(got.map((body) => [...body])).toEqual(bodies.map((body) => [...body]));
        },
      ),
    );
  });

  it('refuses a length above the limit before its bytes arrive', () => {
    expect(() => new FrameDecoder(10).push(encodeFrame(new Uint8Array(11)).subarray(0, 4))).toThrow(
      FrameError,
    );
  });
});
