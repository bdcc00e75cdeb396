/**
 * Files that a release wrote or read. Nothing regenerates them. If a test of this folder fails, the code has broken a
 * format: change the code, and leave the fixture (docs/reference/formats.md).
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export function fixture(name: string, release = '1.0'): string {
  return fileURLToPath(new URL(`${release}/${name}`, import.meta.url));
}

export function frozen<T = object>(name: string, release?: string): T {
  return JSON.parse(readFileSync(fixture(name, release), 'utf8')) as T;
}

/** A message or key of wire.json. */
export function wire(name: string): Buffer {
  const text = frozen<Record<string, string>>('wire.json')[name];
  if (text === undefined) throw new Error(`wire.json has no ${name}`);
  return Buffer.from(text, 'hex');
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

/** All keys of wire.json derive from this text. */
export const PASSPHRASE = 'Public key material of the 1.0 fixtures, just for tests';
