/** Records the requests between the services of a project, from which a sweep derives its fault points. */
import { crc32 } from 'node:zlib';
import { observeRequests } from '../../compose/request-observer.ts';
import type { ObservedRequest } from '../../compose/request-observer.ts';
import type { Cluster } from '../../core/cluster.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import { readShape } from '../../workloads/effects/http-text.ts';
import { isCopyable } from '../../workloads/races/http-copies.ts';
import type { RecordedRequest } from './message-types.ts';

export interface RequestRecorderOptions {
  /** Whether all open connections are closed first, so that their handshakes recur. Default: false. */
  readonly closesConnections?: boolean;
  /** Returns whether the workload has no open call at this moment. Default: it always has one. */
  readonly isWorkloadIdle?: () => boolean;
}

const MAX_RECORDED_TEXT_LENGTH = 500;

/** Passes each request to `onRequest` until the result is disposed of. */
export function recordRequests(
  cluster: Cluster,
  onRequest: (request: RecordedRequest) => void,
  { closesConnections = false, isWorkloadIdle = () => false }: RequestRecorderOptions = {},
): Promise<AsyncDisposable> {
  const createEntry = (request: ObservedRequest): RecordedRequest => {
    const entry = {
      ...request,
      text: request.text.slice(0, MAX_RECORDED_TEXT_LENGTH),
      fingerprint: crc32(request.text),
      at: performance.now(),
      isAfterReconnect: closesConnections,
      isBetweenCalls: isWorkloadIdle(),
      ...(isCopyable(request) && readShape(request.text)),
    };
    onRequest(entry);
    return entry;
  };
  return observeRequests(cluster, createEntry, { closesConnections });
}

/** The names of fault points must not depend on which values are private, so each value keeps its length. */
export function redactRequest(request: RecordedRequest, secrets: Secrets): RecordedRequest {
  const { text, message } = request;
  if (message === undefined) return { ...request, text: secrets.disguise(text) };

  // Only a path can contain a value. The name of a table stays, even if a password happens to be the same word.
  const name = message.isHttp ? secrets.maskInRoute(message.name) : message.name;
  return { ...request, text: secrets.disguise(text), message: { ...message, name } };
}
