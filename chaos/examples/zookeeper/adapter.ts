/**
 * Keys as znodes under the root. The clients on npm need a compiler or are no longer maintained, and they change to
 * another server by themselves. So this speaks the three requests that it needs, over one session for each server.
 *
 * @see zookeeper-jute/src/main/resources/zookeeper.jute
 */
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import type { Adapter, AdapterCall } from 'aethel-chaos';

const [CREATE, GET_DATA, SET_DATA] = [1, 4, 5];
const [NO_NODE, NODE_EXISTS] = [-101, -110];
const SESSION_MS = 10_000;
const ANY_VERSION = -1;
const ALL_RIGHTS = 31;
/** xid, zxid and the error code */
const HEADER_BYTES = 16;

export const adapter = {
  read: async (call) => {
    const path = text(`/${call.key}`);
    const { code, body } = await request(call, GET_DATA, [path, Buffer.of(0)], [NO_NODE]);
    return code === NO_NODE ? null : body.toString('utf8', 4, 4 + body.readInt32BE(0));
  },
  write: async (call, value) => {
    const data = [text(`/${call.key}`), text(value)];
    const everybody = [int(1), int(ALL_RIGHTS), text('world'), text('anyone')];
    const created = await request(call, CREATE, [...data, ...everybody, int(0)], [NODE_EXISTS]);
    if (created.code === NODE_EXISTS) await request(call, SET_DATA, [...data, int(ANY_VERSION)], []);
    return true;
  },
} satisfies Adapter;

/** By the name of the node. */
const sessions = new Map<string, Session>();

/** @param expected error codes that the caller understands. Rejects on any other */
async function request(
  call: AdapterCall,
  type: number,
  fields: readonly Buffer[],
  expected: readonly number[],
) {
  const { node, signal } = call;
  signal.throwIfAborted();
  const known = sessions.get(node.name);
  const session = known?.isOpen === true ? known : new Session(node.endpoint());
  sessions.set(node.name, session);
  // Answers come in order, so a request without an answer blocks all later ones.
  const giveUp = (): void => session.close();
  signal.addEventListener('abort', giveUp);
  const reply = await session.ask(type, fields).finally(() => signal.removeEventListener('abort', giveUp));
  const code = reply.readInt32BE(HEADER_BYTES - 4);
  if (code !== 0 && !expected.includes(code)) throw new Error(`ZooKeeper's error ${code}`);
  return { code, body: reply.subarray(HEADER_BYTES) };
}

class Session {
  readonly #socket: Socket;
  readonly #waiting: PromiseWithResolvers<Buffer>[] = [];
  readonly #greeted: Promise<Buffer>;
  #unread = Buffer.alloc(0);
  #xid = 0;

  constructor(endpoint: { readonly host: string; readonly port: number }) {
    this.#socket = connect({ ...endpoint, noDelay: true }).unref();
    this.#socket.on('data', (bytes) => this.#heard(bytes)).on('error', () => undefined);
    this.#socket.on('close', () => {
      for (const { reject } of this.#waiting.splice(0)) reject(new Error('the connection was closed'));
    });
    const long = Buffer.alloc(8);
    // The protocol's version, the last zxid seen, the timeout, no session and no password.
    this.#greeted = this.#send([int(0), long, int(SESSION_MS), long, int(16), Buffer.alloc(16)]);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  async ask(type: number, fields: readonly Buffer[]): Promise<Buffer> {
    await this.#greeted;
    return this.#send([int((this.#xid += 1)), int(type), ...fields]);
  }

  close(): void {
    this.#socket.destroy();
  }

  async #send(fields: readonly Buffer[]): Promise<Buffer> {
    if (!this.isOpen) throw new Error('the connection was closed');
    const answer = Promise.withResolvers<Buffer>();
    const frame = Buffer.concat(fields);
    this.#waiting.push(answer);
    this.#socket.write(Buffer.concat([int(frame.length), frame]));
    return answer.promise;
  }

  #heard(bytes: Buffer): void {
    this.#unread = Buffer.concat([this.#unread, bytes]);
    while (this.#unread.length >= 4 && this.#unread.length >= 4 + this.#unread.readInt32BE(0)) {
      const end = 4 + this.#unread.readInt32BE(0);
      this.#waiting.shift()?.resolve(this.#unread.subarray(4, end));
      this.#unread = this.#unread.subarray(end);
    }
  }
}

function int(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

function text(value: string): Buffer {
  return Buffer.concat([int(Buffer.byteLength(value)), Buffer.from(value)]);
}
