/** Makes the core of a real node lie: whoever calls it gets effects and a root that may be untrue. */
import { isDeepStrictEqual } from 'node:util';
import type { Effect, Input, Now } from '../../node/protocol/inputs-effects.ts';
import type { Core } from '../../node/protocol/core.ts';
import type { Digest } from '../../node/protocol/ids.ts';
import type { StateView } from '../../node/protocol/read-view.ts';
import {
  trustStored,
  verifyRecord,
  type SignedRecord,
  type VerifiedRecord,
} from '../../node/protocol/state/record.ts';
import type { Signer } from '../../node/protocol/state/signature.ts';
import { Liar, type LiarModules } from '../../sim/liar.ts';
import { LIES, type LieName } from '../../sim/lies/table.ts';
import { TRIAL_KEYS } from '../cluster/trial-keys.ts';

/** Minimum time between two gossip messages with records, ms. */
const SPREAD_EVERY_MS = 100;
/** From the first heartbeat until gossip reaches everybody, ms. The liar sends its own records only once. */
const MESH_MS = 1_000;
/** Records that a liar may choose from when it spreads old ones. */
const KNOWN_MAX = 100;

export class LyingCore {
  readonly #modules: LiarModules;
  /** the true state */
  readonly #state: StateView;
  readonly #step: Core['step'];
  readonly #isLinked: () => boolean;
  #liar = new Liar({});
  #name: LieName | null = null;
  #told = 0;
  /** the current lie falsifies only answers and relayed records, so others must give it a chance */
  #needsChance = false;
  #isWaiting = false;
  /** when it may spread records next */
  #spreadAt = 0;
  /** the records that it has spread last */
  #spread: readonly SignedRecord[] = [];

  /** @param links it spreads records only while it reaches so many members over P2P */
  constructor(core: Core, { id, sign }: Signer, links: number) {
    const { state } = core;
    this.#state = state;
    this.#isLinked = () => core.peers().filter(({ p2p }) => p2p.state === 'alive').length >= links;
    this.#modules = {
      self: id,
      sign,
      rng: Math.random,
      members: () =>
        core.peers().map((peer) => ({
          id: peer.id,
          root: peer.root ?? state.root(),
          seen: state.vector.last(peer.id),
        })),
      wallMs: Date.now,
      keys: `${TRIAL_KEYS}liar/`,
    };
    this.#step = core.step.bind(core);
    core.step = (input, now) => this.#untrue(input, now, this.#step(input, now));
    // Polls over HTTP are answered with the root that the state shows.
    Object.defineProperty(core, 'state', { value: this.#shown() });
  }

  tell(name: LieName): void {
    const lies = LIES[name](this.#modules);
    this.#liar = new Liar(lies);
    this.#needsChance = lies.beacon === undefined && lies.records === undefined;
    this.#isWaiting = false;
    this.#name = name;
    this.#told = 0;
  }

  /** Whether the current lie has been sent at least once, or could have been if a member had asked. */
  get hasHadTurn(): boolean {
    return this.#told > 0 || this.#isWaiting;
  }

  #untrue(input: Input, now: Now, truth: readonly Effect[]): readonly Effect[] {
    if (input.type === 'request-received') this.#liar.asked(input);
    const told = truth.map((effect) => this.#liar.told(effect));
    if (this.#told === 0)
      this.#count(told.filter((effect, i) => !isDeepStrictEqual(effect, truth[i])).length);
    if (!this.#isLinked()) this.#spreadAt = now.monotonicMs + MESH_MS;
    else if (this.#needsChance && !this.hasHadTurn) {
      this.#isWaiting = true;
      console.log(`[LIAR] waits to tell the lie ${this.#name}`);
    }
    if (now.monotonicMs < this.#spreadAt) return told;
    this.#spreadAt = now.monotonicMs + SPREAD_EVERY_MS;
    // The lab computes roots from listings, which show no tombstones.
    const records = this.#liar.records(this.#known()).filter(({ value }) => value !== null);
    this.#count(records.length);
    // A member may remember a lie wrongly, so each is told twice. Gossip would drop an equal message.
    const [known] = this.#known();
    const again = this.#spread.length > 0 && known !== undefined ? [...this.#spread, known] : [];
    this.#spread = records;
    const published = [records, again].flatMap((batch): Effect[] =>
      batch.length === 0 ? [] : [{ type: 'publish', records: batch, awaited: null }],
    );
    return [...told, ...this.#keep(records, now), ...published];
  }

  /**
   * A busy member drops gossip and leaves it to anti-entropy, which needs somebody who has the records. So the liar
   * stores the records that it spreads, except those it authored: its core would conclude that it has a twin.
   */
  #keep(spread: readonly SignedRecord[], now: Now): readonly Effect[] {
    const { self, members } = this.#modules;
    const records = spread.filter(({ dot }) => dot.author !== self).flatMap((one) => verifyRecord(one) ?? []);
    const [member] = members();
    if (records.length === 0 || member === undefined) return [];
    return this.#step({ type: 'gossip', peer: member.id, records, awaited: null }, now);
  }

  /** Logs each lie once, so that the lab knows that it was told. */
  #count(told: number): void {
    if (this.#told === 0 && told > 0) console.log(`[LIAR] tells the lie ${this.#name}`);
    this.#told += told;
  }

  *#known(): Iterable<VerifiedRecord> {
    let left = KNOWN_MAX;
    for (const key of this.#state.keysIn()) {
      yield* this.#state.live(key).map(trustStored);
      if ((left -= 1) === 0) return;
    }
  }

  #shown(): StateView {
    const root = (): Digest => {
      const truth = { root: this.#state.root(), records: this.#state.recordCount(), vector: null };
      const beacon = { ...truth, wallMs: null, isWatching: false, isResting: false };
      return this.#liar.beacon(beacon, null).root;
    };
    return new Proxy(this.#state, {
      get: (state, name) => {
        if (name === 'root') return root;
        const value: unknown = Reflect.get(state, name, state);
        return typeof value === 'function' ? value.bind(state) : value;
      },
    });
  }
}
