/** Creates the requests of a small project, as the recording of a sweep would see them. */
import { crc32 } from 'node:zlib';
import type { MessageDescription } from '../../core/link.ts';
import type { RecordedRequest } from '../../search/plan/message-types.ts';

export const LAYOUT = {
  nodes: ['api-1', 'api-2', 'db'],
  servers: ['api-1', 'api-2'],
  services: new Map([
    ['api', ['api-1', 'api-2']],
    ['db', ['db']],
  ]),
  ports: ['sql'],
};

/** Creates a request from api-1 to db in an unknown protocol. */
export function createRequest(text: string, index: number): RecordedRequest {
  const link = { from: 'api-1', to: 'db', role: 'sql' };
  return {
    ...link,
    text,
    bytes: text.length,
    fingerprint: crc32(text),
    at: 0,
    connection: 1,
    index,
    isAfterReconnect: false,
    isBetweenCalls: false,
    response: 'complete',
  };
}

/** Creates a request that one of the proxy's protocols has parsed. */
export function createParsedRequest(
  name: string,
  fields: Partial<MessageDescription> = {},
  index = 20,
): RecordedRequest {
  const isHttp = name.includes(' /');
  const text = isHttp ? `${name} HTTP/1.1\r\n` : '';
  return { ...createRequest(text, index), message: { name, kind: 'read', errors: [], isHttp, ...fields } };
}

/** Creates a successful HTTP request of the workload, such as `POST /orders/7/pay`, which the lab can copy. */
export function createWrite(line: string, fields: Partial<RecordedRequest> = {}): RecordedRequest {
  const request = createParsedRequest(line.replaceAll(/\d+/g, '*'), { kind: 'write' });
  return {
    ...request,
    from: 'test',
    to: 'api-1',
    text: `${line} HTTP/1.1\r\n`,
    status: 200,
    fields: { words: [], labels: [] },
    ...fields,
  };
}
