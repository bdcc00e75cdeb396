/**
 * Simulates the requests and responses with which two simulated machines compare and transfer their records. An
 * *exchange* is one request together with its response. It travels over one of the two transports, P2P or HTTP, which
 * are called *lungs*.
 *
 * Each machine runs a *core*, the real protocol logic of a node. The requester's core gets exactly one result for each
 * request: a response or a failure. The simulation includes timeouts, the time to verify signatures, and optionally a
 * limited bandwidth.
 */
import type { LungName } from '../node/protocol/events.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import { NOT_ACKNOWLEDGED } from '../node/protocol/state/acknowledgement.ts';
import type { SignedRecord, VerifiedRecord } from '../node/protocol/state/record.ts';
import {
  isPush,
  getMessageRecords,
  type SyncResponse,
  type SyncRequest,
} from '../node/protocol/sync/messages.ts';
import type { ScheduledEvent } from './event-heap.ts';
import type { P2pMachine } from './p2p.ts';
import type { Wire } from './wire.ts';
import type { World } from './world.ts';

/** A simulated machine that can take part in exchanges. */
export interface ExchangeMachine extends P2pMachine {
  readonly exchanges: Exchanges;
}

export interface ExchangesDependencies {
  readonly world: World;
  readonly wire: Wire;
}

export interface ExchangesOptions {
  /** How long a request waits for its response. */
  readonly timeoutMs: number;
}

interface PendingRequest {
  readonly peer: NodeId;
  readonly lung: LungName;
  readonly timeout: ScheduledEvent;
}

/** Sends a response back to the requester. */
type Respond = (response: SyncResponse) => void;

/** The time that it takes to verify one signature. The core receives records only after they have been verified. */
const SIGNATURE_VERIFICATION_MS = 0.07;
/** As on a real node, the core receives the records of a large response in chunks of this size. */
const RECORDS_PER_CHUNK = 1_024;
/** The time after which the response of an impostor arrives. */
const IMPOSTOR_LATENCY_MS = 1;

/** Sends one host's requests and responses, and passes the incoming ones to the host's core. */
export class Exchanges {
  readonly #dependencies: ExchangesDependencies;
  readonly #options: ExchangesOptions;
  readonly #machine: ExchangeMachine;
  /** This machine's requests that have no result yet, by exchange number. */
  readonly #pendingRequests = new Map<number, PendingRequest>();
  /** The function that sends the response, for each incoming request to which the core has not yet responded. */
  readonly #respondByExchange = new Map<number, Respond>();
  /** The virtual time at which all queued signatures will have been verified. */
  #verifierBusyUntil = 0;
  /** The virtual time at which all incoming messages will have been downloaded. */
  #downloadBusyUntil = 0;
  #nextIncomingExchange = 1;
  /** The bandwidth that all requests and responses to this machine share, or null for no limit. */
  bandwidthBytesPerMs: number | null = null;
  /**
   * If not null, an attacker intercepts the HTTP requests that push records to this machine, and this function creates
   * the attacker's response. See impostor.ts.
   */
  impostor: ((pushedRecords: readonly SignedRecord[]) => SyncResponse) | null = null;
  /** The last signed acknowledgement of records that this machine has sent. An impostor can replay it. */
  lastAcknowledgement: Uint8Array = NOT_ACKNOWLEDGED;

  constructor(dependencies: ExchangesDependencies, options: ExchangesOptions, machine: ExchangeMachine) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#machine = machine;
  }

  /** Forgets all exchanges in progress, because the machine has been killed. */
  stop(): void {
    this.#pendingRequests.clear();
    this.#respondByExchange.clear();
  }

  /** Sends a request of the core to a peer. `exchange` is the number by which the core identifies the request. */
  sendRequest(peer: ExchangeMachine, lung: LungName, exchange: number, request: SyncRequest): void {
    const { world, wire } = this.#dependencies;
    const requester = this.#machine;
    const packet = wire.packRequest(request);
    // The traffic statistics call a request 'ask', and a response 'answer'.
    world.traffic.recordMessage('ask', packet.sizeBytes, requester.number, peer.number, lung);

    const timeout = requester.scheduleAfter(this.#options.timeoutMs, () =>
      this.#failRequest(exchange, 'timeout'),
    );
    this.#pendingRequests.set(exchange, { peer: peer.id, lung, timeout });

    // When the request arrives, the peer downloads it, passes it to its core, and finally responds.
    const respond = this.#createRespondFunction(peer, lung, exchange);
    const handleRequest = (): void =>
      peer.exchanges.#handleRequest(requester.id, lung, packet.unpack(), respond);
    const onArrival = (): void => peer.exchanges.#simulateDownload(packet.sizeBytes, handleRequest);

    switch (lung) {
      case 'p2p':
        if (requester.p2p.isLinked(peer.number)) requester.p2p.send(peer, onArrival);
        else requester.scheduleAfter(0, () => this.#failRequest(exchange, 'not_connected'));
        return;
      case 'http':
        this.#sendHttpRequest(peer, exchange, request, onArrival);
        return;
    }
  }

  /** Sends the core's response to a peer's request. */
  sendResponse(exchange: number, response: SyncResponse): void {
    // A response of the type `transferred` follows a transfer of records, and may acknowledge them.
    if (response.type === 'transferred' && response.acknowledgement.length > 0)
      this.lastAcknowledgement = response.acknowledgement;

    const respond = this.#respondByExchange.get(exchange);
    respond?.(response);
    this.#respondByExchange.delete(exchange);
  }

  /** Fails all pending requests to a peer over one lung, because the connection has closed. */
  failAll(peer: NodeId, lung: LungName): void {
    for (const [exchange, request] of this.#pendingRequests) {
      if (request.peer === peer && request.lung === lung) this.#failRequest(exchange, 'connection_closed');
    }
  }

  #sendHttpRequest(
    peer: ExchangeMachine,
    exchange: number,
    request: SyncRequest,
    onArrival: () => void,
  ): void {
    const { world, wire } = this.#dependencies;
    const requester = this.#machine;

    const createForgedResponse = peer.exchanges.impostor;
    if (createForgedResponse !== null && isPush(request)) {
      requester.scheduleAfter(IMPOSTOR_LATENCY_MS, () => {
        const packet = wire.packResponse(createForgedResponse(getMessageRecords(request)));
        this.#handleResponse(exchange, packet.unpack());
      });
      return;
    }

    // The incarnation number changes when the requester is killed or restarted. A late "connection refused" is then
    // ignored.
    const incarnationAtStart = requester.incarnation;
    world.sendRequest(requester.number, peer.number, 'http', () => {
      if (peer.isUp) {
        peer.receive(onArrival);
        return;
      }

      // The peer's process is not running, so its operating system refuses the connection.
      world.send(peer.number, requester.number, 'http', () => {
        if (requester.incarnation !== incarnationAtStart) return;
        requester.receive(() => this.#failRequest(exchange, 'refused'));
      });
    });
  }

  /**
   * Returns the function with which the peer sends its response to this machine. The response is dropped if this
   * machine has been killed or restarted since the request, which changes its incarnation number.
   */
  #createRespondFunction(peer: ExchangeMachine, lung: LungName, exchange: number): Respond {
    const { world, wire } = this.#dependencies;
    const requester = this.#machine;
    const incarnationAtStart = requester.incarnation;

    return (response) => {
      const packet = wire.packResponse(response);
      world.traffic.recordMessage('answer', packet.sizeBytes, peer.number, requester.number, lung);

      const onArrival = (): void => {
        if (requester.incarnation !== incarnationAtStart) return;
        this.#simulateDownload(packet.sizeBytes, () => this.#handleResponse(exchange, packet.unpack()));
      };
      if (lung === 'p2p') peer.p2p.send(requester, onArrival);
      else world.send(peer.number, requester.number, 'http', () => requester.receive(onArrival));
    };
  }

  /**
   * Passes a peer's request to the core, after the time that it takes to verify the request's records.
   *
   * @param request the request, or null if one of its records has an invalid signature. Such a request is ignored.
   */
  #handleRequest(
    peer: NodeId,
    lung: LungName,
    request: SyncRequest<VerifiedRecord> | null,
    respond: Respond,
  ): void {
    if (request === null) return;
    // This input lets the core know of the request at once, while any records in it are still being verified.
    if (!isPush(request)) this.#machine.step({ type: 'request-arriving', peer, lung });

    const passToCore = (): void => {
      const exchange = this.#nextIncomingExchange;
      this.#nextIncomingExchange += 1;
      this.#respondByExchange.set(exchange, respond);
      this.#machine.step({ type: 'request-received', peer, lung, exchange, message: request });
    };

    const recordCount = getMessageRecords(request).length;
    if (recordCount === 0) passToCore();
    else this.#simulateVerification(recordCount, passToCore);
  }

  /**
   * Passes a peer's response to the core, after the time that it takes to verify the response's records.
   *
   * @param response the response, or null if one of its records has an invalid signature
   */
  #handleResponse(exchange: number, response: SyncResponse<VerifiedRecord> | null): void {
    // The request is no longer pending if it has timed out, or if this response is a duplicate.
    const pendingRequest = this.#pendingRequests.get(exchange);
    if (pendingRequest === undefined) return;

    if (response === null) {
      this.#failRequest(exchange, 'bad_signature');
      return;
    }

    pendingRequest.timeout.cancel();
    this.#pendingRequests.delete(exchange);

    // A response of the type `missing` is a page of the records that this machine lacks, and can be large.
    const { peer, lung } = pendingRequest;
    if (response.type === 'missing') {
      this.#passPageInChunks(peer, lung, exchange, response);
      return;
    }

    const passToCore = (): void =>
      this.#machine.step({ type: 'response-received', peer, lung, exchange, message: response });
    const recordCount = getMessageRecords(response).length;
    if (recordCount === 0) passToCore();
    else this.#simulateVerification(recordCount, passToCore);
  }

  /** Passes each chunk of a page to the core as soon as it is verified. The last chunk completes the response. */
  #passPageInChunks(
    peer: NodeId,
    lung: LungName,
    exchange: number,
    page: Extract<SyncResponse<VerifiedRecord>, { readonly type: 'missing' }>,
  ): void {
    const { after: nextPageStart, records } = page;
    const passChunkToCore = (chunk: readonly VerifiedRecord[]): void =>
      this.#machine.step({
        type: 'response-arriving',
        peer,
        lung,
        exchange,
        after: nextPageStart,
        records: chunk,
      });

    let chunkStart = 0;
    while (records.length - chunkStart > RECORDS_PER_CHUNK) {
      const chunk = records.slice(chunkStart, chunkStart + RECORDS_PER_CHUNK);
      this.#simulateVerification(RECORDS_PER_CHUNK, () => passChunkToCore(chunk));
      chunkStart += RECORDS_PER_CHUNK;
    }

    const lastChunk = records.slice(chunkStart);
    this.#simulateVerification(lastChunk.length, () => {
      const message = { ...page, records: lastChunk };
      this.#machine.step({ type: 'response-received', peer, lung, exchange, message });
    });

    // This empty chunk arrives at once, because the chunks above are only scheduled. It tells the core early where the
    // next page starts.
    if (nextPageStart !== null) passChunkToCore([]);
  }

  /** Calls `onDone` when a message has been downloaded. Messages are downloaded one at a time, in order of arrival. */
  #simulateDownload(sizeBytes: number, onDone: () => void): void {
    if (this.bandwidthBytesPerMs === null) {
      onDone();
      return;
    }

    const { now } = this.#dependencies.world;
    this.#downloadBusyUntil = Math.max(now, this.#downloadBusyUntil) + sizeBytes / this.bandwidthBytesPerMs;
    this.#machine.scheduleAfter(this.#downloadBusyUntil - now, onDone);
  }

  /** Calls `onDone` when the records have been verified. The jobs run one at a time, in order of arrival. */
  #simulateVerification(recordCount: number, onDone: () => void): void {
    const { now } = this.#dependencies.world;
    this.#verifierBusyUntil =
      Math.max(now, this.#verifierBusyUntil) + recordCount * SIGNATURE_VERIFICATION_MS;
    this.#machine.scheduleAfter(this.#verifierBusyUntil - now, onDone);
  }

  /** Reports the failure of a request to the core, unless the request already has a result. */
  #failRequest(exchange: number, reason: string): void {
    const pendingRequest = this.#pendingRequests.get(exchange);
    if (pendingRequest === undefined) return;

    pendingRequest.timeout.cancel();
    this.#pendingRequests.delete(exchange);

    const { peer, lung } = pendingRequest;
    this.#machine.step({ type: 'request-failed', peer, lung, exchange, reason });
  }
}
