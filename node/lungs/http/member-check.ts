/**
 * Answers members on the previous version. They send unencrypted requests with a MAC and get signed answers. This node
 * never sends such requests (ADR 40). Other requests pass unchanged.
 */
import type { RequestHandler } from 'express';
import type { CountBytes } from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';
import { setAsker } from './askers.ts';
import {
  claimsMembership,
  headerOf,
  isPlainProbe,
  isState,
  isSync,
  portIn,
  trafficOf,
  verify,
} from './claims.ts';
import { HOLDER_HEADER, TWINS_HEADER } from './holders.ts';
import { IDENTITY_HEADER, isProofOf } from './identity-proof.ts';
import { acceptedOf, MAC_HEADER, steadyTime, type MemberKeys } from './member.ts';
import { Nonces } from './nonces.ts';
import { NONCE_DEFAULTS, type NonceOptions } from './options.ts';
import { outsiderCheck, type OutsiderModules } from './outsiders.ts';
import { readBody } from './read-body.ts';
import { refuse } from './refusals.ts';
import { signAnswer, type SignerModules } from './signed-answer.ts';
import { SocketBytes } from './socket-bytes.ts';

export interface MemberModules extends SignerModules, OutsiderModules {
  /** read for each request. A request is answered under the key that it used */
  readonly keys: () => MemberKeys;
  /** called when a member asks and names the port at which it answers; `host` is the address from which it connects */
  readonly onAsker?: (member: NodeId, host: string, port: number) => void;
  /** counts requests of members, headers included */
  readonly onBytes?: CountBytes;
}

/** Mount it before every route that members read. */
export function memberMiddleware(
  modules: MemberModules,
  options: Partial<NonceOptions> = {},
): RequestHandler {
  const { clock, sink, keys } = modules;
  const now = steadyTime(clock);
  const nonces = new Nonces({ ...NONCE_DEFAULTS, ...options }, now());
  const bytes = modules.onBytes === undefined ? null : new SocketBytes(modules.onBytes);
  const refusesOutsider = outsiderCheck(modules);
  return (request, response, next) => {
    const isOurs = request.method === 'GET' || isSync(request);
    if (!isOurs || !claimsMembership(request)) return next();
    const claim = verify(request, acceptedOf(keys()));
    if (claim === null) {
      sink({ type: 'refused', peer: null, what: 'peer', reason: 'a request without a valid MAC' });
      return refuse(response, 'not-a-member');
    }
    const { socket } = request;
    response.once('close', () => bytes?.take(socket, trafficOf(request, claim)));
    signAnswer(response, modules, claim, isState(request));
    if (refusesOutsider(claim.member, response)) return;
    if (claim.to === '' ? !isPlainProbe(request) : claim.to !== modules.self) {
      sink({
        type: 'refused',
        peer: claim.member,
        what: 'message',
        reason: claim.to === '' ? 'a request without a receiver' : 'a request to another member',
      });
      return refuse(response, 'other-receiver');
    }
    switch (nonces.admit(claim, now())) {
      case 'stale':
        return refuse(response, 'wrong-time', { time: now() });
      case 'replayed':
        sink({ type: 'refused', peer: claim.member, what: 'message', reason: 'a replayed request' });
        return refuse(response, 'replayed');
      case 'crowded':
        return refuse(response, 'too-many-requests');
      case 'fresh':
        break;
    }
    setAsker(response, {
      member: claim.member,
      isProven: false,
      readBody: (limitMs) => readBody(request, claim, { clock, sink }, limitMs),
    });
    modules.holders?.hear(claim.member, headerOf(request, HOLDER_HEADER), headerOf(request, TWINS_HEADER));
    // A probe names no receiver, so a recorded one could be replayed once at every member. So it does not prove that
    // its sender is alive.
    if (claim.to !== '' && claim.member !== modules.self) {
      const isProven = isProofOf(
        claim.member,
        headerOf(request, MAC_HEADER),
        headerOf(request, IDENTITY_HEADER),
      );
      sink({ type: 'heard', peer: claim.member, rttMs: null, beacon: null, ...(isProven && { isProven }) });
      const port = portIn(request);
      if (port !== null) modules.onAsker?.(claim.member, socket.remoteAddress ?? '', port);
    }
    return next();
  };
}
