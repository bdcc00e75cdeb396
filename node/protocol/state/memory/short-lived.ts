/**
 * Memory for millions of numbers that are needed for a moment.
 *
 * The C library returns pieces of 32 MiB and more to the system as soon as they are free. After one smaller piece is
 * freed, it keeps pieces of that size from then on: tens of MB that nobody uses. So no piece here is smaller; memory
 * that nobody writes to is never allocated by the system.
 *
 * @see mallopt(3), M_MMAP_THRESHOLD
 */
const WORDS_MIN = 2 ** 23;

/** Returns zeroed memory, possibly more than requested. */
export function shortLivedWords(length: number): Uint32Array<ArrayBuffer> {
  return new Uint32Array(Math.max(WORDS_MIN, length));
}

/** Frees the memory now instead of at the next garbage collection. Views of the same memory may be freed twice. */
export function freeNow({ buffer }: Uint32Array<ArrayBuffer> | Buffer): void {
  if (buffer instanceof ArrayBuffer && !buffer.detached) buffer.transfer(0);
}
