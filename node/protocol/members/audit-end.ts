/**
 * Defines the record in which a node publishes the hash of the last line of its audit log (observe/audit-log.ts). All
 * members replicate the record, so anybody can detect that lines were cut from the end of the log file.
 *
 * The record has a reserved key, which only the node itself may write (state/reserved.ts):
 *
 *     key      \0aethel/<node>/audit
 *     value    {"version":1,"last":"<SHA-256 of the last line, hex>"}
 */
import type { NodeId } from '../ids.ts';
import { getReservedPrefix } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

/**
 * Creates the write entry that publishes the end of this node's audit log.
 *
 * @param lastLineHash The SHA-256 hash of the log's last line, as 64 hex digits.
 */
export function createAuditEndEntry(self: NodeId, lastLineHash: string): WriteEntry {
  return { key: getAuditEndKey(self), value: JSON.stringify({ version: 1, last: lastLineHash }) };
}

/** Returns the reserved key under which a node publishes the end of its audit log. */
export function getAuditEndKey(nodeId: NodeId): string {
  return `${getReservedPrefix(nodeId)}audit`;
}

/** Extracts the hash of the last line from the record's value. Returns null if there is no value or it has no hash. */
export function parseAuditEndHash(value: string | null | undefined): string | null {
  const match = /"last":"([0-9a-f]{64})"/.exec(value ?? '');
  return match?.[1] ?? null;
}
