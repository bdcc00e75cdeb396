/**
 * Helpers that validate untrusted, already parsed JSON without a schema library. The proof parsers in this folder use
 * them. Every list and string has a maximum length, and unknown fields are rejected.
 *
 * Each `parse…` function throws a `CodecError` if the value is invalid. Its `label` parameter names the value in the
 * error message.
 */
import { CodecError } from '../../codec.ts';

const HEX_32_BYTES_PATTERN = /^[0-9a-f]{64}$/;
const MAX_QUOTED_LENGTH = 80;

/** Parses an object that must have exactly the given fields. */
export function parseStrictObject<Name extends string>(
  value: unknown,
  label: string,
  expectedNames: readonly Name[],
): Readonly<Record<Name, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new CodecError(`${label} is not an object`);

  const actualNames = Object.keys(value);
  const missingName = expectedNames.find((name) => !actualNames.includes(name));
  if (missingName !== undefined) throw new CodecError(`${label} has no ${missingName}`);

  const unknownName = actualNames.find((name) => !expectedNames.some((expected) => expected === name));
  if (unknownName !== undefined)
    throw new CodecError(`${label} has an unknown field ${quoteUntrustedText(unknownName)}`);

  return value as Record<Name, unknown>;
}

/** Parses an array whose length is within the given inclusive bounds. The items are not checked. */
export function parseBoundedList(
  value: unknown,
  label: string,
  minLength: number,
  maxLength: number,
): readonly unknown[] {
  if (!Array.isArray(value)) throw new CodecError(`${label} is not a list`);
  if (value.length < minLength || value.length > maxLength) {
    const expectedLength = minLength === maxLength ? maxLength : `${minLength} to ${maxLength}`;
    throw new CodecError(`${label} has ${value.length} items, not ${expectedLength}`);
  }
  return value;
}

/** Parses a string of at most `maxLength` UTF-16 code units. */
export function parseBoundedString(value: unknown, label: string, maxLength: number): string {
  if (typeof value !== 'string') throw new CodecError(`${label} is not a string`);
  if (value.length > maxLength) throw new CodecError(`${label} is longer than ${maxLength} characters`);
  return value;
}

/** Parses a string of 64 lower-case hex digits, which encode 32 bytes. */
export function parseHex32(value: unknown, label: string): string {
  if (typeof value !== 'string' || !HEX_32_BYTES_PATTERN.test(value))
    throw new CodecError(`${label} is not 64 lower-case hex digits`);
  return value;
}

/** Decodes base64. Only the canonical, padded form is accepted, so that the same bytes always have the same text. */
export function parseCanonicalBase64(value: unknown, label: string, maxBytes: number): Uint8Array {
  // Base64 encodes every 3 bytes as 4 characters.
  const maxLength = Math.ceil(maxBytes / 3) * 4;
  const text = parseBoundedString(value, label, maxLength);

  const bytes = Buffer.from(text, 'base64');
  if (bytes.toString('base64') !== text) throw new CodecError(`${label} is not canonical base64`);
  if (bytes.length > maxBytes) throw new CodecError(`${label} is longer than ${maxBytes} bytes`);
  return bytes;
}

/** Encodes bytes in the form that `parseCanonicalBase64` accepts. */
export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

/** Shortens, escapes and quotes untrusted text, so that an error message can include it. */
export function quoteUntrustedText(text: string): string {
  const shortened = text.length > MAX_QUOTED_LENGTH ? `${text.slice(0, MAX_QUOTED_LENGTH)}…` : text;
  return JSON.stringify(shortened);
}
