/**
 * Tracks this node's pending requests to its peers. An exchange is one request and its response, over one lung (one of
 * the node's two transports, libp2p or HTTP).
 *
 * All modules of the protocol core send their requests through `Exchanges`. It remembers the purpose of each request,
 * so that the core can pass the response to the right module. It also adapts how much data the next request to the same
 * peer may carry (see page-size.ts).
 */
import type { LungName } from '../events.ts';
import type { NodeId, RecordId } from '../ids.ts';
import { estimateRecordListBytes } from '../record-list.ts';
import type { SignedRecord } from '../state/record.ts';
import type { StateView } from '../read-view.ts';
import type { Step } from '../step.ts';
import type { TransferLimits, UnwantedRecords } from './transfer-limits.ts';
import { AdaptivePageSize, type PayloadSize, type SizeFailure } from './page-size.ts';
import { getMessageRecords, type SyncResponse, type SyncRequest } from './messages.ts';
import type { Session } from './session.ts';
import { UploadMeter } from './upload-meter.ts';

/** Why a request was sent. */
export type RequestPurpose =
  /** The request is part of a session, in which two nodes compare their states and repair the difference. */
  | { readonly kind: 'session'; readonly session: Session }
  /** The request delivers new records to a member that gossip does not reach. */
  | { readonly kind: 'push' }
  /** The request obtains an acknowledgement for a write that must be stored on several members. */
  | { readonly kind: 'ack' }
  /** The request was for an acknowledgement that is no longer needed, but its records are still on their way. */
  | { readonly kind: 'released' }
  /** The request belongs to a round that decides conditional writes. */
  | { readonly kind: 'vote'; readonly round: number }
  /** The request fetches records whose bytes the local store has lost. */
  | { readonly kind: 'repair' }
  /** The request fetches the tombstones that a member has collected. */
  | { readonly kind: 'tombstones' }
  /** The request fetches the membership certificates, because this node has lost its member list. */
  | { readonly kind: 'certificates' };

export type PendingExchange = RequestPurpose & {
  readonly peer: NodeId;
  readonly lung: LungName;
  /** The number and total size of the records in the request. */
  readonly requestPayload: PayloadSize;
};

export interface SyncExchangesDependencies {
  readonly step: Step;
  readonly state: Pick<StateView, 'getRoot'>;
  readonly unwantedRecords: UnwantedRecords;
  /** Whether the peer would accept the record, which it does unless the timestamp is too far ahead of its clock. */
  readonly isAcceptedByPeer: (id: NodeId, record: SignedRecord) => boolean;
}

/** Assigns a number to each outgoing request, and matches responses and failures to their requests by that number. */
export class Exchanges {
  readonly #dependencies: SyncExchangesDependencies;
  readonly #pageSizes = new Map<NodeId, Readonly<Record<LungName, AdaptivePageSize>>>();
  readonly #uploadMeters = new Map<NodeId, UploadMeter>();
  readonly #pendingById = new Map<number, PendingExchange>();
  #nextExchangeId = 1;

  constructor(dependencies: SyncExchangesDependencies) {
    this.#dependencies = dependencies;
  }

  addPeer(id: NodeId): void {
    this.#pageSizes.set(id, { p2p: new AdaptivePageSize(), http: new AdaptivePageSize() });
    this.#uploadMeters.set(id, new UploadMeter());
  }

  forget(id: NodeId): void {
    this.#pageSizes.delete(id);
    this.#uploadMeters.delete(id);
  }

  sendRequest(peer: NodeId, lung: LungName, message: SyncRequest, purpose: RequestPurpose): void {
    const { step } = this.#dependencies;
    const exchangeId = this.#nextExchangeId;
    this.#nextExchangeId += 1;

    const requestPayload = measurePayload(message);
    this.#pendingById.set(exchangeId, { ...purpose, peer, lung, requestPayload });
    if (purpose.kind === 'push' || purpose.kind === 'ack')
      this.#findUploadMeter(peer, lung)?.onStart(exchangeId, requestPayload.bytes, step.now);
    // mutation point: ask-peer
    step.addEffect({ type: 'send-request', peer, lung, exchange: exchangeId, message });
  }

  /** Sends records to a peer without requesting any in return. */
  sendRecords(peer: NodeId, lung: LungName, records: readonly SignedRecord[], kind: 'push' | 'ack'): void {
    // Every request carries the Merkle root of this node's state. `want` lists the ids of the requested records.
    const root = this.#dependencies.state.getRoot();
    this.sendRequest(peer, lung, { type: 'transfer', root, want: [], records }, { kind });
  }

  /** Requests records whose bytes the local store has lost. */
  requestRecords(peer: NodeId, lung: LungName, ids: readonly RecordId[]): void {
    const root = this.#dependencies.state.getRoot();
    this.sendRequest(peer, lung, { type: 'transfer', root, want: ids, records: [] }, { kind: 'repair' });
  }

  /** Returns null if the exchange has ended or was abandoned. */
  findPending(exchangeId: number): PendingExchange | null {
    return this.#pendingById.get(exchangeId) ?? null;
  }

  /** Ends an exchange that has succeeded. Returns the exchange, or null if it had already ended or was abandoned. */
  onResponse(
    exchangeId: number,
    peer: NodeId,
    lung: LungName,
    response: SyncResponse,
  ): PendingExchange | null {
    const exchange = this.#removePending(exchangeId, true);
    if (exchange === null) return null;

    const pageSize = this.#pageSizes.get(peer)?.[lung];
    pageSize?.onSuccess(exchange.requestPayload, measurePayload(response).bytes, this.#dependencies.step.now);
    return exchange;
  }

  /** Ends an exchange that has failed. Returns the exchange, or null if it had already ended or was abandoned. */
  onFailure(exchangeId: number, peer: NodeId, lung: LungName, failure: SizeFailure): PendingExchange | null {
    const exchange = this.#removePending(exchangeId, false);
    if (exchange === null) return null;

    const { step } = this.#dependencies;
    const pageSize = this.#pageSizes.get(peer)?.[lung];
    const sizeLimitReport = pageSize?.onFailure(exchange.requestPayload, failure, step.now) ?? null;
    // A report means that the failures suggest a limit on the size of messages to this peer.
    if (sizeLimitReport !== null) step.emit({ type: 'limited', peer, lung, ...sizeLimitReport });
    return exchange;
  }

  /** Stops waiting for the responses to this session's pending requests. */
  abandonSession(session: Session): void {
    for (const [exchangeId, exchange] of this.#pendingById) {
      if (exchange.kind === 'session' && exchange.session === session) this.#pendingById.delete(exchangeId);
    }
  }

  /** Cancels the request for the peer's acknowledgement over this lung. Returns whether such a request was pending. */
  abandonAck(peer: NodeId, lung: LungName): boolean {
    for (const [exchangeId, exchange] of this.#pendingById) {
      if (exchange.kind === 'ack' && exchange.peer === peer && exchange.lung === lung) {
        this.#removePending(exchangeId, false);
        this.#dependencies.step.addEffect({ type: 'cancel-request', lung, exchange: exchangeId });
        return true;
      }
    }
    return false;
  }

  /**
   * Stops waiting for the peer's acknowledgement over HTTP, but lets the request finish, if it is a slow upload. Only
   * one request to a peer is released at a time, because a lost request occupies a connection for long.
   *
   * @returns Whether a request was released.
   */
  releaseSlowAck(peer: NodeId): boolean {
    const exchangesWithPeer = [...this.#pendingById].filter(([, exchange]) => exchange.peer === peer);
    if (exchangesWithPeer.some(([, { kind }]) => kind === 'released')) return false;

    for (const [exchangeId, exchange] of exchangesWithPeer) {
      if (exchange.kind !== 'ack' || this.#uploadMeters.get(peer)?.isSlow(exchangeId) !== true) continue;

      this.#pendingById.set(exchangeId, { ...exchange, kind: 'released' });
      return true;
    }
    return false;
  }

  /** Returns whether new records are slowly travelling to the peer, so that a session would send them again. */
  isLineBusy(peer: NodeId, lung: LungName): boolean {
    return this.#findUploadMeter(peer, lung)?.isLineBusy(this.#dependencies.step.now) ?? false;
  }

  /** Returns the limits on the new records in one push or one request for an acknowledgement. */
  getDeliveryLimits(id: NodeId, lung: LungName): Pick<TransferLimits, 'maxPushBytes' | 'canPush'> {
    const { maxPushBytes, canPush } = this.getLimits(id, lung);
    const maxUploadBytes = this.#findUploadMeter(id, lung)?.getMaxBytes(this.#dependencies.step.now);
    return { maxPushBytes: Math.min(maxPushBytes, maxUploadBytes ?? Infinity), canPush };
  }

  /**
   * Call this when a lung reaches the peer again after an outage. The failures during the outage then no longer count
   * as a sign that the messages were too large.
   */
  onLungRecovered(id: NodeId, lung: LungName): void {
    this.#pageSizes.get(id)?.[lung].onLungRecovered();
    this.#findUploadMeter(id, lung)?.onLungRecovered();
  }

  /** Returns a live view of the limits for exchanges with this peer. Each access returns the current value. */
  getLimits(id: NodeId, lung: LungName): TransferLimits {
    const pageSize = this.#pageSizes.get(id)?.[lung] ?? new AdaptivePageSize();
    const { unwantedRecords, isAcceptedByPeer } = this.#dependencies;
    return {
      get maxPullBytes() {
        return pageSize.maxPullBytes;
      },
      get maxPushBytes() {
        return pageSize.maxPushBytes;
      },
      // A dot identifies a record by its author and sequence number.
      get unwantedDots() {
        return unwantedRecords.dots;
      },
      canPush: (record) =>
        pageSize.canCarryRecord(estimateRecordListBytes([record])) && isAcceptedByPeer(id, record),
      isUnwanted: (recordId) => unwantedRecords.has(recordId),
    };
  }

  #findUploadMeter(peer: NodeId, lung: LungName): UploadMeter | undefined {
    return lung === 'http' ? this.#uploadMeters.get(peer) : undefined;
  }

  #removePending(exchangeId: number, hasSucceeded: boolean): PendingExchange | null {
    const exchange = this.#pendingById.get(exchangeId);
    if (exchange === undefined) return null;

    this.#pendingById.delete(exchangeId);
    this.#uploadMeters.get(exchange.peer)?.onEnd(exchangeId, hasSucceeded, this.#dependencies.step.now);
    return exchange;
  }
}

function measurePayload(message: SyncRequest | SyncResponse): PayloadSize {
  const records = getMessageRecords(message);
  return { recordCount: records.length, bytes: estimateRecordListBytes(records) };
}
