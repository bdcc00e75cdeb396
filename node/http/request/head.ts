/**
 * The parts of a request and of its response on which a write depends. A write of a group (routes/write-groups.ts) has
 * these parts of its own, although it shares the HTTP request with other writes.
 */
import type { IncomingMessage } from 'node:http';

export type RequestHead = Pick<IncomingMessage, 'method' | 'url' | 'headers' | 'socket'>;

export interface ResponseHead {
  readonly req: RequestHead;
  setHeader(name: string, value: string): unknown;
}
