import * as fc from 'fast-check';
import { CODE_POINT } from '../../sim/code-point.ts';
import { ByteReader, ByteWriter, CodecError } from './codec.ts';

describe('codec', () => {
  it('reads back what it wrote', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 0xff }),
        fc.integer({ min: 0, max: 0xffff }),
        fc.integer({ min: 0, max: 0xffff_ffff }),
        fc.integer({ min: 0, max: 2 ** 48 - 1 }),
        fc.maxSafeNat(),
        fc.string({ unit: CODE_POINT }),
        fc.uint8Array(),
        fc.uint8Array({ minLength: 32, maxLength: 32 }),
        (u8, u16, u32, u48, u64, text, block, digest) => {
          const hex = Buffer.from(digest).toString('hex');
          const writer = new ByteWriter(10_000)
            .writeU8(u8)
            .writeU16(u16)
            .writeU32(u32)
            .writeU48(u48)
            .writeU64(u64);
          const bytes = writer
            .writeText16(text)
            .writeText32(text)
            .writeBlock32(block)
            .writeBytes(digest)
            .writeHex32(hex)
            .finish();
          expect(bytes.length).toBe(writer.length);
          const reader = new ByteReader(bytes);
          expect([
            reader.readU8(),
            reader.readU16(),
            reader.readU32(),
            reader.readU48(),
            reader.readU64(),
          ]).toEqual([u8, u16, u32, u48, u64]);
          expect([reader.readText16(10_000), reader.readText32(10_000)]).toEqual([text, text]);
          expect(Buffer.compare(reader.readBlock32(10_000), block)).toBe(0);
          expect(Buffer.compare(reader.readBytes(32), digest)).toBe(0);
          expect(reader.readHex32()).toBe(hex);
          reader.expectEnd();
        },
      ),
    );
  });

  it('is big-endian', () => {
    const bytes = new ByteWriter(100)
      .writeU16(0x0102)
      .writeU32(0x0304_0506)
      .writeU48(7)
      .writeU64(2 ** 53 - 1)
      .finish();
    expect(Buffer.from(bytes).toString('hex')).toBe('010203040506000000000007001fffffffffffff');
  });

  it.each([
    ['a number too large for its width', () => new ByteWriter(9).writeU8(256)],
    ['a negative number', () => new ByteWriter(9).writeU16(-1)],
    ['a fraction', () => new ByteWriter(9).writeU32(1.5)],
    ['a number that is none', () => new ByteWriter(9).writeU48(Number.NaN)],
    ['a number above the safe integers', () => new ByteWriter(9).writeU64(2 ** 53)],
    ['more bytes than allowed', () => new ByteWriter(9).writeU64(1).writeU16(1)],
    ['a text longer than its prefix can say', () => new ByteWriter(1e6).writeText16('x'.repeat(65_536))],
    ['a lone surrogate', () => new ByteWriter(99).writeText16('a\ud800b')],
    ['hex of the wrong length', () => new ByteWriter(99).writeHex32('00')],
    ['upper-case hex', () => new ByteWriter(99).writeHex32('A'.repeat(64))],
  ])('refuses to write %s', (_, write) => {
    expect(write).toThrow(CodecError);
  });

  it.each([
    ['beyond the end', '00', (reader: ByteReader) => reader.readU16()],
    ['a number above the safe integers', '0020000000000000', (reader: ByteReader) => reader.readU64()],
    ['a text that is cut off', '000541', (reader: ByteReader) => reader.readText16(9)],
    ['a text above the limit', '00024141', (reader: ByteReader) => reader.readText16(1)],
    ['a block above the limit', '000000024141', (reader: ByteReader) => reader.readBlock32(1)],
    ['overlong UTF-8', '0002c080', (reader: ByteReader) => reader.readText16(9)],
    ['a surrogate in UTF-8', '0003eda080', (reader: ByteReader) => reader.readText16(9)],
    ['past something left over', '00', (reader: ByteReader) => reader.expectEnd()],
  ])('refuses to read %s', (_, hex, read) => {
    expect(() => read(new ByteReader(Buffer.from(hex, 'hex')))).toThrow(CodecError);
  });

  it('keeps NUL and a byte order mark as they are', () => {
    const text = '\ufeffa\0b';
    expect(new ByteReader(new ByteWriter(99).writeText16(text).finish()).readText16(99)).toBe(text);
  });
});
