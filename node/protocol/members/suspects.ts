/**
 * A member of a large cluster signs which other members it could not reach (suspicions.ts).
 *
 *     key      \0aethel/<watcher>/suspects
 *     value    {"version":1,"suspects":{"<member>":<incarnation>,…}}
 *
 * A member's incarnation is the sequence of its own record of this kind; 0: it has none.
 */
import { isNodeId, type NodeId } from '../ids.ts';
import { partOf } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';

/** The incarnation of each suspected member. */
export type Suspects = ReadonlyMap<NodeId, number>;

/** Members in one record. A node that has lost two thirds of its cluster suspects about 18. */
export const SUSPECTS_MAX = 64;
/** A name has 52 characters, an incarnation at most 16. */
const CHARS_MAX = 32 + 72 * SUSPECTS_MAX;
const START = '{"version":1,"suspects":';

/** The write with which this node signs its suspicions. */
export function suspectsEntry(self: NodeId, suspects: Suspects): WriteEntry {
  return { key: `${partOf(self)}suspects`, value: valueOf(suspects) };
}

/** The member whose `suspects` key this is; null for any other reserved key. */
export function watcherAt(key: string): NodeId | null {
  const [, watcher = '', kind, ...more] = key.split('/');
  return kind === 'suspects' && more.length === 0 && isNodeId(watcher) ? watcher : null;
}

/** Only the exact spelling counts, because the text comes from another member. Any other value names nobody. */
export function suspectsIn(value: string | null): Suspects {
  const suspects = new Map<NodeId, number>();
  if (value === null || value.length > CHARS_MAX) return suspects;
  for (const [, id = '', incarnation] of value.slice(START.length).matchAll(/"(\w{1,64})":(\d{1,16})/g))
    if (isNodeId(id)) suspects.set(id, Number(incarnation));
  return suspects.size <= SUSPECTS_MAX && valueOf(suspects) === value ? suspects : new Map();
}

function valueOf(suspects: Suspects): string {
  return `${START}${JSON.stringify(Object.fromEntries(suspects))}}`;
}
