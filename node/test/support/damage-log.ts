/** Damages one page of the log of commits in the store of a stopped node. */
import { readFileSync, writeFileSync } from 'node:fs';

const PAGE = 4_096;
/** LMDB's header, then our checksum */
const CONTENT_AT = 24 + 4;

/**
 * @param file `data.mdb`
 * @param page needs some 50 entries, so that LMDB gives it a page of its own
 */
export function damageLogPage(file: string, page: { readonly name: number; readonly number: number }): void {
  const start = Buffer.alloc(16);
  start.writeBigUInt64BE(BigInt(page.number), start.writeBigUInt64BE(BigInt(page.name)));
  const bytes = readFileSync(file);
  const copies = Array.from({ length: bytes.length / PAGE }, (_, i) => i * PAGE).filter((at) =>
    bytes.subarray(at + CONTENT_AT, at + CONTENT_AT + start.length).equals(start),
  );
  expect(copies).not.toEqual([]);
  for (const at of copies) bytes.fill(0xff, at + 100, at + 124);
  writeFileSync(file, bytes);
}
