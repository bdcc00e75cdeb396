/**
 * Where the audit log of a node ends (observe/audit-log.ts). All members keep it, so truncating the file is detected.
 *
 *     key      \0aethel/<node>/audit
 *     value    {"version":1,"last":"<SHA-256 of the last line, hex>"}
 */
import type { NodeId } from '../ids.ts';
import { partOf } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

/** @param last 64 hex digits */
export function auditEndEntry(self: NodeId, last: string): WriteEntry {
  return { key: auditEndKey(self), value: JSON.stringify({ version: 1, last }) };
}

/** The reserved key under which a node signs the end of its audit log. */
export function auditEndKey(self: NodeId): string {
  return `${partOf(self)}audit`;
}

/** @returns the hash in such an entry; null: there is none */
export function auditEndIn(value: string | null | undefined): string | null {
  return /"last":"([0-9a-f]{64})"/.exec(value ?? '')?.[1] ?? null;
}
