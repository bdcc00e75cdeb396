/**
 * Fetches the certificates that decide the member list, from peers that this node does not trust yet (recovery.ts).
 *
 * One author signs those certificates: the operator or, without an operator, this node. A `delta` request returns
 * records in the order of their authors, so a request that starts at that author fetches its records first. Nodes of
 * all versions respond to it. Records of other authors are discarded.
 *
 * A peer that can only dial out takes no requests. Such a peer pushes its certificates, and the version vector in its
 * own requests shows when none is missing.
 */
import type { LungName } from '../events.ts';
import type { Digest, NodeId, RecordId } from '../ids.ts';
import type { Dot, SignedRecord, VerifiedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import type { Exchanges } from './exchanges.ts';
import { recordsOf, type SyncReply, type SyncRequest } from './messages.ts';

export interface CertificateFetcherModules {
  readonly step: Step;
  readonly self: NodeId;
  /** The author whose certificates decide the member list. */
  readonly authority: NodeId;
  /** Returns the key of the authority's certificates about this node. */
  readonly getCertificateKey: (id: NodeId) => string;
  readonly replica: Replica;
  readonly exchanges: Pick<Exchanges, 'ask' | 'limitsFor'>;
  readonly lungFor: (id: NodeId) => LungName | null;
  /** Merges records, and returns how many of them were refused. */
  readonly merge: (records: readonly VerifiedRecord[], from: NodeId, lung: LungName) => number;
}

/** What a peer's heartbeat said when a fetch from that peer began. */
interface PeerCondition {
  readonly root: Digest;
  /** When the heartbeat arrived, in monotonic ms. */
  readonly beaconAt: number;
  /** The peer has lost no records, or has recovered them. */
  readonly isIntact: boolean;
}

interface Fetch extends PeerCondition {
  readonly startedAt: number;
  /** The last dot that the peer has covered. */
  after: Dot;
  state: 'running' | 'failed' | 'complete';
}

/** A peer that has sent requests, but no heartbeat. */
interface Caller {
  readonly firstRequestAt: number;
  /** The authority's dots in the peer's last version vector, or null if the peer has sent no vector. */
  dots: VersionVector | null;
}

/** The time that a peer gets to push its certificates before the word of other peers settles the remaining dots. */
const PUSH_WAIT_MS = 10_000;
/** Minimum time between two fetches from one peer. It limits the load while the list stays incomplete. */
const FETCH_INTERVAL_MS = 200;
/** A fetch that has not ended by then starts again, so that a lost response does not block the peer. */
const FETCH_TIMEOUT_MS = 30_000;
/** A page holds some 200 certificates. The rest of the last page is wasted, so pages are small. */
const PAGE_BYTES_MAX = 65_536;
/** A longer version vector is left out of the request, and the peer then sends some records again. */
const RANGES_MAX = 256;

/** Runs one fetch at a time with each peer, and remembers which peers have completed a fetch. */
export class CertificateFetcher {
  readonly #modules: CertificateFetcherModules;
  readonly #fetches = new Map<NodeId, Fetch>();
  readonly #callers = new Map<NodeId, Caller>();
  readonly #completed = new Map<NodeId, Pick<PeerCondition, 'isIntact'>>();
  /** The authority's dots that each peer had seen when its fetch ended. Those that did not arrive were replaced. */
  readonly #fetchedDots = new Map<NodeId, VersionVector>();
  /** The last certificate about this node that was new when a peer sent it. */
  #admission: { readonly id: RecordId; readonly sender: NodeId } | null = null;

  constructor(modules: CertificateFetcherModules) {
    this.#modules = modules;
  }

  /** The peers whose certificates this node has, with their condition at that time. */
  get completed(): ReadonlyMap<NodeId, Pick<PeerCondition, 'isIntact'>> {
    return this.#completed;
  }

  /** Starts a fetch, unless the last fetch from this peer is recent, still runs or is still up to date. */
  refresh(id: NodeId, condition: PeerCondition): void {
    const { step, authority } = this.#modules;
    const last = this.#fetches.get(id);
    if (last !== undefined && !this.#isDue(last, condition)) return;

    const after = { author: authority, sequence: 1 };
    const fetch: Fetch = { ...condition, startedAt: step.now, after, state: 'running' };
    this.#fetches.set(id, fetch);
    this.#requestPage(id, fetch);
  }

  /** @param response null if the request failed */
  onResponse(id: NodeId, lung: LungName, response: SyncReply<VerifiedRecord> | null): void {
    const { authority } = this.#modules;
    const fetch = this.#fetches.get(id);
    if (fetch?.state !== 'running') return;

    fetch.state = 'failed';
    if (response?.type !== 'missing') return;
    if (this.mergeCertificates(id, lung, recordsOf(response)) > 0) return;

    const { after } = response;
    if (after?.author !== authority) {
      fetch.state = 'complete';
      this.#completed.set(id, fetch);
      this.#fetchedDots.set(id, this.#selectAuthorityDots(response.vector));
    } else if (after.sequence > fetch.after.sequence) {
      fetch.state = 'running';
      fetch.after = after;
      this.#requestPage(id, fetch);
    }
  }

  /** Notes the request of a peer that has sent no heartbeat. */
  onRequest(id: NodeId, request: SyncRequest): void {
    const caller = this.#callers.get(id) ?? { firstRequestAt: this.#modules.step.now, dots: null };
    if (request.type === 'delta') caller.dots = this.#selectAuthorityDots(request.vector);
    this.#callers.set(id, caller);
  }

  /** Checks whether a peer without heartbeats has supplied its certificates. Nothing shows that the peer is intact. */
  checkCaller(id: NodeId, root: Digest): void {
    if (this.#completed.has(id)) return;
    if (root === this.#modules.replica.root() || this.#hasPushedAll(id))
      this.#completed.set(id, { isIntact: false });
  }

  /** Merges the authority's records among those that a peer has sent, and returns how many of them were refused. */
  mergeCertificates(id: NodeId, lung: LungName, records: readonly VerifiedRecord[]): number {
    const { self, authority, getCertificateKey, replica, merge } = this.#modules;
    const certificates = records.filter(({ dot }) => dot.author === authority);

    const ownKey = getCertificateKey(self);
    const admission = certificates.findLast(({ key, dot }) => key === ownKey && !replica.vector.has(dot));
    const refused = merge(certificates, id, lung);
    if (admission !== undefined && replica.record(admission.id, 'stub') !== null) {
      this.#admission = { id: admission.id, sender: id };
      // The peer's list has changed since the last fetch.
      this.#completed.delete(id);
      if (this.#fetches.get(id)?.state === 'complete') this.#fetches.delete(id);
    }
    return refused;
  }

  /** Whether this node has learnt of its admission from this peer, and not from another peer or from the operator. */
  isFirstSender(id: NodeId, admission: SignedRecord): boolean {
    return this.#admission?.id === admission.id && this.#admission.sender === id;
  }

  forget(id: NodeId): void {
    this.#fetches.delete(id);
    this.#callers.delete(id);
    this.#fetchedDots.delete(id);
  }

  #hasPushedAll(id: NodeId): boolean {
    const { step, replica } = this.#modules;
    const caller = this.#callers.get(id);
    if (caller === undefined || caller.dots === null) return false;

    let lacking = caller.dots.without(replica.vector);
    if (step.now - caller.firstRequestAt >= PUSH_WAIT_MS)
      for (const dots of this.#fetchedDots.values()) lacking = lacking.without(dots);
    return lacking.size === 0;
  }

  #selectAuthorityDots(vector: VersionVector): VersionVector {
    return vector.ofAuthors((author) => author === this.#modules.authority);
  }

  #isDue(last: Fetch, { root, beaconAt, isIntact }: PeerCondition): boolean {
    const elapsedMs = this.#modules.step.now - last.startedAt;
    if (last.state === 'running') return elapsedMs >= FETCH_TIMEOUT_MS;

    // A peer that refuses this node sends no more heartbeats, and is then left alone.
    if (beaconAt === last.beaconAt) return false;

    const isUpToDate = last.state === 'complete' && last.root === root && last.isIntact === isIntact;
    return !isUpToDate && elapsedMs >= FETCH_INTERVAL_MS;
  }

  #requestPage(id: NodeId, fetch: Fetch): void {
    const { replica, exchanges, lungFor } = this.#modules;
    const lung = lungFor(id);
    if (lung === null) {
      fetch.state = 'failed';
      return;
    }

    const known = this.#selectAuthorityDots(replica.vector);
    const vector = known.size <= RANGES_MAX ? known : new VersionVector();
    const bytesMax = Math.min(PAGE_BYTES_MAX, exchanges.limitsFor(id, lung).pull);
    const request = { root: replica.root(), vector, after: fetch.after, bytesMax, records: [] };
    exchanges.ask(id, lung, { type: 'delta', ...request }, { kind: 'certificates' });
  }
}
