/**
 * The routes that show the node's identity and peers, and the routes with which an operator manages the node. An
 * operator can:
 *
 * - force the use of a lung (one of the node's two transports, P2P or HTTP),
 * - admit and revoke members (the nodes of the cluster),
 * - take this node out of the cluster,
 * - record why lines of the audit log are missing or changed (a "gap").
 */
import type { Request, Response, Router } from 'express';
import type { z } from 'zod';
import { HttpProblem } from '../../errors.ts';
import type { LatticeApi } from '../../ports.ts';
import { isNodeId, type NodeId } from '../../protocol/ids.ts';
import { readBody } from '../request/body.ts';
import { rejectQueryParameters, parseQuery } from '../request/query.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { createStrictRouter, type RouteContext } from './context.ts';
import { GapRequest, MembersRequest, NoQuery, SwitchQuery } from '../schemas.ts';
import type {
  CertifyResponse,
  GapResponse,
  IdentityResponse,
  LeaveResponse,
  NodesResponse,
  SwitchResponse,
} from '../schemas.ts';

/** Maps the query parameter `mode` to the lung that the node must use. Null lets the node choose again. */
const FORCED_MODE_BY_PARAMETER = { p2p: 'P2P', http: 'HTTP', auto: null } as const;

/** Creates the router for information about the node and for operator calls. */
export function createNodeRouter(context: RouteContext): Router {
  const { api, authorizeOperator, recordOperatorAction, incarnation, limits } = context;
  const router = createStrictRouter();

  router
    .route('/api/lattice/p2p/identity')
    .get(rejectQueryParameters, (_request, response: Response<IdentityResponse>) => {
      const status = api.getStatus();
      response.json({
        success: true,
        peer_id: status.peerId,
        listen_addrs: [...status.p2p.listenMultiaddrs],
        // The incarnation is a random id that changes whenever the store loses records. It is null until the first
        // loss.
        ...(incarnation === null ? {} : { incarnation }),
        time: Date.now(),
      });
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/api/lattice/nodes')
    .get(rejectQueryParameters, (_request, response: Response<NodesResponse>) => {
      const nodes = [...api.getStatus().httpUrls];
      response.json({ success: true, nodes, count: nodes.length });
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/api/lattice/sync/switch')
    .post((request, response: Response<SwitchResponse>) => {
      const operatorName = authorizeOperator(request);
      const query = parseQuery(request, SwitchQuery);

      const forcedMode = FORCED_MODE_BY_PARAMETER[query.mode];
      api.forceMode(forcedMode);

      recordOperatorAction(request, operatorName, 'switch', { mode: query.mode });
      response.json({ success: true, forced_mode: forcedMode, sync_mode: api.getStatus().mode });
    })
    .all(rejectMethodsExcept('POST'));

  router
    .route('/api/lattice/members')
    .post(async (request, response: Response<CertifyResponse>) => {
      const operatorName = authorizeOperator(request);
      assertNoQueryParameters(request);
      const body = await readBody(request, MembersRequest, limits.maxBodyBytes);

      const outcome = await changeMembership(api, body);
      if (!outcome.ok) throw new HttpProblem('bad-request', outcome.reason);

      // `changeMembership` describes the two forms of the body. For certificates, only their number is logged.
      const auditDetail = 'word' in body ? body : { certificates: body.certificates.length };
      recordOperatorAction(request, operatorName, 'members', auditDetail);
      response.json({ success: true, admitted: api.getStatus().members.admitted ?? 0 });
    })
    .all(rejectMethodsExcept('POST'));

  router
    .route('/api/lattice/members/leave')
    .post(async (request, response: Response<LeaveResponse>) => {
      const operatorName = authorizeOperator(request);
      assertNoQueryParameters(request);

      const failureReason = await api.leaveCluster();
      if (failureReason !== null)
        throw new HttpProblem('too-few-members', `The node has not left the cluster. ${failureReason}`);

      recordOperatorAction(request, operatorName, 'leave');
      response.json({ success: true });
    })
    .all(rejectMethodsExcept('POST'));

  router
    .route('/api/lattice/audit/gaps')
    .post(async (request, response: Response<GapResponse>) => {
      const operatorName = authorizeOperator(request);
      assertNoQueryParameters(request);
      const body = await readBody(request, GapRequest, limits.maxBodyBytes);

      // The new line in the audit log is the only effect of this call.
      recordOperatorAction(request, operatorName, 'acknowledge', body);
      response.json({ success: true });
    })
    .all(rejectMethodsExcept('POST'));

  return router;
}

/**
 * Passes an operator's decision about members to the node. The body has one of two forms:
 *
 * - In a cluster without an operator key, `word` is the action (`admit`, `revoke` or `forget`), and `members` lists the
 *   nodes to which the action applies.
 * - In a cluster with an operator key, `certificates` contains decisions that the operator has signed.
 */
function changeMembership(
  api: LatticeApi,
  body: z.infer<typeof MembersRequest>,
): Promise<{ ok: true } | { ok: false; reason: string }> {
  if ('word' in body)
    return api.applyMembershipDecision({ action: body.word, nodeIds: body.members.map(parsePeerId) });

  const certificates = body.certificates.map((text) => Buffer.from(text, 'base64'));
  return api.applyCertificates(certificates);
}

function assertNoQueryParameters(request: Request): void {
  parseQuery(request, NoQuery);
}

function parsePeerId(text: string): NodeId {
  if (isNodeId(text)) return text;
  throw new HttpProblem(
    'bad-request',
    `${JSON.stringify(text)} is not a peer id. A node shows its id as peer_id in /api/lattice/p2p/status.`,
  );
}
