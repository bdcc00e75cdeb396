/**
 * In a large cluster, most members have no link to the author of a batch. Their acknowledgements go back the way that
 * the batch came, and each member on the way sends those that it has gathered in one message (ADR 67).
 *
 * Every acknowledgement keeps its member's signature, and only the author verifies it. A member on the way can drop or
 * corrupt one. The author then asks the signer directly.
 */
import type { NodeId } from '../ids.ts';
import { RELAYED_MAX, type Awaited, type Relayed, type SignedBy } from './batch.ts';
import { RETURN_PATHS_MAX } from './options.ts';

interface ReturnPath extends Awaited {
  /** who sent us the batch; null: it is still being verified here */
  back: NodeId | null;
  waiting: SignedBy[];
  /** how many acknowledgements were taken from each member */
  readonly counts: Map<NodeId, number>;
}

/** Acknowledgements that may wait for a batch that has not arrived here. */
const EARLY_MAX = RELAYED_MAX;

/** Gathers acknowledgements, and sends them back along the path of their batch. */
export class Relays {
  /** oldest first */
  readonly #paths = new Map<string, ReturnPath>();
  readonly #ready = new Set<ReturnPath>();
  /** ms, monotonic */
  #dueAt = Infinity;
  readonly #gatherMs: number;

  /** @param gatherMs how long the first acknowledgement waits for others */
  constructor(gatherMs: number) {
    this.#gatherMs = gatherMs;
  }

  /** The batch came from this member. @param now ms, monotonic */
  cameFrom(awaited: Awaited, member: NodeId, now: number): void {
    const path = this.#pathOf(awaited);
    path.back ??= member;
    this.#plan(path, now);
  }

  /** @param max per batch and sender: the number of members. Stops a liar from looping acknowledgements */
  offer(from: NodeId, { signatures, ...awaited }: Relayed, max: number, now: number): void {
    const path = this.#pathOf(awaited);
    const count = path.counts.get(from) ?? 0;
    const allowed = Math.min(max - count, path.back === null ? EARLY_MAX - path.waiting.length : Infinity);
    const taken = signatures.slice(0, Math.max(0, allowed));
    path.counts.set(from, count + taken.length);
    path.waiting.push(...taken);
    this.#plan(path, now);
  }

  dueInMs(now: number): number {
    return Math.max(0, this.#dueAt - now);
  }

  /** The messages to send now, each with the member from which its batch came. */
  drain(): readonly (Relayed & { readonly back: NodeId })[] {
    const messages: (Relayed & { readonly back: NodeId })[] = [];
    for (const { by, number, back, waiting } of this.#ready)
      if (back !== null)
        while (waiting.length > 0)
          messages.push({ by, number, back, signatures: waiting.splice(0, RELAYED_MAX) });
    this.#ready.clear();
    this.#dueAt = Infinity;
    return messages;
  }

  #plan(path: ReturnPath, now: number): void {
    if (path.back === null || path.waiting.length === 0) return;
    this.#ready.add(path);
    this.#dueAt = Math.min(this.#dueAt, now + this.#gatherMs);
  }

  #pathOf({ by, number }: Awaited): ReturnPath {
    const key = `${by} ${number}`;
    const known = this.#paths.get(key);
    if (known !== undefined) return known;
    const [oldest] = this.#paths.keys();
    if (oldest !== undefined && this.#paths.size >= RETURN_PATHS_MAX) this.#paths.delete(oldest);
    const path: ReturnPath = { by, number, back: null, waiting: [], counts: new Map() };
    this.#paths.set(key, path);
    return path;
  }
}
