/**
 * The server side of sessions with members. Sessions live in memory only, so messages recorded before a restart cannot
 * be replayed: their session is unknown.
 */
import { randomBytes } from 'node:crypto';
import type { NodeId } from '../../../protocol/ids.ts';
import { welcome, type Acquaintance, type Credentials, type Welcome } from './introduction.ts';
import { ID_BYTES, isSame, SESSION_MS } from './session.ts';

/** Sessions of one member. It needs one for each URL at which it knows this node. A guess. */
const PER_MEMBER_MAX = 8;
/** All sessions, about 2 KB each. A guess: several times a large cluster. */
const SESSIONS_MAX = 4_096;
/** Limits on unfinished handshakes, and on hellos that are remembered so that replays are rejected cheaply. */
const WELCOMED_MAX = 256;
const HELLOS_MAX = 4_096;
/** The asker replaces a session at `SESSION_MS`, and may have sent a request just before. */
const KEPT_MS = SESSION_MS + 60_000;
const SWEEP_MS = 60_000;
/** Size of the replay window: how many requests may arrive out of order. An asker has eight connections. */
const WINDOW = 256;

/** A session, as the member that is asked sees it. */
export class Guest {
  readonly member: Acquaintance;
  /** of the handshake */
  readonly psk: Uint8Array;
  /** monotonic ms */
  readonly startedAt: number;
  /** for each remainder of `WINDOW`, the highest request number seen, plus one */
  readonly #seen = new Uint32Array(WINDOW);

  constructor(member: Acquaintance, psk: Uint8Array, startedAt: number) {
    this.member = member;
    this.psk = psk;
    this.startedAt = startedAt;
  }

  /** @returns false when the number was seen before, or is far behind the others */
  admits(number: number): boolean {
    const at = number % WINDOW;
    if (number < (this.#seen[at] ?? 0)) return false;
    this.#seen[at] = number + 1;
    return true;
  }
}

export class Guests {
  readonly #credentials: Credentials;
  readonly #psks: () => readonly Uint8Array[];
  readonly #now: () => number;
  readonly #hellos = new Set<string>();
  readonly #welcomed = new Map<string, Welcome>();
  /** least recently used first */
  readonly #guests = new Map<string, Guest>();
  #sweptAt = 0;

  /**
   * @param psks returns the pre-shared keys that members may use now
   * @param now monotonic ms
   */
  constructor(credentials: Credentials, psks: () => readonly Uint8Array[], now: () => number) {
    this.#credentials = credentials;
    this.#psks = psks;
    this.#now = now;
  }

  /** @returns id ‖ welcome; null when the sender does not have the cluster's key, or the hello is a replay */
  welcome(hello: Uint8Array): Uint8Array | null {
    const text = textOf(hello);
    if (this.#hellos.has(text)) return null;
    const welcomed = welcome(this.#credentials, this.#psks(), hello);
    if (welcomed === null) return null;
    limit(this.#hellos, HELLOS_MAX);
    this.#hellos.add(text);
    limit(this.#welcomed, WELCOMED_MAX);
    const id = randomBytes(ID_BYTES);
    this.#welcomed.set(textOf(id), welcomed);
    return Buffer.concat([id, welcomed.welcome]);
  }

  /**
   * @param thanks the last message of the handshake; null when the asker has already finished it
   * @returns null when the session is unknown or has expired
   */
  find(id: Uint8Array, thanks: Uint8Array | null): Guest | null {
    this.#sweep();
    const text = textOf(id);
    const guest = this.#guests.get(text) ?? (thanks && this.#admit(text, thanks));
    this.#guests.delete(text);
    if (guest === null || !this.#psks().some((psk) => isSame(psk, guest.psk))) return null;
    this.#guests.set(text, guest);
    return guest;
  }

  #admit(id: string, thanks: Uint8Array): Guest | null {
    const welcomed = this.#welcomed.get(id);
    const member = welcomed?.end(thanks) ?? null;
    if (welcomed === undefined || member === null) return null;
    this.#welcomed.delete(id);
    const own = this.#of(member.peer);
    if (own.length >= PER_MEMBER_MAX && own[0] !== undefined) this.#guests.delete(own[0]);
    limit(this.#guests, SESSIONS_MAX);
    return new Guest(member, welcomed.psk, this.#now());
  }

  #of(peer: NodeId): readonly string[] {
    return [...this.#guests].flatMap(([id, { member }]) => (member.peer === peer ? [id] : []));
  }

  #sweep(): void {
    const now = this.#now();
    if (now - this.#sweptAt < SWEEP_MS) return;
    this.#sweptAt = now;
    for (const [id, { startedAt }] of this.#guests) if (now - startedAt > KEPT_MS) this.#guests.delete(id);
  }
}

/** Makes room for one more. */
function limit(all: Set<string> | Map<string, unknown>, max: number): void {
  const [oldest] = all.keys();
  if (all.size >= max && oldest !== undefined) all.delete(oldest);
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}
