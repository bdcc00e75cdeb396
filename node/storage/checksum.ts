/**
 * A checksum in front of every stored value, so that damage is found on reading. CRC-32 over the serial number and the
 * bytes also finds a value under the wrong serial. It protects against bad disks, not against forgers; records carry
 * signatures.
 *
 *   stored = crc32(serial as float64, bytes) as uint32 big-endian ++ bytes
 */
import { crc32 } from 'node:zlib';

export const CHECKSUM_BYTES = 4;
/** Damaged content changes so few bits of its checksum in one case of 100,000. */
const FLIPPED_BITS_MAX = 4;

/** The value to store under this serial: a new buffer. */
export function withChecksum(serial: number, bytes: Uint8Array): Buffer {
  const stored = Buffer.allocUnsafe(CHECKSUM_BYTES + bytes.length);
  stored.writeUInt32BE(checksum(serial, bytes));
  stored.set(bytes, CHECKSUM_BYTES);
  return stored;
}

/** @returns the content, or null when it is not what was stored under this serial */
export function checkedContent(serial: number, stored: Uint8Array): Uint8Array | null {
  if (stored.length < CHECKSUM_BYTES) return null;
  const bytes = contentOf(stored);
  return storedChecksumOf(stored) === checksum(serial, bytes) ? bytes : null;
}

/** The checksum of a stored value, unchecked. */
export function storedChecksumOf(stored: Uint8Array): number {
  let sum = 0;
  for (let at = 0; at < CHECKSUM_BYTES; at++) sum = sum * 256 + (stored[at] ?? 0);
  return stored.length < CHECKSUM_BYTES ? 0 : sum;
}

/**
 * The checksum that a value was stored with, although it may be damaged. If the stored checksum and that of the content
 * differ in a few bits, those bits of the stored one have flipped. If they differ in many, the content is damaged.
 */
export function originalChecksumOf(serial: number, stored: Uint8Array): number {
  const claimed = storedChecksumOf(stored);
  const computed = checksum(serial, contentOf(stored));
  let flipped = 0;
  for (let bits = claimed ^ computed; bits !== 0; bits >>>= 1) flipped += bits & 1;
  return flipped <= FLIPPED_BITS_MAX ? computed : claimed;
}

/** The content of a stored value, unchecked. */
export function contentOf(stored: Uint8Array): Uint8Array {
  return stored.subarray(CHECKSUM_BYTES);
}

const head = Buffer.alloc(8);

function checksum(serial: number, bytes: Uint8Array): number {
  head.writeDoubleBE(serial);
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
