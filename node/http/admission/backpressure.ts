/**
 * Limits the memory that clients' writes use. The routes for keys run every write through this file. A write takes a
 * lease (a share of a limited pool, see pool.ts) in each of two stages:
 *
 *   1. Uploading. The body arrives. Until the write has a lease, the node stops reading, and TCP slows the client down.
 *   2. Writing. The body is parsed, stored and acknowledged, which takes many times as much memory as the body itself.
 *
 * A slow client holds memory only in the first stage, and loses its lease if other writes are waiting. Small writes
 * skip the first stage and have their own pool in the second, so they never wait behind a bulk load. A write that gets
 * no lease, or loses its lease, has no effect and receives a 503 response.
 */
import type { IncomingMessage } from 'node:http';
import { REQUEST_OVERHEAD_BYTES } from '../../ports.ts';
import { parseJsonBody, readJsonBytes } from '../request/body.ts';
import type { RequestHead } from '../request/head.ts';
import type { ExactJson } from '../request/json.ts';
import { MAX_GROUP_BYTES } from '../schemas.ts';
import { createUnavailableProblem, type AdmissionControl } from './admission-control.ts';
import type { Lease } from './pool.ts';

/** An estimate of the memory that a write needs for each of its entries. */
const BYTES_PER_ENTRY = 3_072;
/** An estimate of the memory that a write needs for each byte of its body. */
const BYTES_PER_BODY_BYTE = 8;
/** The shortest possible entry of a batch. Its length bounds the number of entries in a body that is not parsed yet. */
const SHORTEST_ENTRY = '{"key":"k","value":0},';
/** A write counts as small if its estimated memory is at most this size, which corresponds to a PUT of about 1 KiB. */
const MAX_SMALL_WRITE_BYTES = 16_384;
/**
 * An upload makes progress each time another 1/30 of its body arrives. A request may take 30 s, so a client that sends
 * this much every second finishes just in time.
 */
const MIN_PROGRESS_FRACTION = 1 / 30;

const BUSY_MESSAGE =
  'The node has too many writes in progress. Nothing was written. Wait a moment, and retry.';
const TOO_SLOW_MESSAGE =
  'The request body arrived too slowly while other writes were waiting. Nothing was written. Retry over a ' +
  'faster connection, or send a smaller body.';

/**
 * Runs each write when there is memory for it. A write keeps its leases until it ends, even if its client disconnects.
 */
export class Backpressure {
  readonly #admission: Pick<AdmissionControl, 'acquire'>;
  readonly #maxBodyBytes: number;

  constructor(admission: Pick<AdmissionControl, 'acquire'>, maxBodyBytes: number) {
    this.#admission = admission;
    this.#maxBodyBytes = maxBodyBytes;
  }

  /**
   * Reads the request's JSON body, and calls `write` when there is memory for the write.
   *
   * @param maxEntries The largest number of entries that the body may contain.
   * @param write Performs the write. It should not keep a reference to `json` while it waits, because the parsed JSON
   *   can take thirty times as much memory as the body.
   * @throws HttpProblem if the body is invalid or no memory becomes available. Errors of `write` are passed on.
   */
  admitWriteWithBody<T>(
    request: IncomingMessage,
    maxEntries: number,
    write: (json: ExactJson) => Promise<T>,
  ): Promise<T> {
    return this.#runWithBody(request, 'uploads', this.#maxBodyBytes, (body) =>
      this.#runWithWriteLease(request, estimateContentBytes(body.length, maxEntries), () =>
        write(parseJsonBody(body)),
      ),
    );
  }

  /** Reads the body of a group of writes. `runWrites` must pass each of them through `admitGroupedWrite`. */
  admitGroup(request: IncomingMessage, runWrites: (json: ExactJson) => Promise<void>): Promise<void> {
    const maxBytes = Math.min(MAX_GROUP_BYTES, this.#maxBodyBytes);
    return this.#runWithBody(request, 'groups', maxBytes, (body) => runWrites(parseJsonBody(body)));
  }

  /** Admits one write of a group, with the leases that it would hold as a request of its own. */
  async admitGroupedWrite<T>(request: RequestHead, bodyBytes: number, write: () => Promise<T>): Promise<T> {
    const requestLease = await this.#admission.acquire('requests', request, 1, BUSY_MESSAGE);
    try {
      return await this.#runWithWriteLease(request, estimateContentBytes(bodyBytes, 1), write);
    } finally {
      requestLease.release();
    }
  }

  /**
   * Calls `write` when there is memory for `entryCount` entries. This method admits deletes whose keys are not listed
   * in a body.
   */
  admitWriteWithoutBody<T>(
    request: IncomingMessage,
    entryCount: number,
    write: () => Promise<T>,
  ): Promise<T> {
    return this.#runWithWriteLease(request, BYTES_PER_ENTRY * entryCount, write);
  }

  async #runWithBody<T>(
    request: IncomingMessage,
    poolName: 'uploads' | 'groups',
    maxBytes: number,
    run: (body: Uint8Array) => Promise<T>,
  ): Promise<T> {
    // The lease stays undefined for a small body, which is read without a lease.
    let uploadLease: Lease | undefined;
    try {
      // `readJsonBytes` calls the callback only for a large body, and waits for it before reading.
      const body = await readJsonBytes(request, maxBytes, async (bodyBytes, abortRead) => {
        uploadLease = await this.#admission.acquire(poolName, request, bodyBytes, BUSY_MESSAGE);
        // The pool calls `evict` if the upload stalls while other writes are waiting.
        const evict = (): void => abortRead(createUnavailableProblem(TOO_SLOW_MESSAGE));
        return trackUploadProgress(uploadLease, bodyBytes, evict);
      });
      // The upload is complete, so the write can no longer be evicted for being slow.
      uploadLease?.setEvictable(null);

      return await run(body);
    } finally {
      uploadLease?.release();
    }
  }

  async #runWithWriteLease<T>(
    request: RequestHead,
    contentBytes: number,
    write: () => Promise<T>,
  ): Promise<T> {
    const estimatedBytes = REQUEST_OVERHEAD_BYTES + contentBytes;
    const poolName = estimatedBytes <= MAX_SMALL_WRITE_BYTES ? 'smallWrites' : 'largeWrites';
    const lease = await this.#admission.acquire(poolName, request, estimatedBytes, BUSY_MESSAGE);
    try {
      return await write();
    } finally {
      lease.release();
    }
  }
}

function estimateContentBytes(bodyBytes: number, maxEntries: number): number {
  const estimatedEntries = Math.min(maxEntries, Math.ceil(bodyBytes / SHORTEST_ENTRY.length));
  return BYTES_PER_ENTRY * estimatedEntries + BYTES_PER_BODY_BYTE * bodyBytes;
}

/**
 * Lets the pool evict an upload that stalls, and restarts the lease's stall timer whenever the upload makes progress.
 *
 * @returns A function that must be called with the size of each chunk that arrives.
 */
function trackUploadProgress(
  lease: Lease,
  bodyBytes: number,
  evict: () => void,
): (chunkBytes: number) => void {
  let bytesSinceTimerRestart = 0;
  lease.setEvictable(evict);

  return (chunkBytes) => {
    bytesSinceTimerRestart += chunkBytes;
    if (bytesSinceTimerRestart < MIN_PROGRESS_FRACTION * bodyBytes) return;

    bytesSinceTimerRestart = 0;
    // Calling `setEvictable` again is what restarts the timer.
    lease.setEvictable(evict);
  };
}
