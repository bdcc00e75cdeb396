/** HTTP/1.1 for the load generator: what our nodes and etcd speak. Both state the length of their answers. */
import type { Protocol } from './pool.ts';

interface HttpRequest {
  readonly method: 'GET' | 'PUT' | 'POST';
  readonly path: string;
  /** JSON in ASCII */
  readonly body?: string;
  readonly token?: string | undefined;
}

interface HttpAnswer {
  readonly status: number;
  readonly body: string;
}

export const HTTP: Protocol<HttpRequest, HttpAnswer> = {
  greet: () => '',
  write({ method, path, body, token }) {
    const bearer = token === undefined ? '' : `authorization: Bearer ${token}\r\n`;
    const head = `${method} ${path} HTTP/1.1\r\nhost: localhost\r\n${bearer}`;
    if (body === undefined) return `${head}\r\n`;
    return `${head}content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  },
  read(received) {
    const end = received.indexOf('\r\n\r\n');
    if (end < 0) return null;
    const head = received.toString('latin1', 0, end);
    const length = /\r\ncontent-length: (\d+)/i.exec(head)?.[1];
    if (length === undefined) throw new Error(`an answer without a length: ${head}`);
    const bytes = end + 4 + Number(length);
    if (received.length < bytes) return null;
    return {
      answer: { status: Number(head.slice(9, 12)), body: received.toString('utf8', end + 4, bytes) },
      bytes,
    };
  },
};

/** @throws unless the answer is a success */
export function bodyOf({ status, body }: HttpAnswer): string {
  if (status < 200 || status > 299) throw new Error(`${status}: ${body.slice(0, 200)}`);
  return body;
}
