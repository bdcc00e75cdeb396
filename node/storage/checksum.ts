/**
 * Puts a checksum in front of every value in the store, so that damage is detected when the value is read.
 *
 *     stored value = checksum (uint32, big-endian), content
 *     checksum     = CRC-32 of the serial (float64, big-endian) followed by the content
 *
 * The serial is the number under which the value is stored. Because the checksum covers the serial, it also detects a
 * value under the wrong serial. The checksum protects against bad disks. Protection against forgery comes from the
 * signatures of the records.
 */
import { crc32 } from 'node:zlib';

export const CHECKSUM_BYTES = 4;
/**
 * A stored checksum that is wrong in at most this many bits is assumed to be damaged itself. Damaged content would
 * change about half of the 32 bits. It changes 4 bits or fewer only once in 100,000 cases.
 */
const MAX_FLIPPED_BITS = 4;

/** The CRC-32 polynomial of ISO 3309, with the lowest bit first. */
const CRC_POLYNOMIAL = 0xedb8_8320;
const CRC_INITIAL_VALUE = 0xffff_ffff;
/** The standard lookup table for computing a CRC-32 one byte at a time. */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => computeCrcTableEntry(byte));

/** Holds the serial as a float64 while its checksum is computed. The buffer is reused to avoid an allocation. */
const serialBuffer = Buffer.alloc(Float64Array.BYTES_PER_ELEMENT);

/** Returns a new buffer with the checksum and the content, ready to be stored under this serial. */
export function prependChecksum(serial: number, content: Uint8Array): Buffer {
  const storedValue = Buffer.allocUnsafe(CHECKSUM_BYTES + content.length);
  storedValue.writeUInt32BE(computeChecksum(serial, content));
  storedValue.set(content, CHECKSUM_BYTES);
  return storedValue;
}

/** Returns the content of a stored value, or null if the value is damaged or belongs to another serial. */
export function getVerifiedContent(serial: number, storedValue: Uint8Array): Uint8Array | null {
  if (storedValue.length < CHECKSUM_BYTES) return null;

  const content = getUnverifiedContent(storedValue);
  const isIntact = getStoredChecksum(storedValue) === computeChecksum(serial, content);
  return isIntact ? content : null;
}

/** Returns the checksum at the start of a stored value without verifying it, or 0 if the value is too short. */
export function getStoredChecksum(storedValue: Uint8Array): number {
  if (storedValue.length < CHECKSUM_BYTES) return 0;

  // The bytes are read as a big-endian number.
  let checksum = 0;
  for (let index = 0; index < CHECKSUM_BYTES; index++) checksum = checksum * 256 + (storedValue[index] ?? 0);
  return checksum;
}

/**
 * Returns the checksum with which a value was originally stored, even if the value is damaged now. If the stored
 * checksum and the content's checksum differ in only a few bits, those bits of the stored checksum have flipped. If
 * they differ in many bits, the content is damaged and the stored checksum is right.
 */
export function recoverOriginalChecksum(serial: number, storedValue: Uint8Array): number {
  const storedChecksum = getStoredChecksum(storedValue);
  const contentChecksum = computeChecksum(serial, getUnverifiedContent(storedValue));
  const differingBitCount = countSetBits(storedChecksum ^ contentChecksum);
  return differingBitCount <= MAX_FLIPPED_BITS ? contentChecksum : storedChecksum;
}

/** Returns the content of a stored value without verifying its checksum. */
export function getUnverifiedContent(storedValue: Uint8Array): Uint8Array {
  return storedValue.subarray(CHECKSUM_BYTES);
}

function computeChecksum(serial: number, content: Uint8Array): number {
  // The second argument of `crc32` is the CRC of the bytes that come before the content.
  return crc32(content, computeSerialCrc(serial));
}

/**
 * Computes the CRC-32 of the serial's eight bytes. For so few bytes, a call into zlib would be slower than this loop.
 */
function computeSerialCrc(serial: number): number {
  serialBuffer.writeDoubleBE(serial);

  let crc = CRC_INITIAL_VALUE;
  for (let index = 0; index < serialBuffer.length; index++) {
    const tableIndex = (crc ^ (serialBuffer[index] ?? 0)) & 0xff;
    crc = (crc >>> 8) ^ (CRC_TABLE[tableIndex] ?? 0);
  }
  // The result of a CRC-32 is the inverted register, as an unsigned number.
  return ~crc >>> 0;
}

function computeCrcTableEntry(byte: number): number {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) {
    const isLowestBitSet = (crc & 1) === 1;
    crc >>>= 1;
    if (isLowestBitSet) crc ^= CRC_POLYNOMIAL;
  }
  return crc;
}

function countSetBits(value: number): number {
  let count = 0;
  for (let bits = value; bits !== 0; bits >>>= 1) count += bits & 1;
  return count;
}
