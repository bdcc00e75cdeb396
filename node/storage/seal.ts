/**
 * A checksum in front of every stored value, so that damage is found on reading. CRC-32 over the slot number and the
 * bytes also finds a value under the wrong slot. It protects against bad disks, not against forgers; records carry
 * signatures.
 *
 *   sealed = crc32(slot as float64, bytes) as uint32 big-endian ++ bytes
 */
import { crc32 } from 'node:zlib';

const CHECKSUM_BYTES = 4;
/** Damaged content changes so few bits of its checksum in one case of 100,000. */
const FLIPPED_BITS_MAX = 4;

export function seal(slot: number, bytes: Uint8Array): Buffer {
  const sealed = Buffer.allocUnsafe(CHECKSUM_BYTES + bytes.length);
  sealed.writeUInt32BE(checksum(slot, bytes));
  sealed.set(bytes, CHECKSUM_BYTES);
  return sealed;
}

/** @returns the content, or null when it is not what was sealed under this slot */
export function unseal(slot: number, sealed: Uint8Array): Uint8Array | null {
  if (sealed.length < CHECKSUM_BYTES) return null;
  const bytes = contentOf(sealed);
  return sealOf(sealed) === checksum(slot, bytes) ? bytes : null;
}

/** The checksum of a sealed value, unchecked. */
export function sealOf(sealed: Uint8Array): number {
  let seal = 0;
  for (let at = 0; at < CHECKSUM_BYTES; at++) seal = seal * 256 + (sealed[at] ?? 0);
  return sealed.length < CHECKSUM_BYTES ? 0 : seal;
}

/**
 * The checksum that a value was sealed with, although it may be damaged. If the stored checksum and that of the content
 * differ in a few bits, those bits of the stored one have flipped. If they differ in many, the content is damaged.
 */
export function writtenSealOf(slot: number, sealed: Uint8Array): number {
  const stored = sealOf(sealed);
  const computed = checksum(slot, contentOf(sealed));
  let flipped = 0;
  for (let bits = stored ^ computed; bits !== 0; bits >>>= 1) flipped += bits & 1;
  return flipped <= FLIPPED_BITS_MAX ? computed : stored;
}

/** The content of a sealed value, unchecked. */
export function contentOf(sealed: Uint8Array): Uint8Array {
  return sealed.subarray(CHECKSUM_BYTES);
}

const head = Buffer.alloc(8);

function checksum(slot: number, bytes: Uint8Array): number {
  head.writeDoubleBE(slot);
  return crc32(bytes, headChecksum());
}

/** As `crc32(head)`. For eight bytes the call into zlib takes longer than the sum. */
function headChecksum(): number {
  let crc = 0xffff_ffff;
  for (let i = 0; i < head.length; i++) {
    crc = (crc >>> 8) ^ (CRC_OF_BYTE[(crc ^ (head[i] ?? 0)) & 0xff] ?? 0);
  }
  return ~crc >>> 0;
}

/** CRC-32 as in ISO 3309, bit by bit, the lowest bit first. */
const CRC_OF_BYTE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 1 ? (crc >>> 1) ^ 0xedb8_8320 : crc >>> 1;
  return crc;
});
