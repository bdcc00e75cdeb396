/**
 * Admits clients' writes. A write takes leases in two stages:
 *
 *   uploading   its body arrives. Without a lease the node stops reading, and TCP slows the client down
 *   writing     it is parsed, stored and acknowledged. That takes many times the size of the body
 *
 * A slow client holds memory only in the first stage, and loses it if others wait. Small writes skip that stage and
 * have their own pool in the second, so they never wait behind a bulk load. A write that gets no lease, or loses it, is
 * answered with 503 and has no effect.
 */
import type { IncomingMessage } from 'node:http';
import { REQUEST_BYTES } from '../../ports.ts';
import { parseJsonBody, readJsonBytes } from '../request/body.ts';
import type { ExactJson } from '../request/json.ts';
import { unavailable, type Admission } from './admission.ts';
import type { Lease } from './pool.ts';

/** Estimates of what a write takes for each entry, and for each byte of its body. */
const ENTRY_BYTES = 3_072;
const BODY_COPIES = 8;
const SHORTEST_ENTRY = '{"key":"k","value":0},';
/** A write is small up to this estimate: a PUT of about 1 KiB. */
const SMALL_BYTES_MAX = 16_384;
/** The share of an upload that counts as progress. One such share a second takes all 30 s of a request. */
const PROGRESS_SHARE = 1 / 30;

const BUSY = 'Too many writes are under way. Nothing was written; send it again.';
const TOO_SLOW =
  'The body arrived too slowly while other writes were waiting. Nothing was written; send it again.';

/** A write keeps its leases until it ends, also if its client hangs up. */
export class Backpressure {
  readonly #admission: Pick<Admission, 'acquire'>;
  readonly #bodyBytesMax: number;

  constructor(admission: Pick<Admission, 'acquire'>, bodyBytesMax: number) {
    this.#admission = admission;
    this.#bodyBytesMax = bodyBytesMax;
  }

  /**
   * Reads the body, and calls `write` when there is memory for it. Rejects with HttpProblem, or as `write` does.
   *
   * @param entriesMax the most entries that the body may have
   * @param write should not keep `json` while it waits: that can take thirty times the size of the body
   */
  async withBody(
    request: IncomingMessage,
    entriesMax: number,
    write: (json: ExactJson) => Promise<void>,
  ): Promise<void> {
    let upload: Lease | undefined;
    try {
      const body = await readJsonBytes(request, this.#bodyBytesMax, async (bytes, refuse) => {
        upload = await this.#admission.acquire('uploads', request, bytes, BUSY);
        return evictWithoutProgress(upload, bytes, () => refuse(unavailable(TOO_SLOW)));
      });
      upload?.setEvictable(null);
      const entries = Math.min(entriesMax, Math.ceil(body.length / SHORTEST_ENTRY.length));
      await this.#writing(request, ENTRY_BYTES * entries + BODY_COPIES * body.length, () =>
        write(parseJsonBody(body)),
      );
    } finally {
      upload?.release();
    }
  }

  /** The same for deletes that no body lists. */
  withoutBody(request: IncomingMessage, entries: number, write: () => Promise<void>): Promise<void> {
    return this.#writing(request, ENTRY_BYTES * entries, write);
  }

  async #writing(request: IncomingMessage, contentBytes: number, write: () => Promise<void>): Promise<void> {
    const bytes = REQUEST_BYTES + contentBytes;
    const pool = bytes <= SMALL_BYTES_MAX ? 'smallWrites' : 'largeWrites';
    const lease = await this.#admission.acquire(pool, request, bytes, BUSY);
    try {
      await write();
    } finally {
      lease.release();
    }
  }
}

/** @returns a function to call with the size of each chunk that arrives */
function evictWithoutProgress(lease: Lease, bytes: number, evict: () => void): (chunkBytes: number) => void {
  let progress = 0;
  lease.setEvictable(evict);
  return (chunkBytes) => {
    progress += chunkBytes;
    if (progress < PROGRESS_SHARE * bytes) return;
    progress = 0;
    lease.setEvictable(evict);
  };
}
