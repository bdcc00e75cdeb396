/**
 * Fetches the certificates that determine the member list, from peers that this node does not trust yet. recovery.ts
 * uses the fetcher when the node has lost its member list, or is new.
 *
 * A certificate is a record that admits or revokes a member. One author, called the authority here, signs all of these
 * certificates. The authority is the operator or, in a cluster without an operator, this node.
 *
 * The fetcher uses ordinary `delta` requests, which nodes of all versions support. A response lists records sorted by
 * dot (a record's author and sequence number). The fetcher starts at the authority's first dot, so the certificates
 * arrive first. It discards the records of other authors.
 *
 * A peer that can only make outgoing connections cannot receive requests, and pushes its certificates instead. Its
 * requests contain its version vector, the set of dots that it has seen. That vector shows which certificates to
 * expect.
 */
import type { LungName } from '../events.ts';
import type { Digest, NodeId, RecordId } from '../ids.ts';
import type { Dot, SignedRecord, VerifiedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import type { Exchanges } from './exchanges.ts';
import { getMessageRecords, type SyncResponse, type SyncRequest } from './messages.ts';

export interface CertificateFetcherDependencies {
  /** The current step of the protocol. `step.now` is its time, in milliseconds on the monotonic clock. */
  readonly step: Step;
  readonly self: NodeId;
  /** The author whose certificates decide the member list. */
  readonly authority: NodeId;
  /** Returns the key under which the authority stores its certificates about the given node. */
  readonly getCertificateKey: (id: NodeId) => string;
  readonly replica: Replica;
  readonly exchanges: Pick<Exchanges, 'sendRequest' | 'getLimits'>;
  /** Returns the lung (transport) over which the peer can be reached, or null if it cannot be reached. */
  readonly chooseLung: (id: NodeId) => LungName | null;
  /** Merges records, and returns how many of them were refused. */
  readonly mergeRecords: (records: readonly VerifiedRecord[], from: NodeId, lung: LungName) => number;
}

/** What a peer's heartbeat reported when a fetch from that peer began. */
interface PeerStatus {
  /** The Merkle root of the peer's state. */
  readonly root: Digest;
  /** When the heartbeat arrived, in milliseconds on the monotonic clock. */
  readonly beaconAt: number;
  /** True if the peer has lost no records, or has recovered them. */
  readonly isIntact: boolean;
}

interface CertificateFetch extends PeerStatus {
  readonly startedAt: number;
  /** The dot after which the next page of records starts. */
  after: Dot;
  state: 'running' | 'failed' | 'complete';
}

/** A peer that has sent requests but no heartbeat, usually because it can only make outgoing connections. */
interface OutboundOnlyPeer {
  readonly firstRequestAt: number;
  /** The authority's dots in the peer's last version vector, or null if the peer has sent no vector. */
  dots: VersionVector | null;
}

/**
 * An outbound-only peer may have seen certificates that were later replaced, and that it will therefore never push.
 * After this time, the fetcher stops waiting for the certificates that other peers have shown to be replaced.
 */
const PUSH_WAIT_MS = 10_000;
/** Minimum time between two fetches from one peer. It limits the load while the list stays incomplete. */
const FETCH_INTERVAL_MS = 200;
/** A fetch that has not ended after this time starts again, so that a lost response does not block the fetcher. */
const FETCH_TIMEOUT_MS = 30_000;
/**
 * A page of this size holds about 200 certificates. Pages are small because the last page is filled up with the records
 * of other authors, which are discarded.
 */
const MAX_PAGE_BYTES = 65_536;
/** A version vector with more ranges is omitted from the request. The peer then sends some records again. */
const MAX_VECTOR_RANGES = 256;

/** Runs one fetch at a time with each peer, and remembers which peers have completed a fetch. */
export class CertificateFetcher {
  readonly #dependencies: CertificateFetcherDependencies;
  readonly #fetches = new Map<NodeId, CertificateFetch>();
  readonly #outboundOnlyPeers = new Map<NodeId, OutboundOnlyPeer>();
  readonly #completedPeers = new Map<NodeId, Pick<PeerStatus, 'isIntact'>>();
  /**
   * For each peer, the authority's dots that the peer had seen when its fetch ended. If the record of such a dot did
   * not arrive, a newer certificate has replaced it.
   */
  readonly #fetchedDots = new Map<NodeId, VersionVector>();
  /** The latest new certificate about this node, and the peer that delivered it first. */
  #admission: { readonly id: RecordId; readonly sender: NodeId } | null = null;

  constructor(dependencies: CertificateFetcherDependencies) {
    this.#dependencies = dependencies;
  }

  /** The peers whose certificates this node has received in full, and whether each peer was intact at that time. */
  get completedPeers(): ReadonlyMap<NodeId, Pick<PeerStatus, 'isIntact'>> {
    return this.#completedPeers;
  }

  /** Starts a fetch, unless the previous fetch from this peer is recent, is still running, or is still up to date. */
  refresh(peerId: NodeId, status: PeerStatus): void {
    const { step, authority } = this.#dependencies;
    const previousFetch = this.#fetches.get(peerId);
    if (previousFetch !== undefined && !this.#isNewFetchDue(previousFetch, status)) return;

    const startDot = { author: authority, sequence: 1 };
    const fetch: CertificateFetch = { ...status, startedAt: step.now, after: startDot, state: 'running' };
    this.#fetches.set(peerId, fetch);
    this.#requestPage(peerId, fetch);
  }

  /**
   * Merges one page of certificates, and requests the next page if there is one.
   *
   * @param response The response, or null if the request failed.
   */
  onResponse(peerId: NodeId, lung: LungName, response: SyncResponse<VerifiedRecord> | null): void {
    const { authority } = this.#dependencies;
    const fetch = this.#fetches.get(peerId);
    if (fetch?.state !== 'running') return;

    // Assume a failure. The state changes again below if the response completes or advances the fetch.
    fetch.state = 'failed';
    // `missing` is the type of the response to a `delta` request.
    if (response?.type !== 'missing') return;
    const refusedCount = this.mergeCertificates(peerId, lung, getMessageRecords(response));
    if (refusedCount > 0) return;

    // `after` is the dot at which this page ends, or null if this is the last page.
    const { after } = response;
    const mayHaveMoreCertificates = after?.author === authority;
    if (!mayHaveMoreCertificates) {
      fetch.state = 'complete';
      this.#completedPeers.set(peerId, fetch);
      this.#fetchedDots.set(peerId, this.#selectAuthorityDots(response.vector));
    } else if (after.sequence > fetch.after.sequence) {
      fetch.state = 'running';
      fetch.after = after;
      this.#requestPage(peerId, fetch);
    }
  }

  /** Records a request from a peer that has sent no heartbeat. */
  onRequest(peerId: NodeId, request: SyncRequest): void {
    const peer = this.#outboundOnlyPeers.get(peerId) ?? {
      firstRequestAt: this.#dependencies.step.now,
      dots: null,
    };
    if (request.type === 'delta') peer.dots = this.#selectAuthorityDots(request.vector);
    this.#outboundOnlyPeers.set(peerId, peer);
  }

  /**
   * Marks a peer that sends no heartbeats as completed once it has supplied all of its certificates. The peer does not
   * count as intact, because only a heartbeat could show that.
   */
  checkOutboundOnlyPeer(peerId: NodeId, root: Digest): void {
    if (this.#completedPeers.has(peerId)) return;

    const hasSuppliedAll =
      root === this.#dependencies.replica.getRoot() || this.#hasPushedAllCertificates(peerId);
    if (hasSuppliedAll) this.#completedPeers.set(peerId, { isIntact: false });
  }

  /** Merges the records that the authority has signed, and ignores all others. Returns how many were refused. */
  mergeCertificates(peerId: NodeId, lung: LungName, records: readonly VerifiedRecord[]): number {
    const { self, authority, getCertificateKey, replica, mergeRecords } = this.#dependencies;
    const certificates = records.filter(({ dot }) => dot.author === authority);

    // A certificate about this node is new if the replica had not seen its dot before the merge.
    const ownKey = getCertificateKey(self);
    const admission = certificates.findLast(({ key, dot }) => key === ownKey && !replica.vector.has(dot));
    const refusedCount = mergeRecords(certificates, peerId, lung);

    // The merge may have dropped that certificate, so check that it is stored. With 'stub', its value is not read.
    const isNewlyAdmitted = admission !== undefined && replica.findRecord(admission.id, 'stub') !== null;
    if (isNewlyAdmitted) {
      this.#admission = { id: admission.id, sender: peerId };
      // The peer's member list has changed since the last fetch, so the list has to be fetched again.
      this.#completedPeers.delete(peerId);
      if (this.#fetches.get(peerId)?.state === 'complete') this.#fetches.delete(peerId);
    }
    return refusedCount;
  }

  /** Whether this node first received its admission from this peer, rather than from another peer or the operator. */
  isFirstSender(peerId: NodeId, admission: SignedRecord): boolean {
    return this.#admission?.id === admission.id && this.#admission.sender === peerId;
  }

  /** Forgets the progress with a peer. A peer that has completed a fetch stays in `completedPeers`. */
  forget(peerId: NodeId): void {
    this.#fetches.delete(peerId);
    this.#outboundOnlyPeers.delete(peerId);
    this.#fetchedDots.delete(peerId);
  }

  #hasPushedAllCertificates(peerId: NodeId): boolean {
    const { step, replica } = this.#dependencies;
    const peer = this.#outboundOnlyPeers.get(peerId);
    if (peer === undefined || peer.dots === null) return false;

    let missingDots = peer.dots.subtract(replica.vector);
    const hasWaitedLongEnough = step.now - peer.firstRequestAt >= PUSH_WAIT_MS;
    if (hasWaitedLongEnough) {
      for (const fetchedDots of this.#fetchedDots.values()) missingDots = missingDots.subtract(fetchedDots);
    }
    return missingDots.rangeCount === 0;
  }

  #selectAuthorityDots(vector: VersionVector): VersionVector {
    return vector.filterAuthors((author) => author === this.#dependencies.authority);
  }

  #isNewFetchDue(previousFetch: CertificateFetch, { root, beaconAt, isIntact }: PeerStatus): boolean {
    const elapsedMs = this.#dependencies.step.now - previousFetch.startedAt;
    if (previousFetch.state === 'running') return elapsedMs >= FETCH_TIMEOUT_MS;

    // Each fetch requires a new heartbeat. A peer that rejects this node stops sending heartbeats, and therefore gets
    // no further requests.
    if (beaconAt === previousFetch.beaconAt) return false;

    const isUpToDate =
      previousFetch.state === 'complete' &&
      previousFetch.root === root &&
      previousFetch.isIntact === isIntact;
    return !isUpToDate && elapsedMs >= FETCH_INTERVAL_MS;
  }

  #requestPage(peerId: NodeId, fetch: CertificateFetch): void {
    const { replica, exchanges, chooseLung } = this.#dependencies;
    const lung = chooseLung(peerId);
    if (lung === null) {
      fetch.state = 'failed';
      return;
    }

    const knownDots = this.#selectAuthorityDots(replica.vector);
    const vector = knownDots.rangeCount <= MAX_VECTOR_RANGES ? knownDots : new VersionVector();
    const maxBytes = Math.min(MAX_PAGE_BYTES, exchanges.getLimits(peerId, lung).maxPullBytes);
    const request = { root: replica.getRoot(), vector, after: fetch.after, bytesMax: maxBytes, records: [] };
    exchanges.sendRequest(peerId, lung, { type: 'delta', ...request }, { kind: 'certificates' });
  }
}
