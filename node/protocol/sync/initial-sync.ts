/**
 * Decides when a node has caught up after its start. Until then it cannot say that a key is absent, or that its state
 * is complete. Once a member was heard, the decision is final: nobody can take a serving node out of service.
 *
 * Usually the node fetches all records of one member that has caught up itself. When a whole cluster starts, there is
 * no such member. Then the node needs the records of all that it hears, and waits a while for the others.
 *
 * A node whose store lost records is healing. It can catch up only with a member that knew it before the loss, because
 * any other one may never have had those records (ADR 19).
 */
import type { Beacon, Loss } from '../inputs-effects.ts';
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { isReserved } from '../state/reserved.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import { FetchProgress } from './fetch-progress.ts';
import type { PeerSyncState } from './peer-state.ts';

/** `alone`: the node was a member before, and hears nobody. It has not caught up, but nothing better is coming. */
export type InitialSyncState = 'running' | 'alone' | 'done';

export interface InitialSyncModules {
  readonly step: Step;
  readonly self: NodeId;
  /** the operator's certificates for this node */
  readonly admissions: () => readonly SignedRecord[];
  readonly replica: Replica;
  readonly members: { readonly counting: number; readonly size: number; counts(id: NodeId): boolean };
  readonly refusals: { readonly lacksSpace: boolean };
  readonly recovery: { readonly hasMemberList: boolean; readonly countsForQuorum: boolean };
  readonly isHeard: (id: NodeId) => boolean;
  readonly peers: () => Iterable<PeerSyncState>;
}

/** How long no missing record must have arrived, in ms, if no member has caught up. All are guesses. */
const QUIET_MS = {
  /** everybody is heard, but one of them may be fetching records from a node that we do not know */
  complete: 1_000,
  /** some are silent, and this node has been a member before */
  returning: 1_500,
  /** some are silent and may have all the data; or a member's state stays different, for example for lack of room */
  doubtful: 10_000,
} as const;

/** Members that have just met differ by a few certificates and writes. More records are a past that we lack. */
const LEAD_RECORDS_MAX = 64;

/** What a member said, and how far we are with its records. */
interface Source {
  readonly hasCaughtUp: boolean;
  readonly progress: FetchProgress;
  isFetched: boolean;
  /** it has been healing ever since we first heard it, so we have never seen what it lost */
  isLostToUs: boolean;
  /** it knows of a node that it does not hear */
  isWaiting: boolean;
}

/** Tracks whether this node has caught up since its start. */
export class InitialSync {
  readonly #modules: InitialSyncModules;
  readonly #sources = new Map<NodeId, Source>();
  #state: InitialSyncState = 'running';
  #start = { at: 0, wallMs: 0, isReturning: false, isNew: false };
  #loss: Loss | null = null;
  /** when a record from before the start last arrived, and when nobody was last heard; ms, monotonic */
  #fetchedAt = -Infinity;
  #aloneAt = 0;
  #isWaiting = true;
  #hasHeard = false;
  /** The damaged store has own records that no member had before the loss. A member that has them proves nothing. */
  #hasUnsharedRecords = false;

  constructor(modules: InitialSyncModules) {
    this.#modules = modules;
  }

  get state(): InitialSyncState {
    return this.#state;
  }

  get isHealing(): boolean {
    return this.#loss !== null;
  }

  /** What the members are told. A node that is recovering, or is full and has refused records, vouches for no state. */
  get told(): Pick<Beacon, 'isHealing' | 'isCatchingUp' | 'isWaiting'> {
    const { isHealing } = this;
    if (this.#state !== 'done') return { isHealing, isCatchingUp: true, isWaiting: this.#isWaiting };
    const { refusals, recovery } = this.#modules;
    return { isHealing, isCatchingUp: refusals.lacksSpace || !recovery.countsForQuorum, isWaiting: false };
  }

  start(loss: Loss | null, isJoining = false): void {
    const { self, step, members, replica } = this.#modules;
    // A node that was still joining may have met no member yet. Then only signed records can show who knew the node.
    const hasMetNobody = isJoining && loss?.members?.length === 0;
    this.#loss = hasMetNobody ? { ...loss, members: null } : loss;
    this.#hasUnsharedRecords = hasMetNobody && replica.vector.last(self) > 0;
    this.#start = {
      at: step.now,
      wallMs: step.wallMs,
      isReturning: members.size > 0,
      isNew: isJoining || replica.size() === 0,
    };
    this.update();
  }

  onBeacon(
    id: NodeId,
    { records, isCatchingUp = false, isHealing = false, isWaiting = false }: Beacon,
  ): void {
    const { step, replica } = this.#modules;
    // A node without addresses took itself for a new cluster, but replaces a lost member of an old one.
    if (!this.#hasHeard && records > replica.recordCount() + LEAD_RECORDS_MAX) {
      this.#state = 'running';
      this.#aloneAt = step.now;
    }
    this.#hasHeard = true;
    if (this.#state === 'done') return;
    const hasCaughtUp = !isCatchingUp && !isHealing;
    const source = this.#sources.get(id);
    const isLostToUs = isHealing && source?.isLostToUs !== false;
    if (source?.hasCaughtUp === hasCaughtUp) Object.assign(source, { isWaiting, isLostToUs });
    else
      this.#sources.set(id, {
        hasCaughtUp,
        isWaiting,
        isLostToUs,
        progress: new FetchProgress(replica, records),
        isFetched: false,
      });
    this.update();
  }

  /** @param fresh records of others that have just been merged */
  learn(fresh: readonly SignedRecord[]): void {
    if (this.#state === 'done') return;
    if (fresh.some(({ key, stamp }) => stamp.wallMs < this.#start.wallMs && !isReserved(key)))
      this.#fetchedAt = this.#modules.step.now;
  }

  update(): void {
    if (this.#state === 'done') return;
    const { step, isHeard, members } = this.#modules;
    const heard = this.#getUsablePeers();
    for (const id of this.#sources.keys()) if (!isHeard(id) && !members.counts(id)) this.#sources.delete(id);
    this.#isWaiting = heard.length < Math.max(step.seeds, members.counting);
    const recoveredFrom = this.#loss && this.#recoveredFrom(this.#loss, heard);
    if (this.#loss !== null) this.#state = recoveredFrom === null ? 'running' : 'done';
    else if (heard.length === 0) this.#state = this.#withoutMembers();
    else this.#state = this.#hasCaughtUp(heard) ? 'done' : 'running';
    if (this.#state !== 'done') return;
    this.#loss = null;
    this.#sources.clear();
    step.emit({ type: 'caught_up', recoveredFrom });
  }

  /** A node without the member list fetches no records, so it cannot catch up with the peers that it hears. */
  #getUsablePeers(): readonly PeerSyncState[] {
    const { peers, isHeard, recovery, replica } = this.#modules;
    const heard = [...peers()].filter(({ id }) => isHeard(id));
    if (recovery.hasMemberList) return heard;

    // The nodes of a new cluster have nothing to fetch, and need not wait for the operator's first list.
    const isNewCluster = replica.recordCount() === 0 && heard.every(({ root }) => root === replica.root());
    return isNewCluster && recovery.countsForQuorum ? heard : [];
  }

  /** A member that knew this node before the loss, and whose records we have fetched. */
  #recoveredFrom(loss: Loss, heard: readonly PeerSyncState[]): NodeId | null {
    for (const peer of heard) {
      const { id } = peer;
      const source = this.#sources.get(id);
      if (source?.hasCaughtUp !== true) continue;
      const fetched = source.progress.findFetchedVector(peer);
      if (fetched && (loss.members?.includes(id) ?? this.#showsOurPast(fetched, loss))) return id;
    }
    return null;
  }

  /**
   * Whether a member's state has signed records about this node from before the loss. A healing node signs nothing, so
   * any record of its own will do. Under an operator it may never have signed one, but it was admitted.
   */
  #showsOurPast(fetched: VersionVector, { atMs }: Loss): boolean {
    const { self, admissions, replica } = this.#modules;
    const sharesOwnRecords = replica.vector.last(self) > 0 && fetched.last(self) > 0;
    if (sharesOwnRecords && !this.#hasUnsharedRecords) return true;
    return admissions().some(({ dot, stamp }) => stamp.wallMs < atMs && fetched.has(dot));
  }

  #withoutMembers(): InitialSyncState {
    const { step, members } = this.#modules;
    const { at, isReturning } = this.#start;
    this.#aloneAt = step.now;
    if (members.counting === 0 && step.seeds === 0) return 'done';
    if (!isReturning || step.now - Math.max(at, this.#fetchedAt) < QUIET_MS.returning) return 'running';
    // All others have left, or an operator has had them forgotten.
    return members.counting === 0 ? 'done' : 'alone';
  }

  #hasCaughtUp(heard: readonly PeerSyncState[]): boolean {
    const { step } = this.#modules;
    const fetched = heard.filter((peer) => this.#isFetched(peer));
    if (fetched.some(({ id }) => this.#sources.get(id)?.hasCaughtUp)) return true;
    // New nodes beside a damaged one are no new cluster.
    if (this.#start.isNew && heard.some(({ id }) => this.#sources.get(id)?.isLostToUs)) return false;
    const hasAll = fetched.length === heard.length;
    if (!this.#start.isReturning && this.#missesSource()) return false;
    if (hasAll && !this.#isWaiting && !heard.some(({ id }) => this.#sources.get(id)?.isWaiting))
      return step.now - this.#fetchedAt >= QUIET_MS.complete;
    // Nothing arrives, but only because the sessions fail or are slow.
    if (fetched.length === 0 && heard.every(({ isUnfinished }) => isUnfinished)) return false;
    const quietMs = hasAll && this.#start.isReturning ? QUIET_MS.returning : QUIET_MS.doubtful;
    return step.now - Math.max(this.#fetchedAt, this.#aloneAt) >= step.scaledMs(quietMs);
  }

  /** Whether we have, or once had, all that this member had at some moment since our start. */
  #isFetched(peer: PeerSyncState): boolean {
    const source = this.#sources.get(peer.id);
    if (source === undefined) return peer.root === this.#modules.replica.root();
    source.isFetched ||= source.progress.findFetchedVector(peer) !== null;
    return source.isFetched;
  }

  /** Whether a member with more records has fallen silent before we had them. */
  #missesSource(): boolean {
    const { replica, isHeard } = this.#modules;
    return [...this.#sources].some(
      ([id, { isFetched, progress }]) =>
        !isFetched && progress.records > replica.recordCount() && !isHeard(id),
    );
  }
}
