/**
 * A client of a simulated node. It asks the protocol's core directly and answers as the node's HTTP API would, after
 * the same delay. The public client cannot run here, because it uses the machine's clock.
 */
import {
  LatticeError,
  UnknownOutcomeError,
  type Entry,
  type Json,
  type PutOptions,
  type Range,
  type BatchWriteResult,
} from '../../../client/index.ts';
import { stringify } from '../../../client/json.ts';
import type { LinkStatusResponse, StatusResponse } from '../../../node/http/schemas.ts';
import type { WriteEntry, WriteOutcome } from '../../../node/protocol/inputs-effects.ts';
import type { LinkHealth } from '../../../node/protocol/contact/detector.ts';
import type { ReadView, StateView } from '../../../node/protocol/read-view.ts';
import { ALL_KEYS, inBoth, keysBehind, keysWithPrefix } from '../../../node/protocol/state/key-range.ts';
import { contenders } from '../../../node/protocol/state/key-view.ts';
import { proofDocument, signRoot } from '../../../node/protocol/state/proof/proof-document.ts';
import type { SignedRecord } from '../../../node/protocol/state/record.ts';
import type { Checks } from '../../../sim/checks.ts';
import type { Host } from '../../../sim/host.ts';
import { NodeUnreachableError, type FoundEntry, type NodeClient, type KeyValueClient } from '../client.ts';
import type { VirtualTime } from './time.ts';

/** Round trip on loopback, in ms. A guess; it is constant so that runs are deterministic. */
const ROUND_TRIP_MS = 1;
/** A node shows only what is on its disk. By this time, the sync under way and the next one have ended. */
const DURABLE_MS = 3;
const TIMEOUT_MS = 5_000;
/** How soon a client notices that its node was killed. */
const RESET_MS = 100;

const ANY_VALUE = { ifNoneMatch: '*' } as const;
/** The statuses of refusals that the model reads; all others are 503. */
const STATUSES: Readonly<Record<string, number>> = { precondition: 412, 'not-found': 404, acks: 504 };

type Listed = Entry & FoundEntry;

export class SimulatedClient implements NodeClient {
  readonly http = null;
  readonly #name: string;
  readonly #host: Host;
  readonly #time: VirtualTime;
  readonly #checks: Checks;

  constructor(name: string, host: Host, time: VirtualTime, checks: Checks) {
    this.#name = name;
    this.#host = host;
    this.#time = time;
    this.#checks = checks;
  }

  async fetchStatus(): Promise<StatusResponse> {
    const core = await this.#ask<ReadView>((done) => done(this.#host.core));
    const { mode, forced, since, lastSwitch } = core.mode();
    const now = this.#time.now();
    const peers = core.peers();
    const reached = peers.filter(({ p2p }) => p2p.state === 'alive').length;
    return {
      success: true,
      name: this.#name,
      slot: null,
      enabled: true,
      started: true,
      libp2p_available: true,
      error: null,
      http_sync_enabled: true,
      sync_mode: mode,
      forced_mode: forced,
      mode_since: since,
      last_switch: lastSwitch,
      heartbeat_active: true,
      peer_id: this.#host.id,
      topic: 'simulated',
      listen_multiaddrs: [],
      bootstrap_peers: [],
      peer_count: reached,
      has_peers: reached > 0,
      merkle_root: core.state.root(),
      state_size: core.state.size(),
      local_health: this.#host.health,
      peers: peers.map(({ id, root, p2p, http }) => ({
        peer_id: id,
        url: null,
        p2p: linkOf(p2p, now),
        http: linkOf(http, now),
        merkle_root: root,
      })),
    };
  }

  createKeyValueClient(): KeyValueClient {
    const list = (range: Range): Promise<Listed[]> => this.#read((state) => entriesIn(state, range));
    const write = async (entry: WriteEntry, options?: PutOptions) => {
      const { entries, ...written } = await this.#write([entry], options);
      return { key: entry.key, version: entries[0]?.version ?? '', ...written };
    };
    return {
      get: (key) => this.get(key),
      count: async () => (await list({})).length,
      async *keys() {
        for (const { key } of await list({})) yield key;
      },
      async *list(range = {}) {
        yield* await list(range);
      },
      put: (key, value, options?: PutOptions) => {
        const ttlMs = options?.ttlMs;
        return write({ key, value: stringify(value, key), ...(ttlMs !== undefined && { ttlMs }) }, options);
      },
      delete: (key, options?: PutOptions) => write({ key, value: null }, options),
      batch: (entries, options?: PutOptions) =>
        this.#write(
          entries.map((one) => ({
            key: one.key,
            value: 'value' in one ? stringify(one.value, one.key) : null,
            ...('ttl_ms' in one && { ttlMs: one.ttl_ms }),
          })),
          options,
        ),
      deletePrefix: async (prefix) => {
        const entries = (await list({ prefix })).map(({ key }): WriteEntry => ({
          key,
          value: null,
          skipsAbsent: true,
        }));
        return (await this.#write(entries)).entries.length;
      },
    };
  }

  get(key: string): Promise<FoundEntry | null> {
    return this.#read((state) => entryOf(state, key));
  }

  listKeys(prefix: string, after: string): Promise<readonly string[]> {
    return this.#read((state) => [...state.keysIn(inBoth(keysWithPrefix(prefix), keysBehind(after)))]);
  }

  fetchProof(key: string): ReturnType<NodeClient['fetchProof']> {
    const host = this.#host;
    return this.#read((state) => {
      const signed = signRoot(state.root(), host.wallMs(), {
        id: host.id,
        sign: (bytes) => host.signAs(bytes),
      });
      const [winner, ...siblings] = contenders(state.live(key)).map(shownOf);
      const entry = winner === undefined ? null : { ...winner, conflict: siblings.length > 0, siblings };
      return { entry, proof: proofDocument(state, key, signed) };
    });
  }

  fetchRoots(): Promise<readonly string[]> {
    return this.#read((state) => [state.root()]);
  }

  fetchBackup(): ReturnType<NodeClient['fetchBackup']> {
    return this.#read((state) => {
      const keys = [...state.keysIn(), ...state.keysIn(ALL_KEYS, { areReserved: true })];
      return { root: state.root(), size: state.size(), records: keys.flatMap((key) => state.live(key)) };
    });
  }

  forceMode(mode: 'P2P' | 'HTTP' | null): Promise<void> {
    return this.#ask((done) => done(this.#host.force(mode)));
  }

  close(): void {}

  #read<T>(read: (state: StateView) => T): Promise<T> {
    return this.#ask((done) => {
      const found = read(this.#host.core.state);
      this.#host.later(DURABLE_MS, () => done(found));
    });
  }

  async #write(entries: readonly WriteEntry[], options: PutOptions = {}): Promise<BatchWriteResult> {
    const { w, timeoutMs = TIMEOUT_MS, ifMatch, ifNoneMatch } = options;
    const acks = w === 'majority' || w === 'all' || typeof w === 'number' ? { need: w, timeoutMs } : null;
    const condition = ifMatch !== undefined ? { ifMatch: [ifMatch] } : ifNoneMatch === '*' ? ANY_VALUE : null;
    if (!this.#host.isUp) throw new LatticeError(`${this.#name} is down`, 0);
    // Until then, the node does not know how many members there are.
    if (acks !== null && this.#host.core.initialSync !== 'done') throw new LatticeError('catching up', 503);
    const outcome = await this.#ask<WriteOutcome>((done) => {
      const { restores } = this.#checks;
      const answered = (answer: WriteOutcome): void => {
        if (answer.ok && answer.written.length > 0)
          this.#checks.acknowledge(this.#host, answer, restores, acks);
        done(answer);
      };
      this.#host.write(entries, answered, acks, condition);
    }).catch((error: unknown) => {
      throw error instanceof NodeUnreachableError ? new UnknownOutcomeError(error.message, 0) : error;
    });
    if (outcome.ok)
      return { entries: outcome.written, acks: outcome.acks, merkle_root: this.#host.core.state.root() };
    throw new LatticeError(outcome.reason, STATUSES[outcome.reason] ?? 503, {
      accepted: outcome.reason === 'acks',
    });
  }

  /** A frozen node acts when it thaws, even if the client has given up by then. @throws NodeUnreachableError */
  async #ask<T>(act: (done: (answer: T) => void) => void): Promise<T> {
    const [host, time] = [this.#host, this.#time];
    await time.wait(ROUND_TRIP_MS);
    const { life } = host;
    const answer = time.happening<[T]>((done) => host.receive(() => act((value) => done([value]))));
    answer.catch(() => undefined);
    for (let ms = 0; ms < TIMEOUT_MS && host.isUp && host.life === life; ms += RESET_MS) {
      const answered = await Promise.race([answer, time.wait(RESET_MS)]);
      if (answered !== undefined) return answered[0];
    }
    throw new NodeUnreachableError(`${this.#name} does not answer`);
  }
}

function linkOf({ state, heardAt, rttMs }: LinkHealth, now: number): LinkStatusResponse {
  return { state, last_heard_ms: heardAt === null ? null : Math.max(0, now - heardAt), rtt_ms: rttMs };
}

function entriesIn(state: StateView, { prefix = '', start, end, reverse = false }: Range): Listed[] {
  const [from = null, to = null] = [start, end].map((key) => (key === undefined ? null : Buffer.from(key)));
  const keys = state.keysIn(inBoth(keysWithPrefix(prefix), { from, to }), { isReverse: reverse });
  return [...keys].flatMap((key) => entryOf(state, key) ?? []);
}

function entryOf(state: StateView, key: string): Listed | null {
  const [winner, ...siblings] = contenders(state.live(key));
  const version = state.versionOf(key);
  if (winner === undefined || version === null) return null;
  return {
    key,
    ...shownOf(winner),
    version,
    conflict: siblings.length > 0,
    siblings: siblings.map(shownOf),
  };
}

function shownOf({ value, id, dot, stamp, expiresAt }: SignedRecord) {
  return {
    value: JSON.parse(value ?? 'null') as Json,
    deleted: value === null,
    version: id,
    author: dot.author,
    timestamp: stamp.wallMs,
    ...(expiresAt !== undefined && { expires_at: expiresAt }),
  };
}
