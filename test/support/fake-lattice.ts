/**
 * A lattice of one node in memory, for tests of the HTTP API. Conditions and versions are real and roots change with
 * the state, but there is no disk and there are no peers.
 */
import { createHash } from 'node:crypto';
import type {
  KeyPage,
  LatticeApi,
  ListingRange,
  NodeStatus,
  ProofDocument,
  ReadEntry,
  KeyWatch,
  KeyWatchEvent,
  WriteOutcomeWithRoot,
} from '../../node/ports.ts';
import type {
  AckRequirement,
  AckShortfall,
  Precondition,
  RecordSummary,
  WriteEntry,
  WriteOutcome,
} from '../../node/protocol/inputs-effects.ts';
import type { TimestampedEvent, LatticeEvent } from '../../node/protocol/events.ts';
import type { Digest, NodeId } from '../../node/protocol/ids.ts';
import { isKeyInRange } from '../../node/protocol/state/key-range.ts';
import { logOf, testEntries } from './commit-log.ts';
import { testIdentity } from './records.ts';

const PEER_ID = testIdentity(1).id;

export class FakeLattice implements LatticeApi {
  readonly values = new Map<string, ReadEntry>();
  readonly signedTexts: string[] = [];
  /** thrown by the next writes when set */
  failure: Error | null = null;
  /** thrown by everything except writes when set, as a bug would be */
  broken: Error | null = null;
  /** why the next writes are stored without a majority, when set */
  shortfall: AckShortfall | null = null;
  /** the outcome of the next writes when set; nothing is written then */
  outcome: Extract<WriteOutcome, { ok: false }> | null = null;
  /** the acknowledgements that the writes so far asked for */
  readonly demands: (AckRequirement | null)[] = [];
  reasons: string[] = [];
  told: string[] = [];
  /** why it does not leave the cluster */
  stays: string | null = null;
  waiting = 0;
  readonly watching: { prefix: string; cursor: string | null; tell: (watched: KeyWatchEvent) => void }[] = [];
  #forced: 'P2P' | 'HTTP' | null = null;
  #sequence = 0;
  #eventId = 0;
  readonly #deleted = new Map<string, RecordSummary>();
  readonly #listeners = new Set<(event: TimestampedEvent) => void>();
  readonly #wakers = new Set<() => void>();

  clear(): void {
    this.values.clear();
    this.#deleted.clear();
    this.#sequence = 0;
    this.#forced = null;
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  async write(
    entries: readonly WriteEntry[],
    precondition: Precondition | null,
    acks: AckRequirement | null,
    deadlineMs = Infinity,
  ): Promise<WriteOutcomeWithRoot> {
    this.demands.push(acks);
    if (this.failure !== null) throw this.failure;
    if (Date.now() > deadlineMs) return { ok: false, reason: 'late', root: this.root() };
    if (this.outcome !== null) return { ...this.outcome, root: this.root() };
    for (const [index, { key, value }] of entries.entries()) {
      const version = this.#versionOf(key);
      const winner = this.#summaries(key)[0] ?? null;
      if (value === null && version === null)
        return { ok: false, reason: 'not-found', key, index, winner, root: this.root() };
      if (!holds(precondition, version))
        return { ok: false, reason: 'precondition', version, winner, root: this.root() };
    }
    const written = entries.map(({ key, value }) => {
      this.#sequence += 1;
      const version = `v${this.#sequence}`;
      const created = this.#versionOf(key) === null;
      const summaries = this.#summaries(key);
      if (value === null) {
        this.values.delete(key);
        this.#deleted.set(key, { version, author: PEER_ID, timestamp: 1, value });
      } else this.values.set(key, { key, value, version, author: PEER_ID, timestamp: 1, siblings: [] });
      const dot = { author: PEER_ID, sequence: this.#sequence };
      return { key, version, dot, created, replaced: summaries.length > 1 ? summaries : [] };
    });
    for (const wake of this.#wakers) wake();
    return {
      ok: true,
      written,
      root: this.root(),
      acks: 1,
      ...(this.shortfall && { shortfall: this.shortfall }),
    };
  }

  async read(key: string): Promise<ReadEntry | null> {
    this.#assertWhole();
    return this.values.get(key) ?? null;
  }

  computeSpans(): ReturnType<LatticeApi['computeSpans']> {
    return [{ author: PEER_ID, runStart: 1, from: this.#sequence, to: this.#sequence }];
  }

  hasSpan({ to }: { readonly to: number }): boolean {
    return to <= this.#sequence;
  }

  isCutOff(): boolean {
    return false;
  }

  /** Has the shape of a proof, but proves nothing. */
  async createProof(key: string): Promise<ProofDocument> {
    this.#assertWhole();
    const ids = this.#versionOf(key) === null ? [] : [this.root()];
    return {
      version: 1,
      key,
      root: this.root(),
      timestamp: 1,
      peer_id: PEER_ID,
      signature: '',
      records: [],
      path: { version: 1, siblings: [], entries: ids.map((id) => ({ path: id, ids: [id] })) },
    };
  }

  /** One commit for each write, whose hash says nothing about the write. */
  readCommitLog(): ReturnType<LatticeApi['readCommitLog']> {
    this.#assertWhole();
    return this.#sequence === 0 ? null : logOf(testEntries(this.#sequence));
  }

  async readStateSummary(): ReturnType<LatticeApi['readStateSummary']> {
    this.#assertWhole();
    return { root: this.root(), size: this.values.size, log: null };
  }

  async waitForChange(root: string, waitMs: number, signal: AbortSignal): Promise<void> {
    if (this.root() !== root || signal.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, waitMs);
    signal.addEventListener('abort', () => resolve(), { once: true });
    this.#wakers.add(resolve);
    this.waiting += 1;
    await promise;
    this.waiting -= 1;
    clearTimeout(timer);
    this.#wakers.delete(resolve);
  }

  async listEntries(
    listed: ListingRange,
    limit: number,
    bytesMax: number,
  ): ReturnType<LatticeApi['listEntries']> {
    const all = this.#listed(listed);
    let bytes = 0;
    const entries = all.slice(0, limit).filter(({ value }, i) => {
      bytes += value?.length ?? 0;
      return i === 0 || bytes <= bytesMax;
    });
    return { entries, next: all.length > entries.length ? (entries.at(-1)?.key ?? null) : null };
  }

  async listKeys(listed: ListingRange, limit: number): Promise<KeyPage> {
    const all = this.#listed(listed).map(({ key }) => key);
    const keys = all.slice(0, limit);
    return { keys, next: all.length > keys.length ? (keys.at(-1) ?? null) : null };
  }

  #listed(listed: ListingRange): readonly ReadEntry[] {
    const all = [...this.values.values()]
      .filter(({ key, value }) => value !== null && isKeyInRange(key, listed))
      .sort((a, b) => Buffer.compare(Buffer.from(a.key), Buffer.from(b.key)));
    return listed.isReverse === true ? all.toReversed() : all;
  }

  /** What the test tells its watchers; `watching` has how each of them began. */
  watch(prefix: string, cursor: string | null, wake: () => void): KeyWatch {
    this.#assertWhole();
    const untold: KeyWatchEvent[] = [];
    const tell = (watched: KeyWatchEvent): void => {
      untold.push(watched);
      wake();
    };
    this.watching.push({ prefix, cursor, tell });
    return {
      cursor: 'w1.fake',
      takeEvents: () => {
        this.#assertWhole();
        return untold.splice(0, 10);
      },
      close: () => {
        this.watching.splice(
          this.watching.findIndex((one) => one.tell === tell),
          1,
        );
      },
    };
  }

  getStatus(): NodeStatus {
    this.#assertWhole();
    return {
      name: 'fake',
      zone: null,
      slot: null,
      peerId: PEER_ID,
      p2p: {
        enabled: true,
        started: true,
        error: null,
        topic: 'aethel/lattice/v1',
        listenMultiaddrs: ['/ip4/127.0.0.1/tcp/9000'],
        bootstrapPeers: [],
      },
      httpUrls: ['http://127.0.0.1:8001'],
      isDialOutOnly: false,
      addressFailures: [],
      mode: this.#forced ?? 'P2P',
      forcedMode: this.#forced,
      modeSince: 1,
      lastSwitch: { from: 'NONE', to: 'P2P', reason: 'gossip heard', at: 1 },
      root: this.root(),
      siblings: 0,
      tombstones: 0,
      size: this.values.size,
      usage: { memory: { bytes: 0, maxBytes: Infinity }, store: { bytes: 0, maxBytes: Infinity } },
      peers: [
        {
          peerId: '12D3KooWOther' as NodeId,
          zone: null,
          url: 'http://127.0.0.1:8001',
          p2p: { state: 'alive', timeSinceLastSeenMs: 12, rttMs: 1.5 },
          http: { state: 'unknown', timeSinceLastSeenMs: null, rttMs: null },
          isDialOutOnly: false,
          stableSerial: 0,
          root: null,
        },
      ],
      members: {
        admitted: 4,
        activeView: null,
        isMember: true,
        counted: 3,
        countedIds: ['12D3KooWAway' as NodeId],
        majority: 2,
        zones: [],
        absent: [{ id: '12D3KooWAway' as NodeId, silentMs: 1, lastSeenAtMs: 1 }],
      },
      unconfirmedWrites: 2,
      localHealth: 1,
      conditions: this.listConditions(),
    };
  }

  forceMode(mode: 'P2P' | 'HTTP' | null): void {
    this.#assertWhole();
    this.#forced = mode;
  }

  async addTombstones(): Promise<boolean> {
    this.#assertWhole();
    return true;
  }

  async applyCertificates(): ReturnType<LatticeApi['applyCertificates']> {
    this.#assertWhole();
    return { ok: true };
  }

  async applyMembershipDecision(): ReturnType<LatticeApi['applyMembershipDecision']> {
    this.#assertWhole();
    return { ok: true };
  }

  async leaveCluster(): Promise<string | null> {
    this.#assertWhole();
    return this.stays;
  }

  async waitUntilCaughtUp(): Promise<void> {}

  /** Not a real one. */
  streamBackup(): ReturnType<LatticeApi['streamBackup']> {
    this.#assertWhole();
    return (async function* () {
      yield Buffer.from('backup');
    })();
  }

  listConditions(): NodeStatus['conditions'] {
    this.#assertWhole();
    return [...this.reasons, ...this.told].map((text) => ({
      name: 'fake',
      blocksReadiness: this.reasons.includes(text),
      text,
      remedy: 'Mend it.',
    }));
  }

  subscribe(listener: (event: TimestampedEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  emit(event: LatticeEvent): void {
    this.#eventId += 1;
    for (const listener of this.#listeners) listener({ id: this.#eventId, at: Date.now(), event });
  }

  sign(bytes: Uint8Array): Uint8Array {
    this.signedTexts.push(Buffer.from(bytes).toString('utf8'));
    return new Uint8Array(64).fill(7);
  }

  #assertWhole(): void {
    if (this.broken !== null) throw this.broken;
  }

  /** The live records of a key, the winner first. */
  #summaries(key: string): readonly RecordSummary[] {
    const entry = this.values.get(key);
    if (entry !== undefined) return [entry, ...entry.siblings];
    const deleted = this.#deleted.get(key);
    return deleted === undefined ? [] : [deleted];
  }

  #versionOf(key: string): string | null {
    const entry = this.values.get(key);
    return entry === undefined || entry.value === null ? null : entry.version;
  }

  root(): Digest {
    const digest = createHash('sha256');
    for (const key of [...this.values.keys()].sort()) digest.update(JSON.stringify(this.values.get(key)));
    return digest.digest('hex') as Digest;
  }
}

function holds(precondition: Precondition | null, version: string | null): boolean {
  const match = precondition?.ifMatch;
  const noneMatch = precondition?.ifNoneMatch;
  const isMatched = match === undefined || (version !== null && (match === '*' || match.includes(version)));
  const isBlocked =
    noneMatch !== undefined && version !== null && (noneMatch === '*' || noneMatch.includes(version));
  return isMatched && !isBlocked;
}
