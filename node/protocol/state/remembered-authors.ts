/**
 * Which authors a store has to remember beside the records. Of most authors that a liar invents, all records live, and
 * a start learns their dots from the records again. With them, a version vector would have 150 KB, and the store writes
 * it again and again.
 */
import type { NodeId } from '../ids.ts';
import type { CurrentKnowledge } from './knowledge.ts';
import type { VersionVector } from './version-vector.ts';

/** Fewer are written without a look. Honest clusters have fewer. */
const AUTHORS_MIN = 256;

/** @param livingOf dots of this author with a live record */
export function rememberedOf(
  vector: VersionVector,
  livingOf: (author: NodeId) => number,
): Pick<CurrentKnowledge, 'vector' | 'needed'> {
  if (vector.authorCount < AUTHORS_MIN) return { vector, needed: vector };
  const needed = vector.ofAuthors((author) => vector.countOf(author) > livingOf(author));
  const isNeeded = (author: NodeId): boolean => needed.last(author) > 0;
  return { vector: { write: (writer, members) => vector.write(writer, members, isNeeded) }, needed };
}
