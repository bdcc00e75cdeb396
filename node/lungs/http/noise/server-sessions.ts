/**
 * The server side of sessions with members. Sessions live in memory only, so messages recorded before a restart cannot
 * be replayed: their session is unknown.
 */
import { randomBytes } from 'node:crypto';
import type { NodeId } from '../../../protocol/ids.ts';
import { respond, type Credentials, type Responder, type SessionKeys } from './handshake.ts';
import { ID_BYTES, isSame, SESSION_MS } from './client-session.ts';

/** Sessions of one member. It needs one for each URL at which it knows this node. A guess. */
const PER_MEMBER_MAX = 8;
/** All sessions, about 2 KB each. A guess: several times a large cluster. */
const SESSIONS_MAX = 4_096;
/** Limits on unfinished handshakes, and on first messages that are remembered so that replays are rejected cheaply. */
const PENDING_MAX = 256;
const SEEN_MAX = 4_096;
/** The client replaces a session at `SESSION_MS`, and may have sent a request just before. */
const KEPT_MS = SESSION_MS + 60_000;
const SWEEP_MS = 60_000;
/** Size of the replay window: how many requests may arrive out of order. A client has eight connections. */
const WINDOW = 256;

/** A session, as the server sees it. */
export class ServerSession {
  readonly keys: SessionKeys;
  /** of the handshake */
  readonly psk: Uint8Array;
  /** monotonic ms */
  readonly startedAt: number;
  /** for each remainder of `WINDOW`, the highest request number seen, plus one */
  readonly #seen = new Uint32Array(WINDOW);

  constructor(keys: SessionKeys, psk: Uint8Array, startedAt: number) {
    this.keys = keys;
    this.psk = psk;
    this.startedAt = startedAt;
  }

  /** @returns false when the number was seen before, or is far behind the others */
  acceptNumber(number: number): boolean {
    const at = number % WINDOW;
    if (number < (this.#seen[at] ?? 0)) return false;
    this.#seen[at] = number + 1;
    return true;
  }
}

/** Answers handshakes, and keeps a bounded number of sessions. */
export class ServerSessions {
  readonly #credentials: Credentials;
  readonly #psks: () => readonly Uint8Array[];
  readonly #now: () => number;
  readonly #seenMessages1 = new Set<string>();
  readonly #pending = new Map<string, Responder>();
  /** least recently used first */
  readonly #sessions = new Map<string, ServerSession>();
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

  /** @returns id ‖ message 2; null when the sender does not have the cluster's key, or message 1 is a replay */
  respond(message1: Uint8Array): Uint8Array | null {
    const text = textOf(message1);
    if (this.#seenMessages1.has(text)) return null;
    const responder = respond(this.#credentials, this.#psks(), message1);
    if (responder === null) return null;
    limit(this.#seenMessages1, SEEN_MAX);
    this.#seenMessages1.add(text);
    limit(this.#pending, PENDING_MAX);
    const id = randomBytes(ID_BYTES);
    this.#pending.set(textOf(id), responder);
    return Buffer.concat([id, responder.message2]);
  }

  /**
   * @param message3 null when the client has already finished the handshake
   * @returns null when the session is unknown or has expired
   */
  find(id: Uint8Array, message3: Uint8Array | null): ServerSession | null {
    this.#sweep();
    const text = textOf(id);
    const session = this.#sessions.get(text) ?? (message3 && this.#establish(text, message3));
    this.#sessions.delete(text);
    if (session === null || !this.#psks().some((psk) => isSame(psk, session.psk))) return null;
    this.#sessions.set(text, session);
    return session;
  }

  #establish(id: string, message3: Uint8Array): ServerSession | null {
    const responder = this.#pending.get(id);
    const keys = responder?.finish(message3) ?? null;
    if (responder === undefined || keys === null) return null;
    this.#pending.delete(id);
    const own = this.#of(keys.peer);
    if (own.length >= PER_MEMBER_MAX && own[0] !== undefined) this.#sessions.delete(own[0]);
    limit(this.#sessions, SESSIONS_MAX);
    return new ServerSession(keys, responder.psk, this.#now());
  }

  #of(peer: NodeId): readonly string[] {
    return [...this.#sessions].flatMap(([id, { keys }]) => (keys.peer === peer ? [id] : []));
  }

  #sweep(): void {
    const now = this.#now();
    if (now - this.#sweptAt < SWEEP_MS) return;
    this.#sweptAt = now;
    for (const [id, { startedAt }] of this.#sessions)
      if (now - startedAt > KEPT_MS) this.#sessions.delete(id);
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
