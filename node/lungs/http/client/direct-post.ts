/**
 * Sends an outer request with Node's own HTTP client. member-client.ts uses this for the requests that carry records,
 * because there is one for each write and member, and axios would double the processor time of sending it.
 *
 * The result and the errors have the fields that axios gives them, so that the caller evaluates both alike.
 */
import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { RequestOptions } from 'node:https';
import type { RequestWatch } from './request-watch.ts';

export interface DirectPost {
  /** The protocol, host, port and path of the URL. */
  readonly target: RequestOptions;
  /** The agent also takes the request through a proxy, if there is one. */
  readonly agent: Agent;
  readonly transport: RequestWatch['transport'];
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  readonly maxResponseBytes: number;
  readonly signal: AbortSignal;
}

export interface PostResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly data: Uint8Array;
  readonly request: ClientRequest;
}

/**
 * Resolves with the whole response, whatever its status.
 *
 * @throws An error with the fields `code` and `request`. The code is ERR_BAD_RESPONSE if the response is cut off or too
 *   large.
 */
export function postDirectly(post: DirectPost): Promise<PostResponse> {
  const { target, agent, transport, headers, body, maxResponseBytes, signal } = post;
  const { promise, resolve, reject } = Promise.withResolvers<PostResponse>();
  if (signal.aborted) return Promise.reject(new Error('the request was aborted'));

  const fail = (message: string, code: string | undefined): void => {
    signal.removeEventListener('abort', onAbort);
    // The error of a tunnel may be shared by several requests, so each request gets its own.
    reject(Object.assign(new Error(message), { code, request }));
    request.destroy();
  };
  const onAbort = (): void => fail('the request was aborted', 'ERR_CANCELED');

  const readResponse = (response: IncomingMessage): void => {
    const chunks: Uint8Array[] = [];
    let byteCount = 0;
    response.on('data', (chunk: Uint8Array) => {
      byteCount += chunk.length;
      if (byteCount <= maxResponseBytes) chunks.push(chunk);
      else fail(`the response exceeds ${maxResponseBytes} bytes`, 'ERR_BAD_RESPONSE');
    });
    response.on('error', () => fail('the response was cut off', 'ERR_BAD_RESPONSE'));
    response.on('end', () => {
      signal.removeEventListener('abort', onAbort);
      const data = Buffer.concat(chunks);
      resolve({ status: response.statusCode ?? 0, headers: response.headers, data, request });
    });
  };

  const request = transport.request({ ...target, method: 'POST', agent, headers }, readResponse);
  request.on('error', (error: NodeJS.ErrnoException) => fail(error.message, error.code));
  signal.addEventListener('abort', onAbort);
  request.end(body);
  return promise;
}
