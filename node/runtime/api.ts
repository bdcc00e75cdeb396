/**
 * Answers the HTTP API from the driver and the core. A read is taken at once but returned only when what it shows is
 * durable, so that no reader sees what a crash could undo. While the store refuses writes, reads show what the disk
 * has. A healing node answers neither reads nor writes. A node that is catching up answers nothing that depends on
 * having all records. A recovering node refuses conditional writes and writes that need a quorum.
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

/** What the runtime does not know itself; read for each status. */
interface Surroundings {
  readonly name: string;
  readonly slot: number | null;
  readonly p2p: () => NodeStatus['p2p'];
  readonly httpUrls: () => readonly string[];
  readonly urlOf: (peer: NodeId) => string | null;
  readonly conditions: () => readonly Condition[];
  readonly subscribe: (listener: (event: DatedEvent) => void) => () => void;
  /** whether an address or a DNS name may lead to another node */
  readonly expectsOthers: () => boolean;
  /** signs certificates of members; null: nobody does */
  readonly operator: NodeId | null;
  /** why writes would be lost even though the store accepts them; null: no such failure */
  readonly storeFailure: () => Error | null;
}

/** The parts of the node that the API reads and writes. */
export interface ApiModules {
  readonly driver: Driver;
  readonly core: ReadView;
  readonly identity: Identity;
  readonly surroundings: Surroundings;
  readonly reserve: DiskReserve;
  readonly leaving: Leaving;
  readonly changes: ChangeLog;
  readonly storage: { commitLog(): CommitLog | null };
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
}

/** A request waits this long for a catch-up: until a restarted node knows that it is alone, but below clients' 2 s. */
const CATCH_UP_WAIT = { limitMs: 1_700, everyMs: 50 };

const HEALING = 'the store lost records; waiting for a member that knew this node (see `aethel doctor`)';

/** The `LatticeApi` of a running node. That interface documents each call. */
export class Api implements LatticeApi {
  readonly #modules: ApiModules;
  readonly #listing: Listing;
  readonly #reads: Reads;

  constructor(modules: ApiModules) {
    this.#modules = modules;
    this.#listing = new Listing(modules);
    this.#reads = new Reads(modules);
  }

  write(
    entries: readonly WriteEntry[],
    precondition: Precondition | null,
    acks: AckDemand | null,
    deadlineMs?: number,
  ): Promise<WriteAnswer> {
    const { core, driver, surroundings, leaving, reserve } = this.#modules;
    const refusal =
      this.#damageUnder(entries) ??
      surroundings.storeFailure() ??
      (leaving.isUnderWay ? new NodeStoppingError({ mayBeWritten: false }) : null);
    if (refusal !== null) return Promise.reject(refusal);
    if (typeof acks?.need === 'string' && this.#hasYetToJoin())
      return Promise.resolve({
        ok: false,
        reason: 'members',
        reachable: 1,
        need: 2,
        root: driver.durableState.root,
      });
    const need = precondition === null ? 'absence' : 'all';
    // "All members" and a delete's 404 depend on records too.
    const isPlain = (): boolean =>
      precondition === null &&
      typeof acks?.need !== 'string' &&
      entries.every(({ key, value }) => value !== null || core.state.hasValue(key));
    if (!this.#knows(need) && !isPlain())
      return this.caughtUp(need).then(() => this.write(entries, precondition, acks, deadlineMs));
    const write = (): Promise<WriteAnswer> =>
      reserve.guard(entries, () => driver.write(entries, precondition, acks, deadlineMs));
    if (core.countsForQuorum || !needsQuorumMember({ precondition, acks })) return write();
    // A recovery usually ends just after the catch-up. If it takes longer, the core refuses the write.
    return this.#waitBriefly(() => core.countsForQuorum).then(write);
  }

  async caughtUp(need: Need): Promise<void> {
    this.#assertSound();
    if (this.#knows(need)) return;
    if (!(await this.#waitBriefly(() => this.#knows(need)))) throw new NodeCatchingUpError();
  }

  /** Resolves with whether the condition has become true within the time that a request may wait. */
  async #waitBriefly(isTrue: () => boolean): Promise<boolean> {
    const { clock } = this.#modules;
    const deadline = clock.monotonicMs() + CATCH_UP_WAIT.limitMs;
    while (!isTrue()) {
      if (clock.monotonicMs() >= deadline) return false;
      await new Promise<void>((resolve) => clock.after(CATCH_UP_WAIT.everyMs, resolve));
    }
    return true;
  }

  #assertSound(): void {
    if (this.#modules.core.isHealing) throw new NodeHealingError(HEALING);
  }

  /** LMDB cannot remove a value behind a damaged page. That flush would fail, and all later ones with it. */
  #damageUnder(entries: readonly WriteEntry[]): NodeHealingError | null {
    const { isHealing, damagedValues, state } = this.#modules.core;
    if (isHealing) return new NodeHealingError(HEALING);
    if (damagedValues.unreachable === 0 || entries.every(({ key }) => state.live(key).every(isWhole)))
      return null;
    return new NodeHealingError(
      'the old value is damaged in the store, and cannot be replaced (see `aethel doctor`)',
    );
  }

  #knows(need: Need): boolean {
    const { initialSync } = this.#modules.core;
    return initialSync === 'done' || (initialSync === 'alone' && need === 'absence');
  }

  /** The node has addresses of others, but has never met one. It would take itself for the whole cluster. */
  #hasYetToJoin(): boolean {
    const { core, identity, surroundings } = this.#modules;
    const { vector } = core.state;
    // Members admit each other with records, so the vector also remembers those that have left.
    const knowsOtherAuthors = vector.authorCount > Number(vector.rangesOf(identity.id) > 0);
    // The operator is an author too, but this node's own admission says nothing about the other members.
    if ((knowsOtherAuthors && core.hasMemberList) || core.members().counted > 1) return false;
    return surroundings.expectsOthers();
  }

  read(
    key: string,
    options?: { readonly isForProof: boolean },
  ): ReadEntry | null | Promise<ReadEntry | null> {
    this.#assertSound();
    const isKnown = this.#knows('absence') || this.#modules.core.state.hasValue(key);
    if (!isKnown) return this.caughtUp('absence').then(() => this.read(key, options));
    return this.#reads.read(key, options?.isForProof);
  }

  spansOf(writes: Parameters<LatticeApi['spansOf']>[0]): readonly Span[] {
    const { state } = this.#modules.core;
    const spans = new Map<string, Span>();
    for (const dot of writes.flatMap((one) => one.dot ?? state.live(one.key).map((record) => record.dot))) {
      const { author, sequence } = dot;
      const run = state.vector.startOfRange(dot);
      const { from = sequence, to = sequence } = spans.get(author + run) ?? {};
      spans.set(author + run, { author, run, from: Math.min(from, sequence), to: Math.max(to, sequence) });
    }
    return [...spans.values()];
  }

  hasSpan({ author, from, to }: Span): boolean {
    const { core, driver, identity } = this.#modules;
    // While the store fails, reads show what the disk has. That may lack records of others.
    if (driver.failure !== null && author !== identity.id) return false;
    return core.hasWrites(author, from, to);
  }

  isCutOff(): boolean {
    const { core, surroundings } = this.#modules;
    return core.mode().mode === 'NONE' && (core.members().counted > 1 || surroundings.expectsOthers());
  }

  async proof(key: string): Promise<ProofDocument> {
    const { driver, core, identity } = this.#modules;
    this.#assertSound();
    core.state.live(key).forEach(assertWhole);
    const document = proofDocument(
      core.state,
      key,
      signRoot(core.state.root(), driver.now().wallMs, identity),
    );
    if (!(await driver.flushed()) && driver.failure !== null) throw driver.failure;
    return document;
  }

  commitLog(): CommitLog | null {
    return this.#modules.storage.commitLog();
  }

  async state(hasVector = false): Promise<StateSummary> {
    const { state } = this.#modules.core;
    const vector = hasVector ? polledVector(state.vector) : null;
    const seen = { root: state.root(), size: state.size(), log: state.log.end, vector };
    const { driver } = this.#modules;
    return (await driver.flushed()) ? seen : { ...driver.durableState, log: null };
  }

  async entries(
    listed: Listed,
    limit: number,
    bytesMax: number,
    isLenient = false,
  ): ReturnType<LatticeApi['entries']> {
    this.#assertSound();
    return this.#listing.entries(listed, { limit, bytesMax, isLenient });
  }

  async keys(listed: Listed, limit: number): Promise<KeyPage> {
    this.#assertSound();
    return this.#listing.keys(listed, limit);
  }

  watch(prefix: string, cursor: string | null, wake: () => void, isLenient = false): Watcher {
    this.#assertSound();
    // A watcher sees only what is durable, so deferred records are flushed now.
    this.#modules.driver.hurry();
    return new Watcher(
      { changes: this.#modules.changes, listing: this.#listing, isLenient },
      prefix,
      cursor,
      wake,
    );
  }

  status(): NodeStatus {
    const { core, identity, surroundings, driver } = this.#modules;
    const mode = core.mode();
    const now = driver.now().monotonicMs;
    return {
      name: surroundings.name,
      slot: surroundings.slot,
      peerId: identity.id,
      zone: core.zoneOf(identity.id),
      p2p: surroundings.p2p(),
      httpUrls: surroundings.httpUrls(),
      mode: mode.mode,
      forcedMode: mode.forced,
      modeSince: mode.since,
      lastSwitch: mode.lastSwitch,
      root: core.state.root(),
      size: core.state.size(),
      siblings: core.state.siblingCount(),
      tombstones: core.state.tombstoneCount,
      usage: core.usage(),
      peers: core
        .peers()
        .map((peer) => peerStatus(peer, core.zoneOf(peer.id), surroundings.urlOf(peer.id), now)),
      members: { ...core.members(), counting: core.counting() },
      localHealth: core.healthAt(now),
      conditions: this.conditions(),
    };
  }

  force(mode: 'P2P' | 'HTTP' | null): void {
    this.#modules.driver.dispatch({ type: 'force', mode });
  }

  async certify(certificates: readonly Uint8Array[]): ReturnType<LatticeApi['certify']> {
    const { driver, core, surroundings } = this.#modules;
    const { operator } = surroundings;
    if (operator === null) return { ok: false, reason: 'This node has no AETHEL_OPERATOR_KEY.' };
    const records = certificates.flatMap((bytes) => readCertificate(bytes, operator) ?? []);
    if (records.length < certificates.length)
      return { ok: false, reason: 'One of these was not signed by the key in AETHEL_OPERATOR_KEY.' };
    driver.dispatch({ type: 'certified', records });
    if (!(await driver.flushed()) && driver.failure !== null) throw driver.failure;
    const isKept = records.every(({ id }) => core.state.record(id) !== null);
    if (isKept) return { ok: true };
    return { ok: false, reason: 'The operator signed something newer before, or its clock is wrong.' };
  }

  async judge(verdict: MemberVerdict): ReturnType<LatticeApi['judge']> {
    const { driver, identity, surroundings } = this.#modules;
    this.#assertSound();
    if (surroundings.operator !== null)
      return { ok: false, reason: 'Only the key in AETHEL_OPERATOR_KEY admits and revokes members here.' };
    if (verdict.about.includes(identity.id))
      return { ok: false, reason: 'One of these is this node. To remove it, use `member leave`.' };
    const outcome = await driver.judge(verdict);
    return outcome.ok ? { ok: true } : { ok: false, reason: 'This node cannot write now; see /ready.' };
  }

  async leave(): Promise<string | null> {
    if (this.#modules.core.isHealing) return 'Its store lost records, so it has nothing to hand over.';
    return this.#modules.leaving.leave();
  }

  backup(held: Held): AsyncGenerator<Uint8Array, void, undefined> {
    const { driver, core, identity, clock } = this.#modules;
    this.#assertSound();
    return writeBackup({ driver, state: core.state, identity, clock }, held);
  }

  conditions(): readonly Condition[] {
    return this.#modules.surroundings.conditions();
  }

  subscribe(listener: (event: DatedEvent) => void): () => void {
    return this.#modules.surroundings.subscribe(listener);
  }

  sign(bytes: Uint8Array): Uint8Array {
    return this.#modules.identity.sign(bytes);
  }

  async awaitChange(root: string, waitMs: number, signal: AbortSignal): Promise<void> {
    const { driver, core } = this.#modules;
    if (core.state.root() !== root) return;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        unsubscribe();
        clearTimeout(timer);
        signal.removeEventListener('abort', end);
        resolve();
      };
      const unsubscribe = driver.onChange(() => {
        if (core.state.root() !== root) end();
      });
      const timer = setTimeout(end, waitMs);
      signal.addEventListener('abort', end, { once: true });
      if (signal.aborted) end();
    });
  }
}

function peerStatus(peer: PeerReport, zone: string | null, url: string | null, now: number): PeerStatus {
  return {
    peerId: peer.id,
    zone,
    url,
    p2p: linkStatus(peer.p2p, now),
    http: linkStatus(peer.http, now),
    root: peer.root,
    stableSerial: peer.stableSerial,
  };
}

function linkStatus({ state, heardAt, rttMs }: LinkHealth, now: number): LinkStatus {
  return { state, lastHeardMs: heardAt === null ? null : Math.max(0, Math.round(now - heardAt)), rttMs };
}
