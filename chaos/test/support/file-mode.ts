/** Checks the permissions of a file, as far as this system has them. */
import { statSync } from 'node:fs';

/** Windows keeps only whether a file is read-only, which Node shows as the owner's permission to write. */
const KNOWN_BITS = process.platform === 'win32' ? 0o200 : 0o777;

export function expectFileMode(file: string, mode: number): void {
  expect((statSync(file).mode & KNOWN_BITS).toString(8)).toBe((mode & KNOWN_BITS).toString(8));
}
