/** `POST /api/lattice/sync` carries the messages of anti-entropy between members. Mount it after `noiseMiddleware`. */
import type { RequestHandler, Response } from 'express';
import type { NodeId } from '../../../protocol/ids.ts';
import { askerOf } from './askers.ts';
import { isSync } from '../member.ts';
import { SYNC_ROUTE_DEFAULTS, type SyncRouteOptions } from '../options.ts';
import { refuse, type Refusal } from './refusals.ts';
import type { MemberModules } from './noise-middleware.ts';

interface Answered {
  readonly bytes: Uint8Array;
  readonly taken: () => void;
}

/** Handles this one route and passes every other request on. */
export function syncRoute(
  modules: Pick<MemberModules, 'clock' | 'sink'>,
  options: Partial<SyncRouteOptions> = {},
): RequestHandler {
  const { clock, sink } = modules;
  const { exchangesMax, exchangesPerMemberMax, timeLimitMs } = { ...SYNC_ROUTE_DEFAULTS, ...options };
  const running = new Map<NodeId, number>();
  let total = 0;

  return async (request, response, next) => {
    if (!isSync(request)) return next();
    const asker = askerOf(response);
    if (asker === null) return refuse(response, 'not-a-member');
    const { member } = asker;
    const ofMember = running.get(member) ?? 0;
    if (total >= exchangesMax || ofMember >= exchangesPerMemberMax) return refuse(response, 'busy');
    total += 1;
    running.set(member, ofMember + 1);
    try {
      const body = await asker.readBody(timeLimitMs);
      if (typeof body === 'string') return refuse(response, body);
      const answer = await askCore(body, member, response);
      if (typeof answer === 'string') return refuse(response, answer);
      response.status(200).setHeader('Content-Type', 'application/octet-stream');
      response.once('finish', answer.taken);
      response.end(answer.bytes);
    } finally {
      total -= 1;
      const left = (running.get(member) ?? 1) - 1;
      if (left > 0) running.set(member, left);
      else running.delete(member);
    }
  };

  function askCore(body: Uint8Array, peer: NodeId, response: Response): Promise<Answered | Refusal> {
    return new Promise((resolve) => {
      const finish = (result: Answered | Refusal): void => {
        cancel();
        resolve(result);
      };
      const cancel = clock.after(timeLimitMs, () => finish('no-answer'));
      // The asking member has disconnected.
      response.once('close', () => finish('no-answer'));
      const answer = (bytes: Uint8Array | null, taken = (): void => undefined): void =>
        finish(bytes === null ? 'not-understood' : { bytes, taken });
      sink({ type: 'request-received', peer, bytes: body, answer, isAwaited: () => !response.destroyed });
    });
  }
}
