/**
 * Lies in every message: what the member has seen, which root it has, what it replaced, what is on its disk, what time
 * it is. The seed chooses each lie.
 */
import type { Beacon } from '../../node/protocol/inputs-effects.ts';
import type { BatchAcknowledgement } from '../../node/protocol/gossip/batch.ts';
import type { Digest, NodeId } from '../../node/protocol/ids.ts';
import { acknowledgerOf } from '../../node/protocol/state/acknowledgement.ts';
import { signRecord, type VerifiedRecord } from '../../node/protocol/state/record.ts';
import { VersionVector } from '../../node/protocol/state/version-vector.ts';
import { recordsOf, type SyncRequest } from '../../node/protocol/sync/messages.ts';
import type { Answer, LiarModules, Lies } from '../liar.ts';
import { below } from '../rng.ts';
import { nothingBelow, vectorUpTo } from './false-claims.ts';

/** The largest clock error that it claims, in ms. */
const CLOCK_LIE_MS = 120_000;
/** Share of the known records that it saves on each call, to replay them later. */
const KEPT_SHARE = 0.1;
/** A guess: enough to choose from. */
const KEPT_MAX = 1_000;
/** How long an episode lasts at most. An episode is a lie that stays consistent over several messages. */
const EPISODE_MS_MAX = 10_000;

/** The lies that it tells for a while. A null field is drawn again for each message. */
interface Episode {
  readonly until: number;
  /** share of messages that contain a lie */
  readonly share: number;
  readonly root: number | null;
  readonly vector: number | null;
  readonly lie: Digest;
}

export function anything(modules: LiarModules): Lies {
  const liar = new RandomLiar(modules);
  return {
    beacon: (truth, to) => liar.beacon(truth, to),
    question: (truth) => liar.question(truth),
    answer: (truth, question) => liar.answer(truth, question),
    acknowledgement: (truth) => liar.acknowledgement(truth),
    records: (known) => liar.records(known),
  };
}

class RandomLiar {
  readonly #modules: LiarModules;
  /** saved records to replay; they may have been replaced since */
  readonly #old: VerifiedRecord[] = [];
  #sequence = 1;
  #episode: Episode = { until: 0, share: 0, root: 0, vector: 0, lie: '' as Digest };

  constructor(modules: LiarModules) {
    this.#modules = modules;
  }

  beacon(truth: Beacon, to: NodeId | null): Beacon {
    const { rng, wallMs } = this.#modules;
    return {
      ...truth,
      root: this.#root(truth.root, to),
      records: below(rng, 3) * truth.records,
      wallMs: this.#mayLie() ? wallMs() + CLOCK_LIE_MS * (2 * rng() - 1) : truth.wallMs,
      isHealing: false,
      vector: truth.vector === null ? null : this.#vector(truth.vector),
    };
  }

  question(truth: SyncRequest): SyncRequest {
    const root = this.#root(truth.root, null);
    return truth.type === 'delta'
      ? { ...truth, root, vector: this.#vector(truth.vector) }
      : { ...truth, root };
  }

  answer(truth: Answer, question: SyncRequest): Answer {
    const root = this.#root(truth.root, null, question.root);
    switch (truth.type) {
      case 'missing':
        return {
          ...truth,
          root,
          vector: this.#vector(truth.vector),
          records: this.#mayLie() ? [] : truth.records,
        };
      case 'differences':
        return { ...truth, root, ...(this.#mayLie() && nothingBelow(question)) };
      case 'transferred':
        return this.#transferred(question, { ...truth, root });
    }
  }

  /** May acknowledge the wrong batch, or sign the wrong bytes. */
  acknowledgement({ number, signature }: BatchAcknowledgement): BatchAcknowledgement {
    const { rng, sign } = this.#modules;
    if (!this.#mayLie()) return { number, signature };
    return rng() < 0.5 ? { number: number + 1, signature } : { number, signature: sign(signature) };
  }

  /**
   * Validly signed records to spread: an old record, or a delete of its own that claims to replace writes that others
   * have not made yet.
   */
  records(known: Iterable<VerifiedRecord>): readonly VerifiedRecord[] {
    const { self, sign, rng, members, wallMs, keys } = this.#modules;
    for (const record of known) if (rng() < KEPT_SHARE && this.#old.length < KEPT_MAX) this.#old.push(record);
    const old = this.#old[below(rng, this.#old.length)];
    if (old !== undefined && rng() < 0.5) return [old];
    const context = members()
      .filter(({ id, seen }) => id !== self && seen > 0)
      .map(({ id, seen }) => ({ author: id, sequence: seen + 1 + below(rng, 3) }))
      .toSorted((a, b) => (a.author < b.author ? -1 : 1));
    this.#sequence += 1;
    const dot = { author: self, sequence: this.#sequence };
    const stamp = { wallMs: wallMs() - 60_000, counter: 0 };
    return [signRecord({ key: `${keys}${this.#sequence}`, value: null, dot, context, stamp }, sign)];
  }

  #transferred(question: SyncRequest, truth: Answer & { type: 'transferred' }): Answer {
    const { self, sign, rng, members } = this.#modules;
    const offered = recordsOf(question);
    const covered = this.#mayLie() ? offered.map((_, position) => position) : truth.covered;
    const all = members();
    const name = this.#mayLie() ? (all[below(rng, all.length)]?.id ?? self) : self;
    const acknowledgement =
      truth.acknowledgement.length > 0 ? acknowledgerOf(name, sign)(offered, 0) : truth.acknowledgement;
    return { ...truth, covered, acknowledgement, refused: 0, records: this.#mayLie() ? [] : truth.records };
  }

  /** The true root, the listener's own root, or a random one. */
  #root(truth: Digest, to: NodeId | null, heard: Digest | null = null): Digest {
    const { rng, members } = this.#modules;
    const { root, lie } = this.#told();
    const all = members();
    const listener = all.find(({ id }) => id === to) ?? all[below(rng, all.length)];
    return [truth, heard ?? listener?.root ?? truth, lie][root ?? below(rng, 3)] ?? truth;
  }

  /** The true vector, an empty one, or one with every sequence that any clock could have reached. */
  #vector(truth: VersionVector): VersionVector {
    const { rng, members, wallMs } = this.#modules;
    const everything = vectorUpTo(
      members().map(({ id }) => id),
      Math.floor(wallMs() * 1_000) + below(rng, 1_000_000),
    );
    return [truth, new VersionVector(), everything][this.#told().vector ?? below(rng, 3)] ?? truth;
  }

  #mayLie(): boolean {
    return this.#modules.rng() < this.#told().share;
  }

  #told(): Episode {
    const { rng, wallMs } = this.#modules;
    const now = wallMs();
    if (now < this.#episode.until) return this.#episode;
    const oneOf = (): number | null => (rng() < 0.3 ? null : below(rng, 3));
    const lie = Array.from({ length: 64 }, () => below(rng, 16).toString(16)).join('') as Digest;
    const share = rng() < 0.5 ? 1 : rng();
    this.#episode = { until: now + EPISODE_MS_MAX * rng(), share, root: oneOf(), vector: oneOf(), lie };
    return this.#episode;
  }
}
