/** The whole state: its signed root, which can be awaited, and its entries in pages. */
import type { Request, RequestHandler, Response } from 'express';
import { whenConsistent } from './consistency.ts';
import { etag, ifNoneMatch, includes } from '../request/etags.ts';
import { assertNoListing, sendPage } from './listing.ts';
import { parseQuery } from '../request/query.ts';
import type { RouteContext } from './context.ts';
import { StateQuery } from '../schemas.ts';
import type { StateResponse } from '../schemas.ts';
import { ByteWriter } from '../../protocol/codec.ts';
import type { NodeId } from '../../protocol/ids.ts';
import { signRoot } from '../../protocol/state/proof/proof-document.ts';
import { writeStateNote } from '../../protocol/state/proof/state-note.ts';
import type { StateSummary } from '../../ports.ts';

/** The handler of `GET /api/lattice/state`. */
export function stateHandler(context: RouteContext): RequestHandler {
  const { api, admission, limits } = context;
  let peerId: NodeId | undefined;

  return async (request, response) => {
    const query = parseQuery(request, StateQuery);
    if (query.entries === '1') {
      await whenConsistent(api, response, () => sendPage(context, response, query));
      return;
    }
    assertNoListing(query);
    await sendRoot(request, response, Number(query.wait ?? 0) * 1000, query.note === '1');
  };

  /**
   * Sends the signed root. With `waitMs`, the answer is held while the root equals one of the client's tags (without
   * tags, the present root).
   */
  async function sendRoot(
    request: Request,
    response: Response,
    waitMs: number,
    hasNote: boolean,
  ): Promise<void> {
    const known = ifNoneMatch(request);
    const isForMember = context.isForMember(response);
    let state = await api.state(isForMember);
    const hold = Math.min(waitMs, limits.waitMaxMs);
    if (
      hold > 0 &&
      (known === null || includes(known, state.root)) &&
      admission.tryHold('longPolls', response)
    ) {
      await park(response, state.root, hold);
      state = await api.state(isForMember);
    }
    if (response.destroyed) return;
    response.set({ ETag: etag(state.root), 'Cache-Control': 'no-cache' });
    if (includes(known, state.root)) response.status(304).end();
    else response.json({ ...signedState(state, hasNote), ...vectorField(state) });
  }

  /** Waits for another root. Ends early when the client disconnects or the server closes. */
  async function park(response: Response, root: string, waitMs: number): Promise<void> {
    const gone = new AbortController();
    const leave = (): void => gone.abort();
    const signal = AbortSignal.any([gone.signal, context.closing]);
    response.once('close', leave);
    // A client that closes, or half-closes, is answered at once.
    if (response.socket?.readableEnded === true) leave();
    response.socket?.once('end', leave);
    try {
      await api.awaitChange(root, waitMs, signal);
    } finally {
      response.off('close', leave);
      response.socket?.off('end', leave);
    }
  }

  function signedState(state: StateSummary, hasNote: boolean): StateResponse {
    const timestamp = Date.now();
    peerId ??= api.status().peerId;
    const signer = { id: peerId, sign: (bytes: Uint8Array) => api.sign(bytes) };
    const { signature } = signRoot(state.root, timestamp, signer);
    return {
      success: true,
      merkle_root: state.root,
      state_size: state.size,
      timestamp,
      peer_id: peerId,
      signature: Buffer.from(signature).toString('base64'),
      signed: true,
      ...(hasNote ? { note: writeStateNote({ ...state, timestamp }, signer) } : {}),
    };
  }
}

/** From our version vector, a member sees that the records which it lacks are on their way. */
function vectorField({ vector }: StateSummary): { readonly vector?: string } {
  return vector
    ? { vector: Buffer.from(vector.write(new ByteWriter(Infinity)).finish()).toString('base64') }
    : {};
}
