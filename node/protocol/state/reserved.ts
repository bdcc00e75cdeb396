/**
 * Keys that belong to the cluster itself, such as the certificates of its members (ADR 35). They are replicated, stored
 * and proved like all others, but clients cannot write them, and listings show them only when asked.
 *
 *     \0aethel/<node id>/…      only this node writes here; anybody else's record is refused
 */
import { CodecError } from '../codec.ts';
import type { NodeId } from '../ids.ts';
import { keysWithPrefix } from './key-range.ts';
import type { SignedRecord } from './record.ts';

const PREFIX = '\0aethel/';
export const RESERVED = keysWithPrefix(PREFIX);

/** Whether the key belongs to the cluster and not to clients. */
export function isReserved(key: string): boolean {
  // Called for every key that changes: the first character rules out most of them.
  return key.charCodeAt(0) === 0 && key.startsWith(PREFIX);
}

/** Where this node, and nobody else, may write. */
export function partOf(owner: NodeId): string {
  return `${PREFIX}${owner}/`;
}

/** Whether the author of a record may write its key. */
export function isInPlace({ key, dot }: Pick<SignedRecord, 'key' | 'dot'>): boolean {
  return !isReserved(key) || key.startsWith(partOf(dot.author));
}

/** Returns the entries unchanged. @throws CodecError if a key is reserved */
export function fromClient<T extends { readonly key: string }>(entries: readonly T[]): readonly T[] {
  if (entries.some(({ key }) => isReserved(key))) throw new CodecError('the key is reserved for the cluster');
  return entries;
}

/** The reserved keys of a replica that have a value. */
export class ReservedKeys {
  readonly #keys = new Set<string>();
  #changed = new Set<string>();

  get size(): number {
    return this.#keys.size;
  }

  set(key: string, hasValue: boolean): void {
    if (hasValue) this.#keys.add(key);
    else this.#keys.delete(key);
    this.#changed.add(key);
  }

  /** Keys whose records changed since the last call, the loaded ones included. */
  drainChanged(): ReadonlySet<string> {
    const changed = this.#changed;
    if (changed.size > 0) this.#changed = new Set();
    return changed;
  }
}
