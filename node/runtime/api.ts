/**
 * Implements `LatticeApi`, the interface through which the HTTP routes read and change the node's state. Reads come
 * from the protocol core, which holds the state in memory. Writes go through the driver (driver.ts), which also makes
 * them durable.
 *
 * A read takes its result from memory at once, but returns only when that result is on disk. A client therefore never
 * sees data that a crash could undo. In some states, the node serves less:
 *
 * - While the store refuses writes, reads return the data that is on disk.
 * - A node is "healing" while its store lacks records that it has lost. It then serves neither reads nor writes.
 * - A node is "catching up" from its start until it has fetched the records of the other cluster members. It then
 *   serves no request whose result depends on having all records.
 * - A node is "recovering" from a loss of records until it counts for quorums again. It then refuses conditional writes
 *   and writes that need a quorum.
 */
import { NodeCatchingUpError, NodeHealingError, NodeStoppingError } from '../errors.ts';
import type { ChangeLog } from './change-log.ts';
import { writeBackup } from './backup.ts';
import type { DiskReserve } from './disk-reserve.ts';
import type { Driver } from './driver.ts';
import { assertWhole } from './entry.ts';
import type { Leaving } from './leaving.ts';
import { Listing } from './listing.ts';
import { Reads } from './reads.ts';
import { Watcher } from './watcher.ts';
import type {
  Clock,
  Condition,
  Identity,
  KeyPage,
  LatticeApi,
  LinkStatus,
  Listed,
  Need,
  NodeStatus,
  PeerStatus,
  ReadEntry,
  Span,
  StateSummary,
  WriteAnswer,
} from '../ports.ts';
import type { Held } from '../protocol/backup/format.ts';
import type { AckDemand, Precondition, WriteEntry } from '../protocol/inputs-effects.ts';
import { readCertificate, type MemberVerdict } from '../protocol/members/certificate.ts';
import type { DatedEvent } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { LinkHealth } from '../protocol/contact/detector.ts';
import type { PeerReport, ReadView } from '../protocol/read-view.ts';
import { needsQuorumMember } from '../protocol/sync/recovery.ts';
import { polledVector } from '../protocol/sync/gossip-progress.ts';
import type { CommitLog } from '../protocol/state/log/commit-log.ts';
import { isWhole } from '../protocol/state/memory/bodies.ts';
import { proofDocument, signRoot, type ProofDocument } from '../protocol/state/proof/proof-document.ts';

/** Facts about the node that come from outside the runtime, such as from its settings and its transports. */
interface NodeEnvironment {
  readonly name: string;
  /** The number of the node's state directory on a shared volume, or null if the node has its own directory. */
  readonly slot: number | null;
  readonly p2p: () => NodeStatus['p2p'];
  readonly httpUrls: () => readonly string[];
  readonly urlOf: (peer: NodeId) => string | null;
  /** Lists the problems that the node has now. */
  readonly conditions: () => readonly Condition[];
  /** Subscribes to the node's events, and returns the function that unsubscribes. */
  readonly subscribe: (listener: (event: DatedEvent) => void) => () => void;
  /** Returns whether a known address or a DNS name may lead to another node. */
  readonly expectsOthers: () => boolean;
  /** The id of the operator, who signs the certificates that admit members. Null if the cluster has no operator. */
  readonly operator: NodeId | null;
  /** Returns the reason why writes would be lost although the store accepts them, or null if there is none. */
  readonly storeFailure: () => Error | null;
}

/** The parts of the node that the API reads and writes. */
export interface ApiModules {
  readonly driver: Driver;
  readonly core: ReadView;
  readonly identity: Identity;
  readonly surroundings: NodeEnvironment;
  readonly reserve: DiskReserve;
  readonly leaving: Leaving;
  readonly changes: ChangeLog;
  readonly storage: { commitLog(): CommitLog | null };
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
}

/**
 * The longest time that a request waits for the node to catch up. It is long enough for a restarted node to find out
 * that it is alone, and shorter than the 2 s that clients wait.
 */
const MAX_CATCH_UP_WAIT_MS = 1_700;
const CATCH_UP_POLL_INTERVAL_MS = 50;

const HEALING_MESSAGE =
  'This node’s store lost records, and the node is waiting to fetch them from a member that knew it before ' +
  'the loss (see `aethel doctor`)';

/** The `LatticeApi` of a running node. The public methods are documented on that interface, in ports.ts. */
export class Api implements LatticeApi {
  readonly #dependencies: ApiModules;
  readonly #rangeReader: Listing;
  readonly #keyReader: Reads;

  constructor(dependencies: ApiModules) {
    this.#dependencies = dependencies;
    this.#rangeReader = new Listing(dependencies);
    this.#keyReader = new Reads(dependencies);
  }

  write(
    entries: readonly WriteEntry[],
    precondition: Precondition | null,
    acks: AckDemand | null,
    deadlineMs?: number,
  ): Promise<WriteAnswer> {
    const { core, driver, reserve } = this.#dependencies;
    const refusal = this.#findWriteRefusal(entries);
    if (refusal !== null) return Promise.reject(refusal);

    // Besides a number of acknowledgements, a client can demand "majority" or "all".
    const dependsOnMemberCount = typeof acks?.need === 'string';
    if (dependsOnMemberCount && this.#isWaitingToJoin()) {
      // The size of the cluster is unknown, but the write needs at least one member besides this node.
      return Promise.resolve({
        ok: false,
        reason: 'members',
        reachable: 1,
        need: 2,
        root: driver.durableState.root,
      });
    }

    // A node that lacks records could misjudge a precondition, the number of members, or the 404 of a delete.
    const dependsOnRecords = (): boolean =>
      precondition !== null || dependsOnMemberCount || this.#hasDeleteOfAbsentKey(entries);
    const requirement = precondition === null ? 'absence' : 'all';
    if (!this.#isCaughtUp(requirement) && dependsOnRecords()) {
      return this.caughtUp(requirement).then(() => this.write(entries, precondition, acks, deadlineMs));
    }

    const submitWrite = (): Promise<WriteAnswer> =>
      reserve.guard(entries, () => driver.write(entries, precondition, acks, deadlineMs));
    const mustWaitForRecovery = !core.countsForQuorum && needsQuorumMember({ precondition, acks });
    if (!mustWaitForRecovery) return submitWrite();

    // A recovery usually ends just after the catch-up. If it takes longer, the core refuses the write.
    return this.#waitBrieflyUntil(() => core.countsForQuorum).then(submitWrite);
  }

  async caughtUp(requirement: Need): Promise<void> {
    this.#assertNotHealing();
    if (this.#isCaughtUp(requirement)) return;

    const hasCaughtUp = await this.#waitBrieflyUntil(() => this.#isCaughtUp(requirement));
    if (!hasCaughtUp) throw new NodeCatchingUpError();
  }

  /** Polls the condition for up to `MAX_CATCH_UP_WAIT_MS`, and resolves with whether it has become true. */
  async #waitBrieflyUntil(isSatisfied: () => boolean): Promise<boolean> {
    const { clock } = this.#dependencies;
    const deadlineMs = clock.monotonicMs() + MAX_CATCH_UP_WAIT_MS;
    while (!isSatisfied()) {
      if (clock.monotonicMs() >= deadlineMs) return false;
      await new Promise<void>((resolve) => clock.after(CATCH_UP_POLL_INTERVAL_MS, resolve));
    }
    return true;
  }

  #assertNotHealing(): void {
    if (this.#dependencies.core.isHealing) throw new NodeHealingError(HEALING_MESSAGE);
  }

  /** Returns the error with which the write must be rejected, or null if the write may proceed. */
  #findWriteRefusal(entries: readonly WriteEntry[]): Error | null {
    const { surroundings, leaving } = this.#dependencies;
    const storeError = this.#findDamageError(entries) ?? surroundings.storeFailure();
    if (storeError !== null) return storeError;

    return leaving.isUnderWay ? new NodeStoppingError({ mayBeWritten: false }) : null;
  }

  /**
   * Returns an error if damage to the store rules out the write. LMDB, the store's database, cannot remove a value that
   * lies behind a damaged page. The flush that replaces such a value would fail, and so would all later flushes.
   */
  #findDamageError(entries: readonly WriteEntry[]): NodeHealingError | null {
    const { isHealing, damagedValues, state } = this.#dependencies.core;
    if (isHealing) return new NodeHealingError(HEALING_MESSAGE);
    if (damagedValues.unreachable === 0) return null;

    const areOldValuesIntact = entries.every(({ key }) => state.live(key).every(isWhole));
    if (areOldValuesIntact) return null;
    return new NodeHealingError(
      'The key’s current value is damaged in this node’s store, so this node cannot replace it (see `aethel ' +
        'doctor`)',
    );
  }

  #hasDeleteOfAbsentKey(entries: readonly WriteEntry[]): boolean {
    const { core } = this.#dependencies;
    return entries.some(({ key, value }) => value === null && !core.state.hasValue(key));
  }

  /**
   * Returns whether the node has caught up far enough to claim that a key is absent (`absence`), or that it has all
   * records (`all`). A node that reaches no other member may claim the first, as it would during any partition.
   */
  #isCaughtUp(requirement: Need): boolean {
    const { initialSync } = this.#dependencies.core;
    return initialSync === 'done' || (initialSync === 'alone' && requirement === 'absence');
  }

  /**
   * Returns whether the node has addresses of other nodes, but has never met another member. Such a node would count
   * itself as the whole cluster.
   */
  #isWaitingToJoin(): boolean {
    const { core, identity, surroundings } = this.#dependencies;

    // The version vector names the author of every record that the node has seen. Members admit each other with
    // records, so the vector also names members that have left.
    const { vector } = core.state;
    const isSelfAnAuthor = vector.rangesOf(identity.id) > 0;
    const otherAuthorCount = isSelfAnAuthor ? vector.authorCount - 1 : vector.authorCount;

    // The operator is an author too, and this node's own admission reveals nothing about the other members. Other
    // authors therefore count only if the node also has the member list.
    const hasMetMembers = otherAuthorCount > 0 && core.hasMemberList;
    if (hasMetMembers || core.members().counted > 1) return false;

    return surroundings.expectsOthers();
  }

  read(
    key: string,
    options?: { readonly isForProof: boolean },
  ): ReadEntry | null | Promise<ReadEntry | null> {
    this.#assertNotHealing();

    const canReadNow = this.#isCaughtUp('absence') || this.#dependencies.core.state.hasValue(key);
    if (!canReadNow) return this.caughtUp('absence').then(() => this.read(key, options));
    return this.#keyReader.read(key, options?.isForProof);
  }

  spansOf(writes: Parameters<LatticeApi['spansOf']>[0]): readonly Span[] {
    const { state } = this.#dependencies.core;
    // A dot is a record's author and sequence number. A write without a dot stands for its key's current records.
    const listCurrentDots = (key: string) => state.live(key).map((record) => record.dot);
    const dots = writes.flatMap((write) => write.dot ?? listCurrentDots(write.key));

    // Dots share a span if they belong to the same run, that is, to consecutive sequence numbers of one author.
    const spansByRun = new Map<string, Span>();
    for (const dot of dots) {
      const { author, sequence } = dot;
      const runStart = state.vector.startOfRange(dot);
      const runKey = author + runStart;

      const span = spansByRun.get(runKey);
      const from = Math.min(span?.from ?? sequence, sequence);
      const to = Math.max(span?.to ?? sequence, sequence);
      spansByRun.set(runKey, { author, run: runStart, from, to });
    }
    return [...spansByRun.values()];
  }

  hasSpan({ author, from, to }: Span): boolean {
    const { core, driver, identity } = this.#dependencies;
    // While the store refuses writes, reads return the data on disk, which may lack the records of other authors.
    if (driver.failure !== null && author !== identity.id) return false;
    return core.hasWrites(author, from, to);
  }

  isCutOff(): boolean {
    const { core, surroundings } = this.#dependencies;
    const reachesNobody = core.mode().mode === 'NONE';
    if (!reachesNobody) return false;

    return core.members().counted > 1 || surroundings.expectsOthers();
  }

  async proof(key: string): Promise<ProofDocument> {
    const { driver, core, identity } = this.#dependencies;
    this.#assertNotHealing();
    core.state.live(key).forEach(assertWhole);

    const signedRoot = signRoot(core.state.root(), driver.now().wallMs, identity);
    const document = proofDocument(core.state, key, signedRoot);

    const isDurable = await driver.flushed();
    if (!isDurable && driver.failure !== null) throw driver.failure;
    return document;
  }

  commitLog(): CommitLog | null {
    return this.#dependencies.storage.commitLog();
  }

  async state(includesVector = false): Promise<StateSummary> {
    const { core, driver } = this.#dependencies;
    const { state } = core;
    const vector = includesVector ? polledVector(state.vector) : null;
    const summary = { root: state.root(), size: state.size(), log: state.log.end, vector };

    const isDurable = await driver.flushed();
    return isDurable ? summary : { ...driver.durableState, log: null };
  }

  async entries(
    range: Listed,
    limit: number,
    bytesMax: number,
    isLenient = false,
  ): ReturnType<LatticeApi['entries']> {
    this.#assertNotHealing();
    return this.#rangeReader.entries(range, { limit, bytesMax, isLenient });
  }

  async keys(range: Listed, limit: number): Promise<KeyPage> {
    this.#assertNotHealing();
    return this.#rangeReader.keys(range, limit);
  }

  watch(prefix: string, cursor: string | null, wake: () => void, isLenient = false): Watcher {
    const { driver, changes } = this.#dependencies;
    this.#assertNotHealing();

    // A watcher sees only durable changes, so records whose flush was deferred are flushed now.
    driver.hurry();
    return new Watcher({ changes, listing: this.#rangeReader, isLenient }, prefix, cursor, wake);
  }

  status(): NodeStatus {
    const { core, identity, surroundings, driver } = this.#dependencies;
    const modeReport = core.mode();
    const nowMs = driver.now().monotonicMs;
    return {
      name: surroundings.name,
      slot: surroundings.slot,
      peerId: identity.id,
      zone: core.zoneOf(identity.id),
      p2p: surroundings.p2p(),
      httpUrls: surroundings.httpUrls(),
      mode: modeReport.mode,
      forcedMode: modeReport.forced,
      modeSince: modeReport.since,
      lastSwitch: modeReport.lastSwitch,
      root: core.state.root(),
      size: core.state.size(),
      siblings: core.state.siblingCount(),
      tombstones: core.state.tombstoneCount,
      usage: core.usage(),
      peers: core.peers().map((peer) => this.#toPeerStatus(peer, nowMs)),
      members: { ...core.members(), counting: core.counting() },
      localHealth: core.healthAt(nowMs),
      conditions: this.conditions(),
    };
  }

  #toPeerStatus(peer: PeerReport, nowMs: number): PeerStatus {
    const { core, surroundings } = this.#dependencies;
    return {
      peerId: peer.id,
      zone: core.zoneOf(peer.id),
      url: surroundings.urlOf(peer.id),
      p2p: toLinkStatus(peer.p2p, nowMs),
      http: toLinkStatus(peer.http, nowMs),
      root: peer.root,
      stableSerial: peer.stableSerial,
    };
  }

  force(mode: 'P2P' | 'HTTP' | null): void {
    this.#dependencies.driver.dispatch({ type: 'force', mode });
  }

  async certify(certificates: readonly Uint8Array[]): ReturnType<LatticeApi['certify']> {
    const { driver, core, surroundings } = this.#dependencies;
    const { operator } = surroundings;
    if (operator === null)
      return {
        ok: false,
        reason:
          'This node has no AETHEL_OPERATOR_KEY, so it cannot verify membership changes that an operator has ' +
          'signed. Run the command without --operator, or set AETHEL_OPERATOR_KEY on all nodes.',
      };

    const records = certificates
      .map((bytes) => readCertificate(bytes, operator))
      .filter((record) => record !== null);
    if (records.length < certificates.length) {
      return {
        ok: false,
        reason:
          'A membership certificate in the request was not signed by the key in this node’s AETHEL_OPERATOR_KEY. ' +
          'Check that --operator names the directory with that key.',
      };
    }

    driver.dispatch({ type: 'certified', records });
    const isDurable = await driver.flushed();
    if (!isDurable && driver.failure !== null) throw driver.failure;

    const areAllAccepted = records.every(({ id }) => core.state.record(id) !== null);
    if (areAllAccepted) return { ok: true };
    return {
      ok: false,
      reason:
        'A membership change was not applied, because the operator has already signed a decision with a later ' +
        'timestamp, or the signing machine’s clock is wrong. Check that clock, and run the command again.',
    };
  }

  async judge(decision: MemberVerdict): ReturnType<LatticeApi['judge']> {
    const { driver, identity, surroundings } = this.#dependencies;
    this.#assertNotHealing();
    if (surroundings.operator !== null) {
      return {
        ok: false,
        reason:
          'This node has AETHEL_OPERATOR_KEY set, so membership changes must be signed with that key. Run the ' +
          'command with --operator DIR, where DIR contains the operator’s key.',
      };
    }
    if (decision.about.includes(identity.id)) {
      return {
        ok: false,
        reason:
          'The list of members includes the node that received the request. Remove that id from the list. To take ' +
          'this node out of the cluster, run `aethel member leave`.',
      };
    }

    const outcome = await driver.judge(decision);
    return outcome.ok
      ? { ok: true }
      : {
          ok: false,
          reason:
            'The membership change was not saved, because this node cannot write at the moment. See the node’s ' +
            '/ready for the reason, and then retry.',
        };
  }

  async leave(): Promise<string | null> {
    if (this.#dependencies.core.isHealing)
      return (
        'Its store has lost records, so it cannot hand over its data. Run `aethel doctor`, and retry when the ' +
        'node has recovered.'
      );
    return this.#dependencies.leaving.leave();
  }

  backup(resumePoint: Held): AsyncGenerator<Uint8Array, void, undefined> {
    const { driver, core, identity, clock } = this.#dependencies;
    this.#assertNotHealing();
    return writeBackup({ driver, state: core.state, identity, clock }, resumePoint);
  }

  conditions(): readonly Condition[] {
    return this.#dependencies.surroundings.conditions();
  }

  subscribe(listener: (event: DatedEvent) => void): () => void {
    return this.#dependencies.surroundings.subscribe(listener);
  }

  sign(bytes: Uint8Array): Uint8Array {
    return this.#dependencies.identity.sign(bytes);
  }

  async awaitChange(root: string, waitMs: number, signal: AbortSignal): Promise<void> {
    const { driver, core } = this.#dependencies;
    if (core.state.root() !== root) return;

    await new Promise<void>((resolve) => {
      const stopWaiting = (): void => {
        unsubscribe();
        clearTimeout(timer);
        signal.removeEventListener('abort', stopWaiting);
        resolve();
      };

      const unsubscribe = driver.onChange(() => {
        if (core.state.root() !== root) stopWaiting();
      });
      const timer = setTimeout(stopWaiting, waitMs);
      signal.addEventListener('abort', stopWaiting, { once: true });
      if (signal.aborted) stopWaiting();
    });
  }
}

function toLinkStatus({ state, heardAt, rttMs }: LinkHealth, nowMs: number): LinkStatus {
  const timeSinceLastSeenMs = heardAt === null ? null : Math.max(0, Math.round(nowMs - heardAt));
  return { state, lastHeardMs: timeSinceLastSeenMs, rttMs };
}
