/**
 * The HTTP/1.1 client of the load generator. It shares the processors with the servers, so it uses raw sockets, which
 * cost less than node:http. It reads only responses with a Content-Length, as ours and etcd's are.
 */
import { once } from 'node:events';
import net from 'node:net';

interface Response {
  readonly status: number;
  readonly body: string;
}

/** Connections to one server. Each has one request in flight, so there are as many as requests run at a time. */
export class HttpPool {
  readonly #port: number;
  readonly #headers: string;
  readonly #idle: Connection[] = [];
  readonly #all = new Set<Connection>();
  #isClosed = false;

  /** @param port on 127.0.0.1. @param headers of every request */
  constructor(port: number, headers: Readonly<Record<string, string>> = {}) {
    this.#port = port;
    this.#headers = Object.entries(headers)
      .map(([name, value]) => `${name}: ${value}\r\n`)
      .join('');
  }

  /**
   * @param body JSON in ASCII
   * @throws when the connection breaks before the response
   */
  async request(method: 'GET' | 'PUT' | 'POST', path: string, body?: string): Promise<Response> {
    const head = `${method} ${path} HTTP/1.1\r\nhost: localhost\r\n${this.#headers}`;
    const rest =
      body === undefined
        ? '\r\n'
        : `content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
    const connection = this.#takeIdle() ?? (await this.#open());
    const response = await connection.send(head + rest);
    this.#idle.push(connection);
    return response;
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#all) connection.close();
  }

  /** Servers close connections that were idle for long. */
  #takeIdle(): Connection | undefined {
    let connection = this.#idle.pop();
    while (connection?.isClosed === true) connection = this.#idle.pop();
    return connection;
  }

  async #open(): Promise<Connection> {
    const socket = net.connect({ port: this.#port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');
    const connection = new Connection(socket);
    if (this.#isClosed) connection.close();
    else this.#all.add(connection);
    return connection;
  }
}

/** @throws unless the response is a success */
export function bodyOf({ status, body }: Response): string {
  if (status < 200 || status > 299) throw new Error(`${status}: ${body.slice(0, 200)}`);
  return body;
}

class Connection {
  readonly #socket: net.Socket;
  #received: Buffer = Buffer.alloc(0);
  #pending: PromiseWithResolvers<Response> | null = null;

  constructor(socket: net.Socket) {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => this.#receive(bytes));
    socket.on('error', (error) => this.#pending?.reject(error));
    socket.on('close', () => this.#pending?.reject(new Error('the server closed the connection')));
  }

  get isClosed(): boolean {
    return !this.#socket.writable;
  }

  async send(request: string): Promise<Response> {
    if (this.isClosed) throw new Error('the server closed the connection');
    this.#pending = Promise.withResolvers();
    this.#socket.write(request);
    return this.#pending.promise;
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(bytes: Buffer): void {
    const received = this.#received.length === 0 ? bytes : Buffer.concat([this.#received, bytes]);
    this.#received = received;
    const headEnd = received.indexOf('\r\n\r\n');
    if (headEnd < 0) return;
    const head = received.toString('latin1', 0, headEnd);
    const length = /\r\ncontent-length: (\d+)/i.exec(head)?.[1];
    if (length === undefined) {
      this.#socket.destroy(new Error(`a response without a length: ${head}`));
      return;
    }
    const end = headEnd + 4 + Number(length);
    if (received.length < end) return;
    this.#received = received.subarray(end);
    this.#pending?.resolve({
      status: Number(head.slice(9, 12)),
      body: received.toString('utf8', headEnd + 4, end),
    });
  }
}
