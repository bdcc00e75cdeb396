/**
 * Which authors a store has to remember besides the records. For most authors that a liar invents, all records are
 * live, so startup recovers their dots from the records. Including them would make the version vector 150 KB, and the
 * store rewrites it often.
 */
import type { NodeId } from '../ids.ts';
import { AUTHORS_MIN } from './options.ts';
import type { CurrentMetadata } from './metadata.ts';
import type { VersionVector } from './version-vector.ts';

/** @param livingOf dots of this author with a live record */
export function rememberedOf(
  vector: VersionVector,
  livingOf: (author: NodeId) => number,
): Pick<CurrentMetadata, 'vector' | 'needed'> {
  if (vector.authorCount < AUTHORS_MIN) return { vector, needed: vector };
  const needed = vector.ofAuthors((author) => vector.countOf(author) > livingOf(author));
  const isNeeded = (author: NodeId): boolean => needed.last(author) > 0;
  return { vector: { write: (writer, members) => vector.write(writer, members, isNeeded) }, needed };
}
