/**
 * Reads untrusted parsed JSON without a schema library: every field is named, every list and text is bounded, unknown
 * fields are refused. Each problem is a `CodecError` that says where it is.
 */
import { CodecError } from '../../codec.ts';

const HEX_32 = /^[0-9a-f]{64}$/;

/** An object with exactly these fields. */
export function fieldsOf<Name extends string>(
  value: unknown,
  what: string,
  names: readonly Name[],
): Readonly<Record<Name, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new CodecError(`${what} is not an object`);
  const have = Object.keys(value);
  const missing = names.find((name) => !have.includes(name));
  if (missing !== undefined) throw new CodecError(`${what} has no ${missing}`);
  const unknown = have.find((name) => !names.some((known) => known === name));
  if (unknown !== undefined) throw new CodecError(`${what} has an unknown field ${quoted(unknown)}`);
  return value as Record<Name, unknown>;
}

export function listOf(value: unknown, what: string, min: number, max: number): readonly unknown[] {
  if (!Array.isArray(value)) throw new CodecError(`${what} is not a list`);
  if (value.length < min || value.length > max) {
    throw new CodecError(`${what} has ${value.length} items, not ${min === max ? max : `${min} to ${max}`}`);
  }
  return value;
}

/** @param max UTF-16 units */
export function textOf(value: unknown, what: string, max: number): string {
  if (typeof value !== 'string') throw new CodecError(`${what} is not a string`);
  if (value.length > max) throw new CodecError(`${what} is longer than ${max} characters`);
  return value;
}

/** 64 lower-case hex digits. */
export function hex32Of(value: unknown, what: string): string {
  if (typeof value !== 'string' || !HEX_32.test(value))
    throw new CodecError(`${what} is not 64 lower-case hex digits`);
  return value;
}

/** Base64 with padding in its one canonical form, so that bytes have one text. */
export function base64Of(value: unknown, what: string, bytesMax: number): Uint8Array {
  const text = textOf(value, what, Math.ceil(bytesMax / 3) * 4);
  const bytes = Buffer.from(text, 'base64');
  if (bytes.toString('base64') !== text) throw new CodecError(`${what} is not canonical base64`);
  if (bytes.length > bytesMax) throw new CodecError(`${what} is longer than ${bytesMax} bytes`);
  return bytes;
}

/** Writes what `base64Of` reads. */
export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

/** Untrusted text, shortened and escaped for a message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}…` : text);
}
