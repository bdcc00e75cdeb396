/**
 * Copies the collected tombstones of other members to this node (ADR 36). Anti-entropy transfers only live records, so
 * a node that joins later, or that has lost its store, could otherwise not prove the earlier deletes. Nor could its
 * backups.
 *
 * Once after its start, a node that has caught up requests the tombstones that it lacks from one member after
 * another. The request is a `delta` with the special root `COLLECTED_ROOT`, which the response repeats. A member of
 * release 3.0 responds with its real root and with live records, which are ignored.
 */
import { hash } from 'node:crypto';
import { sometimes } from '../assertions.ts';
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import { MAX_COLLECTED_TOMBSTONES } from '../state/options.ts';
import type { Dot, VerifiedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { isAuthorAllowed } from '../state/reserved.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import { readDeltaPage } from './delta.ts';
import type { Exchanges } from './exchanges.ts';
import type { SyncRequest, SyncResponse } from './messages.ts';

/** Takes the place of the Merkle root in the requests and responses that concern collected tombstones. */
export const COLLECTED_ROOT = hash('sha256', 'aethel/collected/v1') as Digest;

/** A page holds about 400 tombstones, which are stored in one step. */
const MAX_PAGE_BYTES = 65_536;
const MAX_PAGE_RECORDS = 1_000;
/** This limits the requests in a large cluster. One member is not enough, because it may be new itself. */
const MAX_SOURCES = 8;
/** This limits what a malicious member can make this node store. An honest member has no more than this. */
const MAX_TOMBSTONES_PER_SOURCE = MAX_COLLECTED_TOMBSTONES;
const MAX_FAILURES_PER_SOURCE = 8;

export interface TombstoneFetcherDependencies {
  readonly step: Step;
  readonly replica: Replica;
  readonly exchanges: Pick<Exchanges, 'sendRequest' | 'getLimits'>;
  /** Whether this node has the live records of the cluster. */
  readonly hasCaughtUp: () => boolean;
  readonly listPeerIds: () => Iterable<NodeId>;
  /** Returns the lung over which the peer can be reached, or null if this node is not in contact with the peer. */
  readonly chooseLung: (id: NodeId) => LungName | null;
}

/** The progress of the fetch from one member. */
interface Fetch {
  readonly peer: NodeId;
  /** The dots for which this node needs no tombstones. */
  readonly unneededDots: VersionVector;
  /** The dot at which the last page ended, or null before the first page. */
  cursor: Dot | null;
  /** The verified records of the pending response, or null if no request is pending. */
  arrivedRecords: VerifiedRecord[] | null;
  receivedCount: number;
  failureCount: number;
}

export class TombstoneFetcher {
  readonly #dependencies: TombstoneFetcherDependencies;
  readonly #triedPeers = new Set<NodeId>();
  #fetch: Fetch | null = null;

  constructor(dependencies: TombstoneFetcherDependencies) {
    this.#dependencies = dependencies;
  }

  /** Requests the next page unless a request is pending. Call this in every tick. */
  advance(): void {
    const { step, exchanges, hasCaughtUp, chooseLung } = this.#dependencies;
    if (step.isStoreFailing || !hasCaughtUp()) return;

    this.#fetch ??= this.#beginFetch();
    const fetch = this.#fetch;
    if (fetch === null || fetch.arrivedRecords !== null) return;

    const lung = chooseLung(fetch.peer);
    if (lung === null) {
      this.#handleFailure(fetch);
      return;
    }

    const request: SyncRequest = {
      type: 'delta',
      root: COLLECTED_ROOT,
      vector: fetch.unneededDots,
      after: fetch.cursor,
      bytesMax: Math.min(MAX_PAGE_BYTES, exchanges.getLimits(fetch.peer, lung).maxPullBytes),
      records: [],
    };
    fetch.arrivedRecords = [];
    exchanges.sendRequest(fetch.peer, lung, request, { kind: 'tombstones' });
  }

  /** Keeps the first records of a response until its root shows what they are. */
  onPartialResponse(records: readonly VerifiedRecord[]): void {
    this.#fetch?.arrivedRecords?.push(...records);
  }

  /** @param response The response to the pending request, or null if the request has failed. */
  onResponse(response: SyncResponse<VerifiedRecord> | null): void {
    const fetch = this.#fetch;
    if (fetch === null) return;
    const earlierRecords = fetch.arrivedRecords ?? [];
    fetch.arrivedRecords = null;

    if (response?.type !== 'missing') {
      this.#handleFailure(fetch);
      return;
    }

    const records = response.root === COLLECTED_ROOT ? [...earlierRecords, ...response.records] : [];
    const tombstones = records.slice(0, MAX_PAGE_RECORDS).filter((record) => record.value === null);
    const { replica, step } = this.#dependencies;
    sometimes(tombstones.length > 0, 'a node fetches collected tombstones');
    for (const tombstone of tombstones.filter(isAuthorAllowed))
      replica.addCollectedTombstone(tombstone, step.wallMs);

    fetch.receivedCount += tombstones.length;
    fetch.cursor = response.after;
    const hasMorePages = response.after !== null && tombstones.length > 0;
    if (!hasMorePages || fetch.receivedCount >= MAX_TOMBSTONES_PER_SOURCE) this.#fetch = null;
    this.advance();
  }

  /** Responds to another member's request. A node that is in the middle of its own fetch sends nothing. */
  createResponse(request: SyncRequest & { type: 'delta' }): SyncResponse {
    const { collectedTombstones } = this.#dependencies.replica;
    const isIncomplete = (this.#fetch?.receivedCount ?? 0) > 0;
    const missingDots = isIncomplete
      ? new VersionVector()
      : collectedTombstones.computeDotSpan().subtract(request.vector);

    const limits = { maxBytes: Math.min(request.bytesMax, MAX_PAGE_BYTES), maxRecords: MAX_PAGE_RECORDS };
    const { records, continueAfter } = readDeltaPage(collectedTombstones, missingDots, request.after, limits);
    return {
      type: 'missing',
      root: COLLECTED_ROOT,
      vector: new VersionVector(),
      after: continueAfter,
      left: 0,
      records,
    };
  }

  #beginFetch(): Fetch | null {
    const { replica, listPeerIds, chooseLung } = this.#dependencies;
    if (this.#triedPeers.size >= MAX_SOURCES) return null;

    for (const peer of listPeerIds()) {
      if (this.#triedPeers.has(peer) || chooseLung(peer) === null) continue;

      this.#triedPeers.add(peer);
      const unneededDots = replica.collectedTombstones.computeDotSpan();
      return { peer, unneededDots, cursor: null, arrivedRecords: null, receivedCount: 0, failureCount: 0 };
    }
    return null;
  }

  /** The request is repeated in the next tick, unless it is time to try another member. */
  #handleFailure(fetch: Fetch): void {
    fetch.failureCount += 1;
    if (fetch.failureCount >= MAX_FAILURES_PER_SOURCE) this.#fetch = null;
  }
}
