/**
 * Carries this node's HTTP requests to a member that accepts no incoming connections, which is called a dial-out-only
 * member. Such a member fetches the requests with long polls ("pickups"), and posts each response in a further request
 * (a "reply"). The rest of the node treats the channel like any other way to reach the member.
 *
 * This is the main file of the folder. reverse-route.ts handles the pickups and replies on this node, and
 * request-fetcher.ts sends them on the dial-out-only member. Both are ordinary encrypted requests between members:
 *
 *   response to a pickup   u32 request number + the body of the request, or nothing if no request was waiting
 *   body of a reply        u32 request number + u16 HTTP status + the body of the response
 *
 * Each pickup lists the requests that the member is serving. The member sends a pickup only after the previous pickup
 * of the same slot has ended. If the list lacks a request that went out in that slot and has no reply, then the request
 * or its reply was lost, or the member has restarted. Such a request fails at once, without waiting for a timeout.
 *
 * The carried bodies are those of `POST /api/lattice/sync`, so they have their own encryption and authentication.
 */
import { randomInt } from 'node:crypto';
import type { Clock } from '../../../ports.ts';
import type { Pickup, PickupSlot } from './pickup.ts';

export const REQUEST_NUMBER_BYTES = 4;
export const REPLY_HEADER_BYTES = REQUEST_NUMBER_BYTES + 2;

/**
 * How long a pickup waits for a request. A lost pickup goes unnoticed for this long, and a lower value costs more idle
 * requests.
 */
export const PICKUP_WAIT_MS = 2_000;

/**
 * The minimum base time of a request in a channel. A request waits for a pickup and then for a reply, and a proxy may
 * delay both by seconds. The long time costs little, because the pickups reveal lost requests.
 */
export const CARRIED_REQUEST_TIMEOUT_MS = 10_000;

const REQUEST_NUMBER_LIMIT = 2 ** (8 * REQUEST_NUMBER_BYTES);

/** The response of the member's HTTP server. */
export interface CarriedResponse {
  readonly status: number;
  readonly body: Uint8Array;
}

/** This response reports that a request or its response could not be delivered, as a proxy would. */
export const BAD_GATEWAY: CarriedResponse = { status: 502, body: new Uint8Array(0) };

interface PendingRequest {
  readonly numberedRequest: Uint8Array;
  /** The slot of the pickup that took the request, or null while the request is waiting for a pickup. */
  slot: PickupSlot | null;
  readonly onServing: () => void;
  readonly resolve: (response: CarriedResponse) => void;
}

type PickupCallback = (numberedRequest: Uint8Array | null) => void;

/** Matches this node's requests to one member with that member's pickups and replies. */
export class ReverseChannel {
  readonly #clock: Clock;
  /** The requests that have no response yet, by number, starting with the oldest. */
  readonly #pendingRequests = new Map<number, PendingRequest>();
  /** The pickups that are waiting for a request, starting with the oldest. */
  readonly #waitingPickups = new Map<PickupSlot, PickupCallback>();
  /** The numbering starts at random, so that a reply that was meant for an earlier process matches no request. */
  #lastRequestNumber = randomInt(REQUEST_NUMBER_LIMIT);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Sends a request, and returns the member's response. Returns null if the signal aborts first.
   *
   * @param onServing Is called for each pickup that lists the request.
   */
  async send(body: Uint8Array, signal: AbortSignal, onServing: () => void): Promise<CarriedResponse | null> {
    if (signal.aborted) return null;
    this.#lastRequestNumber = (this.#lastRequestNumber + 1) % REQUEST_NUMBER_LIMIT;
    const requestNumber = this.#lastRequestNumber;

    const { promise: response, resolve } = Promise.withResolvers<CarriedResponse | null>();
    const onAbort = (): void => resolve(null);
    signal.addEventListener('abort', onAbort);

    const header = Buffer.alloc(REQUEST_NUMBER_BYTES);
    header.writeUInt32BE(requestNumber);
    const numberedRequest = Buffer.concat([header, body]);
    this.#pendingRequests.set(requestNumber, { numberedRequest, slot: null, onServing, resolve });
    this.#dispatchOldestRequest();

    return response.finally(() => {
      signal.removeEventListener('abort', onAbort);
      this.#pendingRequests.delete(requestNumber);
    });
  }

  /**
   * Handles a pickup by calling `respond` once, with the next request or with null if none is sent in time.
   *
   * @returns A function that ends the pickup early. It must be called if the member disconnects.
   */
  handlePickup({ slot, servedRequests }: Pickup, respond: PickupCallback): () => void {
    for (const [requestNumber, request] of this.#pendingRequests) {
      if (servedRequests.includes(requestNumber)) request.onServing();
      else if (request.slot === slot) request.resolve(BAD_GATEWAY);
    }

    // The member has given up the previous pickup of this slot, whose connection may be dead.
    this.#waitingPickups.get(slot)?.(null);

    const finish: PickupCallback = (numberedRequest) => {
      if (this.#waitingPickups.get(slot) !== finish) return;
      this.#waitingPickups.delete(slot);
      cancelTimer();
      respond(numberedRequest);
    };
    const cancelTimer = this.#clock.setTimer(PICKUP_WAIT_MS, () => finish(null));
    this.#waitingPickups.set(slot, finish);

    this.#dispatchOldestRequest();
    return () => finish(null);
  }

  /** Completes the request that a reply belongs to. A malformed or late reply is ignored. */
  handleReply(reply: Uint8Array): void {
    if (reply.length < REPLY_HEADER_BYTES) return;

    const header = new DataView(reply.buffer, reply.byteOffset, REPLY_HEADER_BYTES);
    const request = this.#pendingRequests.get(header.getUint32(0));
    request?.resolve({
      status: header.getUint16(REQUEST_NUMBER_BYTES),
      body: reply.subarray(REPLY_HEADER_BYTES),
    });
  }

  failAllRequests(): void {
    for (const request of this.#pendingRequests.values()) request.resolve(BAD_GATEWAY);
  }

  /** Passes the oldest waiting request to the newest pickup, which is the least likely to be on a dead connection. */
  #dispatchOldestRequest(): void {
    const request = [...this.#pendingRequests.values()].find(({ slot }) => slot === null);
    const newestPickup = [...this.#waitingPickups].at(-1);
    if (request === undefined || newestPickup === undefined) return;

    const [slot, finishPickup] = newestPickup;
    request.slot = slot;
    finishPickup(request.numberedRequest);
  }
}
