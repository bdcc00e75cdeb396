/**
 * A minimal HTTP/1.1 client with which the benchmarks generate load.
 *
 * The client shares the machine's CPUs with the servers that it measures, so it uses raw sockets, which need less CPU
 * time than node:http. It reads responses that have a Content-Length header, and chunked responses.
 */
import { once } from 'node:events';
import net from 'node:net';

/** The empty line between the head of an HTTP message (its first line and headers) and its body. */
const HEAD_TERMINATOR = '\r\n\r\n';
/** The position of the status code in a status line such as `HTTP/1.1 200 OK`. */
const STATUS_CODE_START = 9;
const STATUS_CODE_END = 12;
const MAX_BODY_LENGTH_IN_ERROR = 200;
const LINE_END = '\r\n';

interface HttpResponse {
  readonly status: number;
  readonly body: string;
}

/**
 * A pool of connections to one server. Each connection carries one request at a time, so the pool opens as many
 * connections as there are concurrent requests.
 */
export class HttpPool {
  readonly #port: number;
  readonly #headerLines: string;
  readonly #idleConnections: Connection[] = [];
  readonly #allConnections = new Set<Connection>();
  #isClosed = false;

  /**
   * Creates a pool that has no connections yet.
   *
   * @param port The server's port on 127.0.0.1.
   * @param headers The headers to send with every request.
   */
  constructor(port: number, headers: Readonly<Record<string, string>> = {}) {
    this.#port = port;
    this.#headerLines = formatHeaders(headers);
  }

  /**
   * Sends a request, and returns the response whatever its status is.
   *
   * @param body JSON text. It must be ASCII, because its length in characters is sent as its length in bytes.
   * @param headers Headers for this request only.
   * @throws If the connection breaks before the response has arrived.
   */
  async request(
    method: 'GET' | 'PUT' | 'POST',
    path: string,
    body?: string,
    headers?: Readonly<Record<string, string>>,
  ): Promise<HttpResponse> {
    const headerLines =
      headers === undefined ? this.#headerLines : this.#headerLines + formatHeaders(headers);
    const commonHead = `${method} ${path} HTTP/1.1\r\nhost: localhost\r\n${headerLines}`;
    const contentHeadersAndBody =
      body === undefined
        ? '\r\n'
        : `content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;

    const connection = this.#takeIdleConnection() ?? (await this.#openConnection());
    const response = await connection.send(commonHead + contentHeadersAndBody);
    this.#idleConnections.push(connection);
    return response;
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#allConnections) connection.close();
  }

  /**
   * Removes an open, idle connection from the pool and returns it, or returns undefined if there is none. Servers close
   * connections that have been idle for a long time, and this method discards those.
   */
  #takeIdleConnection(): Connection | undefined {
    let connection = this.#idleConnections.pop();
    while (connection?.isClosed === true) connection = this.#idleConnections.pop();
    return connection;
  }

  async #openConnection(): Promise<Connection> {
    const socket = net.connect({ port: this.#port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');

    const connection = new Connection(socket);
    // The pool may have been closed while the socket was connecting.
    if (this.#isClosed) connection.close();
    else this.#allConnections.add(connection);
    return connection;
  }
}

/** Returns the body of a response, and throws if the response does not have a success status. */
export function getSuccessBody(response: HttpResponse): string {
  if (response.status < 200 || response.status > 299) throw createResponseError(response);
  return response.body;
}

/** Throws unless the response of a node reports a confirmed write. An unconfirmed write has the status 202. */
export function assertWriteConfirmed(response: HttpResponse): void {
  if (response.status !== 200 && response.status !== 201) throw createResponseError(response);
}

function createResponseError({ status, body }: HttpResponse): Error {
  return new Error(`${status}: ${body.slice(0, MAX_BODY_LENGTH_IN_ERROR)}`);
}

function formatHeaders(headers: Readonly<Record<string, string>>): string {
  return Object.entries(headers)
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join('');
}

/** One TCP connection, which carries one request at a time. */
class Connection {
  readonly #socket: net.Socket;
  /** The first `#bufferedLength` bytes are the part of the response that has arrived. */
  #buffer = Buffer.alloc(0);
  #bufferedLength = 0;
  /** The promise for the response to the latest request, or null before the first request. */
  #pendingResponse: PromiseWithResolvers<HttpResponse> | null = null;

  constructor(socket: net.Socket) {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => this.#handleData(bytes));
    socket.on('error', (error) => this.#pendingResponse?.reject(error));
    socket.on('close', () => this.#pendingResponse?.reject(new Error('the server closed the connection')));
  }

  get isClosed(): boolean {
    return !this.#socket.writable;
  }

  async send(request: string): Promise<HttpResponse> {
    if (this.isClosed) throw new Error('the server closed the connection');

    this.#pendingResponse = Promise.withResolvers();
    this.#socket.write(request);
    return this.#pendingResponse.promise;
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Buffers received bytes, and resolves the pending promise once the response is complete. */
  #handleData(bytes: Buffer): void {
    const length = this.#bufferedLength + bytes.length;
    // The buffer doubles, so that a large response is not copied again for each packet.
    if (length > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], 2 * length);
    bytes.copy(this.#buffer, this.#bufferedLength);
    this.#bufferedLength = length;

    const received = this.#buffer.subarray(0, length);
    const headEnd = received.indexOf(HEAD_TERMINATOR);
    if (headEnd < 0) return;

    const head = received.toString('latin1', 0, headEnd);
    const contentLength = /\r\ncontent-length: (\d+)/i.exec(head)?.[1];
    if (contentLength === undefined && !/\r\ntransfer-encoding: chunked/i.test(head)) {
      this.#socket.destroy(new Error(`the benchmark cannot tell where this response ends: ${head}`));
      return;
    }

    const content = received.subarray(headEnd + HEAD_TERMINATOR.length);
    if (content.length < Number(contentLength ?? 0)) return;
    const body = contentLength === undefined ? joinChunks(content) : content;
    if (body === null) return;

    this.#bufferedLength = 0;
    if (/\r\nconnection: close/i.test(head)) this.#socket.end();
    this.#pendingResponse?.resolve({
      status: Number(head.slice(STATUS_CODE_START, STATUS_CODE_END)),
      body: body.toString(),
    });
  }
}

/** Decodes a chunked body (RFC 9112, section 7.1). Returns null if the body is not complete yet. */
function joinChunks(content: Buffer): Buffer | null {
  const chunks: Buffer[] = [];
  let position = 0;
  while (true) {
    const sizeEnd = content.indexOf(LINE_END, position);
    if (sizeEnd < 0) return null;

    const size = Number.parseInt(content.toString('latin1', position, sizeEnd), 16);
    if (Number.isNaN(size)) throw new Error('a chunked response is malformed');
    // Trailer fields may follow the last chunk, and an empty line ends them.
    if (size === 0) return content.includes(HEAD_TERMINATOR, sizeEnd) ? Buffer.concat(chunks) : null;

    const chunkStart = sizeEnd + LINE_END.length;
    chunks.push(content.subarray(chunkStart, chunkStart + size));
    position = chunkStart + size + LINE_END.length;
  }
}
