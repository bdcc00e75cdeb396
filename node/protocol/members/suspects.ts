/**
 * Defines the suspects record, in which a member of a large cluster publishes which other members it cannot reach.
 * suspicions.ts writes and evaluates these records. The record has a reserved key, which only its author (the watcher)
 * may write:
 *
 *     key      \0aethel/<watcher>/suspects
 *     value    {"version":1,"suspects":{"<member>":<incarnation>,…}}
 *
 * Every member can be both a watcher and a suspect. If A suspects B, A's record names B together with B's incarnation.
 * That is the sequence number of B's own suspects record, or 0 if B has none. The suspicion counts only while it names
 * B's current incarnation. B therefore refutes all suspicions against it by writing its own record again.
 */
import { isNodeId, type NodeId } from '../ids.ts';
import { getReservedPrefix, parseReservedKeyOwner } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

/** Maps each suspected member to the incarnation in which it is suspected. */
export type Suspects = ReadonlyMap<NodeId, number>;

/**
 * The most suspects in one record. The limit is generous: a node suspects only members that it monitors. Even with two
 * thirds of the cluster unreachable, it lists only about 18.
 */
export const MAX_SUSPECTS = 64;

/** A node id has 52 characters, an incarnation has at most 16, and the JSON punctuation takes 4. */
const MAX_CHARS_PER_SUSPECT = 72;
/** An upper bound for the JSON text that surrounds the suspects. */
const MAX_ENVELOPE_CHARS = 32;
const MAX_VALUE_CHARS = MAX_ENVELOPE_CHARS + MAX_CHARS_PER_SUSPECT * MAX_SUSPECTS;
const VALUE_PREFIX = '{"version":1,"suspects":';

/** Creates the write entry with which this node publishes its suspicions. */
export function createSuspectsEntry(self: NodeId, suspects: Suspects): WriteEntry {
  return { key: `${getReservedPrefix(self)}suspects`, value: formatSuspects(suspects) };
}

/** Returns the watcher that the key of a suspects record belongs to, or null for any other reserved key. */
export function parseSuspectsKey(key: string): NodeId | null {
  return parseReservedKeyOwner(key, 'suspects');
}

/**
 * Parses the value of a suspects record. The text comes from another member, so it is accepted only if it is exactly
 * what `formatSuspects` would produce. Any other value yields no suspects.
 */
export function parseSuspects(value: string | null): Suspects {
  const suspects = new Map<NodeId, number>();
  if (value === null || value.length > MAX_VALUE_CHARS) return suspects;

  // The entries are extracted leniently. The comparison with `formatSuspects` below then validates the whole text.
  const suspectsText = value.slice(VALUE_PREFIX.length);
  for (const match of suspectsText.matchAll(/"(\w{1,64})":(\d{1,16})/g)) {
    const [, id = '', incarnation] = match;
    if (isNodeId(id)) suspects.set(id, Number(incarnation));
  }

  const isWellFormed = suspects.size <= MAX_SUSPECTS && formatSuspects(suspects) === value;
  return isWellFormed ? suspects : new Map();
}

function formatSuspects(suspects: Suspects): string {
  const suspectsJson = JSON.stringify(Object.fromEntries(suspects));
  return `${VALUE_PREFIX}${suspectsJson}}`;
}
