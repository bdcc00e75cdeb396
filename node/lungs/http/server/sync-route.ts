/**
 * Handles `POST /api/lattice/sync`, which carries the anti-entropy messages with which members of the cluster compare
 * and repair their states. One request together with its response is called an exchange.
 *
 * The route limits the number of concurrent exchanges, and leaves the content of the messages to the node's protocol
 * logic. It relies on noise-middleware.ts for authentication and encryption.
 */
import type { RequestHandler, Response } from 'express';
import type { NodeId } from '../../../protocol/ids.ts';
import { findRequester } from './requester.ts';
import { isSyncRequest } from '../member-protocol.ts';
import { SYNC_ROUTE_DEFAULTS, type SyncRouteOptions } from '../options.ts';
import { sendRefusal, type Refusal } from './refusals.ts';
import type { MemberRoutesDependencies } from './noise-middleware.ts';

/** The response that the protocol logic has computed for an exchange. */
interface ExchangeResponse {
  readonly bytes: Uint8Array;
  /** Must be called when the whole response has been sent. */
  readonly onSent: () => void;
}

/**
 * Creates the handler of the route. Mount it after the middleware of noise-middleware.ts. Requests for other routes
 * pass through unchanged.
 */
export function createSyncRoute(
  dependencies: Pick<MemberRoutesDependencies, 'clock' | 'sink'>,
  options: Partial<SyncRouteOptions> = {},
): RequestHandler {
  // `sink` delivers events to the protocol logic.
  const { clock, sink } = dependencies;
  const { maxExchanges, maxExchangesPerMember, timeLimitMs } = { ...SYNC_ROUTE_DEFAULTS, ...options };
  const exchangeCountByMember = new Map<NodeId, number>();
  let totalExchangeCount = 0;

  /** Counts one more running exchange of the member. Returns false instead if a limit has been reached. */
  function tryAcquireSlot(member: NodeId): boolean {
    const memberExchangeCount = exchangeCountByMember.get(member) ?? 0;
    if (totalExchangeCount >= maxExchanges || memberExchangeCount >= maxExchangesPerMember) return false;

    totalExchangeCount += 1;
    exchangeCountByMember.set(member, memberExchangeCount + 1);
    return true;
  }

  function releaseSlot(member: NodeId): void {
    totalExchangeCount -= 1;

    const remainingCount = (exchangeCountByMember.get(member) ?? 1) - 1;
    if (remainingCount > 0) exchangeCountByMember.set(member, remainingCount);
    else exchangeCountByMember.delete(member);
  }

  /** Passes a request to the protocol logic as an event, and waits for the response or for a reason to refuse. */
  function dispatchRequest(
    body: Uint8Array,
    member: NodeId,
    response: Response,
  ): Promise<ExchangeResponse | Refusal> {
    return new Promise((resolve) => {
      const finish = (result: ExchangeResponse | Refusal): void => {
        cancelTimer();
        resolve(result);
      };
      const cancelTimer = clock.setTimer(timeLimitMs, () => finish('no-answer'));
      // The wait also ends if the member disconnects.
      response.once('close', () => finish('no-answer'));

      // The protocol logic calls this function with its response, or with null if it does not understand the request.
      const respond = (bytes: Uint8Array | null, onSent = (): void => undefined): void => {
        if (bytes === null) finish('not-understood');
        else finish({ bytes, onSent });
      };
      sink({
        type: 'request-received',
        peer: member,
        bytes: body,
        respond,
        isRequesterWaiting: () => !response.destroyed,
      });
    });
  }

  return async (request, response, next) => {
    if (!isSyncRequest(request)) return next();

    const requester = findRequester(response);
    if (requester === null) return sendRefusal(response, 'not-a-member');

    const { member } = requester;
    if (!tryAcquireSlot(member)) return sendRefusal(response, 'busy');

    try {
      const bodyOrRefusal = await requester.readBody(timeLimitMs);
      // A refusal is a string that names the reason.
      if (typeof bodyOrRefusal === 'string') return sendRefusal(response, bodyOrRefusal);

      const resultOrRefusal = await dispatchRequest(bodyOrRefusal, member, response);
      if (typeof resultOrRefusal === 'string') return sendRefusal(response, resultOrRefusal);

      response.status(200).setHeader('Content-Type', 'application/octet-stream');
      response.once('finish', resultOrRefusal.onSent);
      response.end(resultOrRefusal.bytes);
    } finally {
      releaseSlot(member);
    }
  };
}
