/**
 * Connections to one server, each with one request in flight. As many are opened as requests run at a time, so a client
 * that waits for each answer has a connection of its own.
 */
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';

/** How a protocol puts requests on the wire and finds the answers in what arrives. */
export interface Protocol<Request, Answer> {
  /** What a client says first. @param connection a number that no other connection has */
  greet(connection: number): string;
  write(request: Request, connection: number): string;
  /** @returns null while the answer is incomplete; without `answer`, the bytes are to be skipped */
  read(received: Buffer): { readonly answer?: Answer; readonly bytes: number } | null;
}

export class Pool<Request, Answer> {
  readonly #port: number;
  readonly #protocol: Protocol<Request, Answer>;
  readonly #ca: string | undefined;
  readonly #idle: Connection<Request, Answer>[] = [];
  readonly #all = new Set<Connection<Request, Answer>>();
  #isClosed = false;

  /**
   * @param port on 127.0.0.1
   * @param ca the CA of the server's certificate; absent: no TLS
   */
  constructor(port: number, protocol: Protocol<Request, Answer>, ca?: string) {
    this.#ca = ca;
    this.#port = port;
    this.#protocol = protocol;
  }

  /** @throws when the connection breaks before the answer */
  async ask(request: Request): Promise<Answer> {
    const connection = this.#takeIdle() ?? (await this.#open());
    const answer = await connection.ask(request);
    this.#idle.push(connection);
    return answer;
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#all) connection.close();
  }

  /** Servers close connections that were idle for long. */
  #takeIdle(): Connection<Request, Answer> | undefined {
    let connection = this.#idle.pop();
    while (connection?.isClosed === true) connection = this.#idle.pop();
    return connection;
  }

  async #open(): Promise<Connection<Request, Answer>> {
    const to = { port: this.#port, host: '127.0.0.1' };
    const socket = this.#ca === undefined ? net.connect(to) : tls.connect({ ...to, ca: this.#ca });
    await once(socket.setNoDelay(), this.#ca === undefined ? 'connect' : 'secureConnect');
    const connection = new Connection(socket, this.#protocol);
    if (this.#isClosed) connection.close();
    else this.#all.add(connection);
    return connection;
  }
}

let connections = 0;

class Connection<Request, Answer> {
  readonly #number = ++connections;
  readonly #socket: net.Socket;
  readonly #protocol: Protocol<Request, Answer>;
  #received: Buffer = Buffer.alloc(0);
  #waiting: PromiseWithResolvers<Answer> | null = null;

  constructor(socket: net.Socket, protocol: Protocol<Request, Answer>) {
    this.#socket = socket;
    this.#protocol = protocol;
    socket.on('data', (bytes: Buffer) => {
      try {
        this.#take(bytes);
      } catch (error) {
        this.#waiting?.reject(error);
        socket.destroy();
      }
    });
    socket.on('error', () => undefined);
    socket.on('close', () => this.#waiting?.reject(new Error('the server closed the connection')));
    socket.write(protocol.greet(this.#number));
  }

  get isClosed(): boolean {
    return !this.#socket.writable;
  }

  async ask(request: Request): Promise<Answer> {
    if (this.isClosed) throw new Error('the server closed the connection');
    this.#waiting = Promise.withResolvers();
    this.#socket.write(this.#protocol.write(request, this.#number));
    return this.#waiting.promise;
  }

  close(): void {
    this.#socket.destroy();
  }

  #take(bytes: Buffer): void {
    this.#received = this.#received.length === 0 ? bytes : Buffer.concat([this.#received, bytes]);
    for (;;) {
      const read = this.#protocol.read(this.#received);
      if (read === null) return;
      this.#received = this.#received.subarray(read.bytes);
      if (read.answer !== undefined) this.#waiting?.resolve(read.answer);
    }
  }
}
