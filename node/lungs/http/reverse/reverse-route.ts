/**
 * Handles the pickups and replies of members that accept no incoming connections. reverse-channel.ts explains them. The
 * route relies on ../server/noise-middleware.ts for authentication and encryption.
 */
import type { RequestHandler } from 'express';
import type { NodeId } from '../../../protocol/ids.ts';
import { REPLY_PATH } from '../member-protocol.ts';
import { SYNC_ROUTE_DEFAULTS } from '../options.ts';
import { sendRefusal } from '../server/refusals.ts';
import { findRequester } from '../server/requester.ts';
import { parsePickupTarget } from './pickup.ts';
import type { ReverseChannel } from './reverse-channel.ts';

export interface ReverseRouteDependencies {
  /**
   * Returns the channel to a member that has sent a pickup or a reply, or null if this node opens no such channel. If
   * the function is omitted, there are no channels.
   */
  readonly openReverseChannel?: (member: NodeId) => ReverseChannel | null;
}

/** Creates the handler. Requests for other routes, and all requests of clients, pass through unchanged. */
export function createReverseRoute({ openReverseChannel }: ReverseRouteDependencies): RequestHandler {
  const { maxExchanges, timeLimitMs } = SYNC_ROUTE_DEFAULTS;
  /** The number of replies that are being read. Each may occupy 4 MiB, like the request of an exchange. */
  const replyCountByMember = new Map<NodeId, number>();
  const changeReplyCount = (member: NodeId, difference: number): void => {
    const count = (replyCountByMember.get(member) ?? 0) + difference;
    if (count > 0) replyCountByMember.set(member, count);
    else replyCountByMember.delete(member);
  };
  const hasRoomForReply = (member: NodeId): boolean => {
    const totalCount = [...replyCountByMember.values()].reduce((sum, count) => sum + count, 0);
    // One member must not be able to block the replies of all others.
    return totalCount < maxExchanges && (replyCountByMember.get(member) ?? 0) < maxExchanges / 2;
  };

  return async (request, response, next) => {
    const requester = findRequester(response);
    if (requester === null) return next();
    const pickup = parsePickupTarget(request.url);
    if (pickup === null && request.url !== REPLY_PATH) return next();

    const { member } = requester;
    const channel = openReverseChannel?.(member) ?? null;
    if (channel === null) return sendRefusal(response, 'not-understood');

    if (pickup !== null) {
      const endPickup = channel.handlePickup(pickup, (numberedRequest) => {
        response.status(numberedRequest === null ? 204 : 200).end(numberedRequest);
      });
      response.once('close', endPickup);
      return;
    }

    if (!hasRoomForReply(member)) return sendRefusal(response, 'busy');
    changeReplyCount(member, 1);
    const bodyOrRefusal = await requester.readBody(timeLimitMs).finally(() => changeReplyCount(member, -1));
    if (typeof bodyOrRefusal === 'string') return sendRefusal(response, bodyOrRefusal);

    channel.handleReply(bodyOrRefusal);
    response.status(200).end();
  };
}
