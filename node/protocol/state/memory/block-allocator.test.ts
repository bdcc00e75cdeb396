import * as fc from 'fast-check';
import { BlockAllocator, type BlockPosition } from './block-allocator.ts';

const SLAB_BYTES = 4_096;

it('keeps every block whole and bounds the waste, whatever replaces what', async () => {
  const overwrite = fc.tuple(fc.nat(60), fc.constantFrom(1, 4, 5, 97, 100, 300, 400, 3_000));
  await fc.assert(
    fc.property(fc.array(overwrite, { minLength: 300 }), (overwrites) => {
      const { blocks, write, read } = numbered();
      for (const [number, length] of overwrites) write(number, length);
      for (const [number, length] of new Map(overwrites))
        expect(read(number).equals(Buffer.alloc(length, number))).toBe(true);
      expect(blocks.heldBytes).toBeLessThanOrEqual((12 / 11) * blocks.liveBytes + 1.5 * SLAB_BYTES);
    }),
  );
});

it('moves nothing while blocks are replaced by others of about their size', () => {
  const { write, moves } = numbered();
  for (let n = 0; n < 5_000; n += 1) write((n * 97) % 250, 97 + (n % 3));
  expect(moves()).toBe(0);
});

/** Blocks that are filled with their number. A write replaces the block of that number. */
function numbered() {
  const positions: BlockPosition[] = [];
  let moves = 0;
  const moved = (to: BlockPosition, from: BlockPosition): void => {
    positions[positions.indexOf(from)] = to;
    moves += 1;
  };
  const blocks = new BlockAllocator(moved, { slabBytes: SLAB_BYTES });
  const read = (number: number): Buffer => {
    const position = positions[number] ?? NaN;
    const start = blocks.getStartOffset(position);
    return blocks.getBuffer(position).subarray(start, start + blocks.getLength(position));
  };
  const write = (number: number, length: number): void => {
    const former = positions[number];
    positions[number] = blocks.allocate(length);
    read(number).fill(number);
    if (former !== undefined) blocks.release(former);
  };
  return { blocks, write, read, moves: () => moves };
}
