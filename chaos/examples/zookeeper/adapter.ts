/**
 * An example adapter, which lets the chaos lab use ZooKeeper as a key-value store. The lab loads it through
 * ./target.yml. Each key is a znode (an entry in ZooKeeper's tree) directly under the root.
 *
 * The ZooKeeper clients on npm need a compiler or are no longer maintained. They also switch to another server by
 * themselves, whereas the lab must choose the server for each call. This file therefore implements the three requests
 * that it needs from ZooKeeper's binary protocol, and keeps one session for each server.
 *
 * @see zookeeper-jute/src/main/resources/zookeeper.jute
 */
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import type { Adapter, AdapterCall } from 'aethel-chaos';

const OPCODES = { create: 1, getData: 4, setData: 5 } as const;
const RESULT_CODES = { ok: 0, noNode: -101, nodeExists: -110 } as const;

const PROTOCOL_VERSION = 0;
const SESSION_TIMEOUT_MS = 10_000;
const SESSION_PASSWORD_BYTES = 16;
/** Makes `setData` overwrite a znode whatever its current version is. */
const ANY_VERSION = -1;
const ALL_PERMISSIONS = 31;
/** The flags for creating an ordinary znode, which outlives its session. */
const PERSISTENT_ZNODE_FLAGS = 0;

const INT_BYTES = 4;
const LONG_BYTES = 8;
/**
 * A response begins with the request id (xid, an int), the transaction id (zxid, a long) and the result code (an int).
 */
const RESULT_CODE_OFFSET = INT_BYTES + LONG_BYTES;
const RESPONSE_HEADER_BYTES = RESULT_CODE_OFFSET + INT_BYTES;

export const adapter = {
  read: async (call) => {
    const path = encodeString(`/${call.key}`);
    const noWatchFlag = Buffer.of(0);
    const { code, body } = await sendRequest(
      call,
      OPCODES.getData,
      [path, noWatchFlag],
      [RESULT_CODES.noNode],
    );
    if (code === RESULT_CODES.noNode) return null;

    const valueLength = body.readInt32BE(0);
    return body.toString('utf8', INT_BYTES, INT_BYTES + valueLength);
  },

  /** Tries to create the znode, and overwrites its data if it already exists. */
  write: async (call, value) => {
    const pathAndValue = [encodeString(`/${call.key}`), encodeString(value)];
    // The access control list has one entry, which grants all permissions to everybody.
    const openAccessList = [
      encodeInt(1),
      encodeInt(ALL_PERMISSIONS),
      encodeString('world'),
      encodeString('anyone'),
    ];
    const createFields = [...pathAndValue, ...openAccessList, encodeInt(PERSISTENT_ZNODE_FLAGS)];
    const { code } = await sendRequest(call, OPCODES.create, createFields, [RESULT_CODES.nodeExists]);

    if (code === RESULT_CODES.nodeExists)
      await sendRequest(call, OPCODES.setData, [...pathAndValue, encodeInt(ANY_VERSION)], []);
    return true;
  },
} satisfies Adapter;

const sessionsByServerName = new Map<string, Session>();

/**
 * Sends a request to the server of this call, and returns the result code and the body of the response.
 *
 * @param expectedErrorCodes the error codes that the caller handles. Any other error code makes this function throw.
 */
async function sendRequest(
  call: AdapterCall,
  opcode: number,
  fields: readonly Buffer[],
  expectedErrorCodes: readonly number[],
) {
  const { node: server, signal } = call;
  signal.throwIfAborted();
  const existingSession = sessionsByServerName.get(server.name);
  const session = existingSession?.isOpen === true ? existingSession : new Session(server.endpoint());
  sessionsByServerName.set(server.name, session);

  // Responses arrive in the order of the requests, so a request without a response would block all later requests. The
  // session is therefore closed when the lab stops waiting.
  const closeSession = (): void => session.close();
  signal.addEventListener('abort', closeSession);
  const response = await session
    .request(opcode, fields)
    .finally(() => signal.removeEventListener('abort', closeSession));

  const code = response.readInt32BE(RESULT_CODE_OFFSET);
  if (code !== RESULT_CODES.ok && !expectedErrorCodes.includes(code))
    throw new Error(`ZooKeeper's error ${code}`);
  return { code, body: response.subarray(RESPONSE_HEADER_BYTES) };
}

/** A connection to one server. Each message is sent as a frame, which is a length followed by that many bytes. */
class Session {
  readonly #socket: Socket;
  /** One entry for each request that has no response yet, in the order in which the requests were sent. */
  readonly #pendingResponses: PromiseWithResolvers<Buffer>[] = [];
  readonly #handshake: Promise<Buffer>;
  /** The received bytes that do not form a complete frame yet. */
  #receiveBuffer = Buffer.alloc(0);
  #lastRequestId = 0;

  constructor(endpoint: { readonly host: string; readonly port: number }) {
    this.#socket = connect({ ...endpoint, noDelay: true }).unref();
    this.#socket.on('data', (bytes: Buffer) => this.#handleData(bytes));
    // Every error is followed by the event `close`, which rejects the pending requests.
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      for (const { reject } of this.#pendingResponses.splice(0))
        reject(new Error('the connection was closed'));
    });

    // A new client has seen no transaction and has no session yet, so these fields of the handshake are all zeros.
    const lastSeenTransactionId = Buffer.alloc(LONG_BYTES);
    const sessionId = Buffer.alloc(LONG_BYTES);
    const sessionPassword = Buffer.alloc(SESSION_PASSWORD_BYTES);
    this.#handshake = this.#sendFrame([
      encodeInt(PROTOCOL_VERSION),
      lastSeenTransactionId,
      encodeInt(SESSION_TIMEOUT_MS),
      sessionId,
      encodeInt(sessionPassword.length),
      sessionPassword,
    ]);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Sends a request, and returns the response including its header. */
  async request(opcode: number, fields: readonly Buffer[]): Promise<Buffer> {
    await this.#handshake;
    this.#lastRequestId += 1;
    return this.#sendFrame([encodeInt(this.#lastRequestId), encodeInt(opcode), ...fields]);
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Sends the fields as one frame, and returns the payload of the frame that the server sends in response. */
  async #sendFrame(fields: readonly Buffer[]): Promise<Buffer> {
    if (!this.isOpen) throw new Error('the connection was closed');

    const response = Promise.withResolvers<Buffer>();
    const payload = Buffer.concat(fields);
    this.#pendingResponses.push(response);
    this.#socket.write(Buffer.concat([encodeInt(payload.length), payload]));
    return response.promise;
  }

  /** Passes each complete frame to the oldest pending request. */
  #handleData(bytes: Buffer): void {
    this.#receiveBuffer = Buffer.concat([this.#receiveBuffer, bytes]);

    while (this.#receiveBuffer.length >= INT_BYTES) {
      const frameEnd = INT_BYTES + this.#receiveBuffer.readInt32BE(0);
      if (this.#receiveBuffer.length < frameEnd) return;

      const payload = this.#receiveBuffer.subarray(INT_BYTES, frameEnd);
      this.#pendingResponses.shift()?.resolve(payload);
      this.#receiveBuffer = this.#receiveBuffer.subarray(frameEnd);
    }
  }
}

function encodeInt(value: number): Buffer {
  const bytes = Buffer.alloc(INT_BYTES);
  bytes.writeInt32BE(value);
  return bytes;
}

/** Encodes a string as its length in bytes, followed by its UTF-8 bytes. */
function encodeString(value: string): Buffer {
  return Buffer.concat([encodeInt(Buffer.byteLength(value)), Buffer.from(value)]);
}
