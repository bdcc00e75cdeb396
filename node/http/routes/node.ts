/** The node's identity and peers, and the calls of operators. */
import type { Response, Router } from 'express';
import { HttpProblem } from '../../errors.ts';
import { isNodeId, type NodeId } from '../../protocol/ids.ts';
import { readBody } from '../request/body.ts';
import { noQuery, parseQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter, type RouteContext } from './context.ts';
import { GapRequest, MembersRequest, NoQuery, SwitchQuery } from '../schemas.ts';
import type {
  CertifyResponse,
  GapResponse,
  IdentityResponse,
  LeaveResponse,
  NodesResponse,
  SwitchResponse,
} from '../schemas.ts';

const FORCED = { p2p: 'P2P', http: 'HTTP', auto: null } as const;

/** The identity, the list of nodes, the choice of the lung, membership, and gaps in the audit log. */
export function nodeRoutes(context: RouteContext): Router {
  const { api, assertOperator, audit, incarnation } = context;
  const router = newRouter();

  router
    .route('/api/lattice/p2p/identity')
    .get(noQuery, (_request, response: Response<IdentityResponse>) => {
      const status = api.status();
      response.json({
        success: true,
        peer_id: status.peerId,
        listen_addrs: [...status.p2p.listenMultiaddrs],
        ...(incarnation !== null && { incarnation }),
        time: Date.now(),
      });
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/api/lattice/nodes')
    .get(noQuery, (_request, response: Response<NodesResponse>) => {
      const nodes = [...api.status().httpUrls];
      response.json({ success: true, nodes, count: nodes.length });
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/api/lattice/sync/switch')
    .post((request, response: Response<SwitchResponse>) => {
      const by = assertOperator(request);
      const { mode: asked } = parseQuery(request, SwitchQuery);
      const mode = FORCED[asked];
      api.force(mode);
      audit(request, by, 'switch', { mode: asked });
      response.json({ success: true, forced_mode: mode, sync_mode: api.status().mode });
    })
    .all(onlyMethods('POST'));

  router
    .route('/api/lattice/members')
    .post(async (request, response: Response<CertifyResponse>) => {
      const by = assertOperator(request);
      parseQuery(request, NoQuery);
      const data = await readBody(request, MembersRequest, context.limits.bodyBytesMax);
      const outcome = await ('word' in data
        ? api.judge({ word: data.word, about: data.members.map(peerId) })
        : api.certify(data.certificates.map((text) => Buffer.from(text, 'base64'))));
      if (!outcome.ok) throw new HttpProblem('bad-request', outcome.reason);
      audit(request, by, 'members', 'word' in data ? data : { certificates: data.certificates.length });
      response.json({ success: true, admitted: api.status().members.admitted ?? 0 });
    })
    .all(onlyMethods('POST'));

  router
    .route('/api/lattice/members/leave')
    .post(async (request, response: Response<LeaveResponse>) => {
      const by = assertOperator(request);
      parseQuery(request, NoQuery);
      const reason = await api.leave();
      if (reason !== null) throw new HttpProblem('too-few-members', `The node stays. ${reason}`);
      audit(request, by, 'leave');
      response.json({ success: true });
    })
    .all(onlyMethods('POST'));

  router
    .route('/api/lattice/audit/gaps')
    .post(async (request, response: Response<GapResponse>) => {
      const by = assertOperator(request);
      parseQuery(request, NoQuery);
      const data = await readBody(request, GapRequest, context.limits.bodyBytesMax);
      audit(request, by, 'acknowledge', data);
      response.json({ success: true });
    })
    .all(onlyMethods('POST'));

  return router;
}

function peerId(text: string): NodeId {
  if (isNodeId(text)) return text;
  throw new HttpProblem('bad-request', `${JSON.stringify(text)} is not a peer id.`);
}
