/**
 * Runs on a node that accepts no incoming connections. It fetches the requests that other members have for this node,
 * passes them to this node's own HTTP server, and posts the responses. reverse-channel.ts describes the messages.
 */
import { Agent } from 'node:http';
import axios from 'axios';
import { MAX_EXCHANGE_BYTES, type Clock } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import type { Endpoint } from '../client/endpoint.ts';
import type { MemberClient, MemberRequest, RequestOutcome } from '../client/member-client.ts';
import { createGetRequest, wasRefusedAsTooLarge } from '../client/member-queries.ts';
import { sleep } from '../client/poll.ts';
import type { RunningRequests } from '../client/running-requests.ts';
import { REPLY_PATH, SYNC_PATH } from '../member-protocol.ts';
import { formatPickupTarget, PICKUP_SLOTS, type PickupSlot } from './pickup.ts';
import {
  BAD_GATEWAY,
  PICKUP_WAIT_MS,
  REPLY_HEADER_BYTES,
  REQUEST_NUMBER_BYTES,
  type CarriedResponse,
} from './reverse-channel.ts';

export interface RequestFetcherDependencies {
  readonly clock: Clock;
  readonly client: MemberClient;
  readonly runningRequests: RunningRequests;
  /** Returns the endpoint at which a member is reached, or undefined if none is known any more. */
  readonly findEndpoint: (member: NodeId) => Endpoint | undefined;
  /** Returns the base URL at which this node reaches its own HTTP server, or null while it is not listening. */
  readonly findOwnUrl: () => string | null;
}

/** The fetching of one member's requests. */
interface Fetching {
  readonly member: NodeId;
  /** The numbers of the member's requests that are being served. */
  readonly servedRequests: Set<number>;
}

/** Further requests of a member are dropped. An honest member has a poll and at most four exchanges in flight. */
const MAX_RUNNING_REQUESTS_PER_MEMBER = 8;

/**
 * The pause after a pickup that got no response, and the minimum interval of pickups that bring no request. It is
 * short, because the member cannot reach this node meanwhile.
 */
const RETRY_DELAY_MS = 500;
/** The pause after a refused pickup. A member of version 2.0 refuses, and so does another dial-out-only member. */
const REFUSAL_DELAY_MS = 30_000;
const HTTP_BAD_REQUEST = 400;

export class RequestFetcher {
  readonly #dependencies: RequestFetcherDependencies;
  readonly #responseTimeoutMs: number;
  readonly #ownServerAgent = new Agent({ keepAlive: true });
  readonly #fetchingsByMember = new Map<NodeId, Fetching>();
  #isStopped = false;

  constructor(dependencies: RequestFetcherDependencies, responseTimeoutMs: number) {
    this.#dependencies = dependencies;
    this.#responseTimeoutMs = responseTimeoutMs;
  }

  /** Fetches the member's requests for as long as the member has an endpoint. Repeated calls have no effect. */
  startFetching(member: NodeId): void {
    if (this.#fetchingsByMember.has(member)) return;

    const fetching: Fetching = { member, servedRequests: new Set() };
    this.#fetchingsByMember.set(member, fetching);
    for (const slot of PICKUP_SLOTS) this.#startPickup(fetching, slot);
  }

  /** Starts no further requests. The caller must abort the running requests. */
  stop(): void {
    this.#isStopped = true;
    this.#ownServerAgent.destroy();
  }

  /** Sends one pickup, which starts the next pickup when it has ended. */
  #startPickup(fetching: Fetching, slot: PickupSlot): void {
    const { member, servedRequests } = fetching;
    const { clock, runningRequests } = this.#dependencies;
    const pickup: MemberRequest = {
      ...this.#createRequest(member, formatPickupTarget({ slot, servedRequests: [...servedRequests] })),
      longPollMs: PICKUP_WAIT_MS,
      maxResponseBytes: MAX_EXCHANGE_BYTES,
    };
    // A timeout aborts the pickup's own controller, so the whole task needs another controller.
    const task = { abortController: new AbortController() };
    const { signal } = task.abortController;
    signal.addEventListener('abort', () => pickup.abortController.abort());

    runningRequests.run(task, async () => {
      const startedAtMs = clock.getMonotonicMs();
      const outcome = await this.#send(member, pickup);
      const hasBody = outcome.kind === 'authenticated' && outcome.status === 200;
      const isServing = hasBody && this.#tryStartServing(fetching, outcome.body);

      const pauseMs = isServing ? 0 : computePauseMs(outcome, clock.getMonotonicMs() - startedAtMs);
      if (pauseMs > 0 && !signal.aborted) await sleep(clock, pauseMs, signal);

      if (!this.#isStopped && this.#fetchingsByMember.get(member) === fetching)
        this.#startPickup(fetching, slot);
    });
  }

  /** Starts to serve the request that a pickup has brought. Returns false if the request is malformed or dropped. */
  #tryStartServing({ member, servedRequests }: Fetching, numberedRequest: Uint8Array): boolean {
    const hasRequest = numberedRequest.length > REQUEST_NUMBER_BYTES;
    if (!hasRequest || servedRequests.size >= MAX_RUNNING_REQUESTS_PER_MEMBER || this.#isStopped)
      return false;

    const requestNumber = Buffer.from(numberedRequest.subarray(0, REQUEST_NUMBER_BYTES)).readUInt32BE();
    if (servedRequests.has(requestNumber)) return false;

    const reply = this.#createRequest(member, REPLY_PATH);
    const sendReply = (response: CarriedResponse): Promise<RequestOutcome> =>
      this.#send(member, { ...reply, method: 'POST', body: encodeReply(requestNumber, response) });

    servedRequests.add(requestNumber);
    this.#dependencies.runningRequests.run(reply, async () => {
      const body = numberedRequest.subarray(REQUEST_NUMBER_BYTES);
      const outcome = await sendReply(await this.#sendToOwnServer(body, reply.abortController.signal));
      if (wasRefusedAsTooLarge(outcome)) await sendReply(BAD_GATEWAY);
      servedRequests.delete(requestNumber);
    });
    return true;
  }

  async #sendToOwnServer(body: Uint8Array, signal: AbortSignal): Promise<CarriedResponse> {
    const ownUrl = this.#dependencies.findOwnUrl();
    if (ownUrl === null) return BAD_GATEWAY;

    try {
      // The server limits how long it takes to respond, so this request needs no timeout.
      const { status, data } = await axios.post<Uint8Array>(ownUrl + SYNC_PATH, Buffer.from(body), {
        adapter: 'http',
        headers: { 'content-type': 'application/octet-stream' },
        httpAgent: this.#ownServerAgent,
        proxy: false,
        maxRedirects: 0,
        maxContentLength: MAX_EXCHANGE_BYTES - REPLY_HEADER_BYTES,
        responseType: 'arraybuffer',
        validateStatus: null,
        signal,
      });
      return { status, body: data };
    } catch {
      return BAD_GATEWAY;
    }
  }

  /** Sends a request to the member. If the member has no endpoint any more, the fetching of its requests ends. */
  async #send(member: NodeId, request: MemberRequest): Promise<RequestOutcome> {
    const endpoint = this.#dependencies.findEndpoint(member);
    if (endpoint !== undefined) return this.#dependencies.client.send(endpoint, request);

    this.#fetchingsByMember.delete(member);
    return { kind: 'aborted' };
  }

  #createRequest(member: NodeId, target: string): MemberRequest {
    const timeoutMs = this.#responseTimeoutMs;
    return createGetRequest({ trafficKind: 'poll', expectedMember: member, target, timeoutMs });
  }
}

/** Computes the pause after a pickup that has brought no request to serve. */
function computePauseMs(outcome: RequestOutcome, elapsedMs: number): number {
  const status =
    outcome.kind === 'authenticated' || outcome.kind === 'unauthenticated' ? outcome.status : null;
  if (status === HTTP_BAD_REQUEST) return REFUSAL_DELAY_MS;

  // An honest member has held the pickup for longer than this delay, so its next pickup follows at once.
  return outcome.kind === 'authenticated' ? RETRY_DELAY_MS - elapsedMs : RETRY_DELAY_MS;
}

function encodeReply(requestNumber: number, { status, body }: CarriedResponse): Uint8Array {
  const header = Buffer.alloc(REPLY_HEADER_BYTES);
  header.writeUInt32BE(requestNumber);
  header.writeUInt16BE(status, REQUEST_NUMBER_BYTES);
  return Buffer.concat([header, body]);
}
