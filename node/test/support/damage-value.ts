/** Damages one value in the store of a stopped node, as a failing disk would. */
import { readFileSync, writeFileSync } from 'node:fs';

/**
 * At each copy of the value: pages that LMDB no longer uses may lie behind those that it does.
 *
 * @param file `data.mdb`
 * @param how changes the bytes from `at` on
 */
export function damageValue(file: string, value: string, how: (bytes: Buffer, at: number) => void): void {
  const bytes = readFileSync(file);
  const copies: number[] = [];
  for (let at = bytes.indexOf(value); at >= 0; at = bytes.indexOf(value, at + 1)) copies.push(at);
  expect(copies).not.toEqual([]);
  for (const at of copies) how(bytes, at + 5);
  writeFileSync(file, bytes);
}
