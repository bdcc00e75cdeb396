/**
 * The server side of the encrypted sessions that other members of the cluster open with this node. The middleware in
 * ../server/noise-middleware.ts uses this file. handshake.ts describes the three handshake messages and the pre-shared
 * key (PSK), and client-session.ts describes the format of requests.
 *
 * Sessions are kept only in memory. A request that was recorded before a restart therefore cannot be replayed
 * afterwards, because its session is unknown.
 */
import { randomBytes } from 'node:crypto';
import type { NodeId } from '../../../protocol/ids.ts';
import {
  respondToHandshake,
  type HandshakeCredentials,
  type HandshakeResponder,
  type SessionKeys,
} from './handshake.ts';
import { SESSION_ID_BYTES, areBytesEqual, SESSION_LIFETIME_MS } from './client-session.ts';

/** A member needs one session for each URL under which it knows this node. The value is an estimate. */
const MAX_SESSIONS_PER_MEMBER = 8;

/** Each session takes about 2 KB. The value is an estimate, and is several times what a large cluster needs. */
const MAX_SESSIONS = 4_096;

const MAX_PENDING_HANDSHAKES = 256;

/** This many first handshake messages are remembered, so that a replayed message can be rejected cheaply. */
const MAX_REMEMBERED_HANDSHAKES = 4_096;

/** The server keeps a session longer than the client uses it, because the client's last request may be in transit. */
const SESSION_RETENTION_MS = SESSION_LIFETIME_MS + 60_000;

/** The minimum time between two searches for expired sessions. */
const EXPIRY_CHECK_INTERVAL_MS = 60_000;

/**
 * A client numbers its requests, so that the server can reject a replayed request. This many requests may arrive out of
 * order. That is ample, because a client uses at most eight connections at a time.
 */
const REPLAY_WINDOW_SIZE = 256;

/** The keys and the replay protection of one established session. */
export class ServerSession {
  readonly keys: SessionKeys;
  /** The pre-shared key that the handshake used. */
  readonly psk: Uint8Array;
  /** The monotonic time at which the session was established. */
  readonly startedAtMs: number;
  /**
   * Remembers which request numbers have been used. The slot of a number is that number modulo the window size. Each
   * slot holds the lowest number that it still accepts, which is one more than the last number that it has accepted.
   */
  readonly #replayWindow = new Uint32Array(REPLAY_WINDOW_SIZE);

  constructor(keys: SessionKeys, psk: Uint8Array, startedAtMs: number) {
    this.keys = keys;
    this.psk = psk;
    this.startedAtMs = startedAtMs;
  }

  /**
   * Marks a request number as used.
   *
   * @returns False if the number has been used before, or is too far behind the latest numbers to be checked.
   */
  acceptRequestNumber(requestNumber: number): boolean {
    const slot = requestNumber % REPLAY_WINDOW_SIZE;
    const lowestAcceptableNumber = this.#replayWindow[slot] ?? 0;
    if (requestNumber < lowestAcceptableNumber) return false;

    this.#replayWindow[slot] = requestNumber + 1;
    return true;
  }
}

/** Responds to handshakes, and keeps a bounded number of sessions. */
export class ServerSessions {
  readonly #credentials: HandshakeCredentials;
  readonly #listAcceptedPsks: () => readonly Uint8Array[];
  readonly #getNowMs: () => number;
  readonly #seenFirstMessages = new Set<string>();
  /** The handshakes that are waiting for message 3, keyed by session id. */
  readonly #pendingHandshakes = new Map<string, HandshakeResponder>();
  /** The established sessions, keyed by session id. The least recently used session comes first. */
  readonly #sessions = new Map<string, ServerSession>();
  #lastExpiryCheckAtMs = 0;

  /**
   * Creates an empty set of sessions.
   *
   * @param listAcceptedPsks Returns the pre-shared keys that members may currently use.
   * @param getNowMs Returns the current time on the monotonic clock.
   */
  constructor(
    credentials: HandshakeCredentials,
    listAcceptedPsks: () => readonly Uint8Array[],
    getNowMs: () => number,
  ) {
    this.#credentials = credentials;
    this.#listAcceptedPsks = listAcceptedPsks;
    this.#getNowMs = getNowMs;
  }

  /**
   * Processes the first message of a handshake.
   *
   * @returns The body of the response, which is the new session id followed by message 2. Returns null if the sender
   *   does not have the cluster key, or if the message is a replay.
   */
  acceptHandshake(message1: Uint8Array): Uint8Array | null {
    const messageKey = toMapKey(message1);
    if (this.#seenFirstMessages.has(messageKey)) return null;

    const responder = respondToHandshake(this.#credentials, this.#listAcceptedPsks(), message1);
    if (responder === null) return null;

    evictOldestIfFull(this.#seenFirstMessages, MAX_REMEMBERED_HANDSHAKES);
    this.#seenFirstMessages.add(messageKey);

    evictOldestIfFull(this.#pendingHandshakes, MAX_PENDING_HANDSHAKES);
    const sessionId = randomBytes(SESSION_ID_BYTES);
    this.#pendingHandshakes.set(toMapKey(sessionId), responder);

    return Buffer.concat([sessionId, responder.message2]);
  }

  /**
   * Returns the session with the given id. If its handshake is still pending, message 3 establishes the session.
   *
   * @param message3 The last handshake message, or null if the request does not include that message.
   * @returns Null if the session is unknown, has expired, or uses a pre-shared key that is no longer accepted.
   */
  find(sessionId: Uint8Array, message3: Uint8Array | null): ServerSession | null {
    this.#removeExpiredSessions();

    const mapKey = toMapKey(sessionId);
    const session = this.#sessions.get(mapKey) ?? this.#finishHandshake(mapKey, message3);
    if (session === null) return null;

    // The session is deleted here, and inserted again if it is still valid. That marks it as the most recently used.
    this.#sessions.delete(mapKey);
    const isPskStillAccepted = this.#listAcceptedPsks().some((psk) => areBytesEqual(psk, session.psk));
    if (!isPskStillAccepted) return null;

    this.#sessions.set(mapKey, session);
    return session;
  }

  /** Creates the session of a pending handshake and makes room for it. Returns null if there is no valid message 3. */
  #finishHandshake(mapKey: string, message3: Uint8Array | null): ServerSession | null {
    const responder = this.#pendingHandshakes.get(mapKey);
    if (responder === undefined || message3 === null) return null;

    const keys = responder.finish(message3);
    if (keys === null) return null;

    this.#pendingHandshakes.delete(mapKey);
    this.#makeRoomForSession(keys.peer);
    return new ServerSession(keys, responder.psk, this.#getNowMs());
  }

  /** Evicts the least recently used sessions, so that one more session of the member stays within the limits. */
  #makeRoomForSession(member: NodeId): void {
    const memberSessionIds: string[] = [];
    for (const [sessionId, session] of this.#sessions) {
      if (session.keys.peer === member) memberSessionIds.push(sessionId);
    }

    const [leastRecentId] = memberSessionIds;
    if (memberSessionIds.length >= MAX_SESSIONS_PER_MEMBER && leastRecentId !== undefined) {
      this.#sessions.delete(leastRecentId);
    }
    evictOldestIfFull(this.#sessions, MAX_SESSIONS);
  }

  #removeExpiredSessions(): void {
    const nowMs = this.#getNowMs();
    if (nowMs - this.#lastExpiryCheckAtMs < EXPIRY_CHECK_INTERVAL_MS) return;
    this.#lastExpiryCheckAtMs = nowMs;

    for (const [sessionId, session] of this.#sessions) {
      if (nowMs - session.startedAtMs > SESSION_RETENTION_MS) this.#sessions.delete(sessionId);
    }
  }
}

/** Makes room for one more entry in a collection of limited size, by deleting the entry that was inserted first. */
function evictOldestIfFull(collection: Set<string> | Map<string, unknown>, maxSize: number): void {
  const [oldestKey] = collection.keys();
  if (collection.size >= maxSize && oldestKey !== undefined) collection.delete(oldestKey);
}

/** Converts bytes to a string without loss, because maps and sets would compare byte arrays by identity. */
function toMapKey(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}
