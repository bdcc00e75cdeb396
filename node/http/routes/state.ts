/**
 * Handles `GET /api/lattice/state`, which keys.ts mounts. By default, the response contains the Merkle root of the
 * node's whole state, signed by the node. With `wait`, the request is a long poll that waits for the root to change.
 * With `entries=1`, the response is a page of a listing instead (see listing.ts).
 */
import type { Request, RequestHandler, Response } from 'express';
import { runWhenConsistent } from './consistency.ts';
import { formatEtag, parseIfNoneMatch, matchesEtag } from '../request/etags.ts';
import { assertNoListingParameters, sendListingPage } from './listing.ts';
import { parseQuery } from '../request/query.ts';
import type { RouteContext } from './context.ts';
import { StateQuery } from '../schemas.ts';
import type { StateResponse } from '../schemas.ts';
import { ByteWriter } from '../../protocol/codec.ts';
import type { NodeId } from '../../protocol/ids.ts';
import { signRoot } from '../../protocol/state/proof/proof-document.ts';
import { writeStateNote } from '../../protocol/state/proof/state-note.ts';
import type { StateSummary } from '../../ports.ts';

/** Creates the handler of `GET /api/lattice/state`. */
export function createStateHandler(context: RouteContext): RequestHandler {
  const { api, admission, limits } = context;
  /** This node's id. It is cached because `api.getStatus()` builds a complete status report. */
  let cachedPeerId: NodeId | undefined;

  /**
   * Builds the body of the response.
   *
   * @param includesNote Whether to add the root as a signed note, which is a text format for external verifiers.
   */
  function buildSignedState(state: StateSummary, includesNote: boolean): StateResponse {
    const timestamp = Date.now();
    cachedPeerId ??= api.getStatus().peerId;
    const signer = { id: cachedPeerId, sign: (bytes: Uint8Array) => api.sign(bytes) };
    const { signature } = signRoot(state.root, timestamp, signer);

    const body: StateResponse = {
      success: true,
      merkle_root: state.root,
      state_size: state.size,
      timestamp,
      peer_id: cachedPeerId,
      signature: Buffer.from(signature).toString('base64'),
      signed: true,
    };
    if (includesNote) body.note = writeStateNote({ ...state, timestamp }, signer);
    return body;
  }

  /**
   * Sends the signed root, or the status 304 if the header If-None-Match lists the root.
   *
   * @param requestedWaitMs How long to wait for a change of the root before responding. There is no wait if
   *   If-None-Match shows that the client's root is already outdated.
   */
  async function sendRoot(
    request: Request,
    response: Response,
    requestedWaitMs: number,
    includesNote: boolean,
  ): Promise<void> {
    const knownRoots = parseIfNoneMatch(request);
    // Only members (the other nodes of the cluster) receive this node's version vector, which lists the records that
    // the node has seen.
    const includesVersionVector = context.isForMember(response);
    let state = await api.readStateSummary(includesVersionVector);

    const waitMs = Math.min(requestedWaitMs, limits.maxLongPollMs);
    // A client without If-None-Match counts as up to date, so it waits for the next change.
    const isClientUpToDate = knownRoots === null || matchesEtag(knownRoots, state.root);
    const wantsToWait = waitMs > 0 && isClientUpToDate;
    // If too many long polls are open, the client gets its response at once.
    if (wantsToWait && admission.tryAcquireUntilResponseEnds('longPolls', response)) {
      await waitForRootChange(context, response, state.root, waitMs);
      state = await api.readStateSummary(includesVersionVector);
    }
    if (response.destroyed) return;

    response.set({ ETag: formatEtag(state.root), 'Cache-Control': 'no-cache' });
    if (matchesEtag(knownRoots, state.root)) response.status(304).end();
    else response.json({ ...buildSignedState(state, includesNote), ...buildVersionVectorField(state) });
  }

  return async (request, response) => {
    const query = parseQuery(request, StateQuery);
    if (query.entries === '1') {
      // The request's headers may name earlier writes of the client. The listing waits until the node has those writes.
      await runWhenConsistent(api, response, () => sendListingPage(context, response, query));
      return;
    }

    assertNoListingParameters(query);
    const requestedWaitMs = Number(query.wait ?? 0) * 1000;
    await sendRoot(request, response, requestedWaitMs, query.note === '1');
  };
}

/** Waits up to `waitMs` for the root to change. The wait ends early if the client disconnects or the server closes. */
async function waitForRootChange(
  context: RouteContext,
  response: Response,
  currentRoot: string,
  waitMs: number,
): Promise<void> {
  const clientDisconnect = new AbortController();
  const stopWaiting = (): void => clientDisconnect.abort();
  const signal = AbortSignal.any([clientDisconnect.signal, context.closingSignal]);
  response.once('close', stopWaiting);

  // A client that has closed only its sending side of the connection also gets its response at once.
  if (response.socket?.readableEnded === true) stopWaiting();
  response.socket?.once('end', stopWaiting);

  try {
    await context.api.waitForChange(currentRoot, waitMs, signal);
  } finally {
    response.off('close', stopWaiting);
    response.socket?.off('end', stopWaiting);
  }
}

/**
 * Returns an object with the field `vector`, or an empty object if the summary has no version vector.
 *
 * A polling member compares the vector with its own. It can then tell whether the records that it lacks are already on
 * their way.
 */
function buildVersionVectorField({ vector }: StateSummary): { readonly vector?: string } {
  if (vector === undefined || vector === null) return {};

  const unlimitedWriter = new ByteWriter(Infinity);
  const bytes = vector.write(unlimitedWriter).finish();
  return { vector: Buffer.from(bytes).toString('base64') };
}
