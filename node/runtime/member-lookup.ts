/**
 * Asks members, one at a time, which members they know, and dials those that this node does not reach. So two members
 * that both know a third one find each other, even when both have moved.
 *
 * Addresses are only hints: whoever answers there must prove that it is a member. Both costs are limited. A liar can
 * make this node dial a limited number of addresses per answer and per minute, each a few times. Questions are sent
 * every few seconds while a member is new or missing, and once a minute otherwise.
 */
import type { Clock, ToldMember } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';

/** Whom to ask, and where the addresses go. */
export interface MemberLookupModules {
  readonly clock: Clock;
  /** in [0, 1) */
  readonly rng: () => number;
  readonly self: NodeId;
  /** members that at least one lung reaches now */
  readonly reached: () => readonly NodeId[];
  /** members whose address is known although this node keeps no contact with them. Default: none */
  readonly passive?: () => readonly NodeId[];
  /** whether a known member is not reached */
  readonly isMissing: () => boolean;
  /** @returns null when the member did not answer */
  readonly ask: (peer: NodeId) => Promise<readonly ToldMember[] | null>;
  readonly introduce: (address: string, source: NodeId) => void;
}

/** How often members are asked, and how much of an answer is used. */
export interface MemberLookupOptions {
  /** Pause between two questions while a member is new or missing, in ms, ±25 %. Default 5000. */
  readonly askEveryMs: number;
  /** The pause otherwise. Default 60000. */
  readonly idleEveryMs: number;
  /** Pause after a member was met, in ms, ±25 %, so that discovery comes first. Default 2000. */
  readonly firstMs: number;
  /** Addresses accepted from one answer, and within a minute. Default 16 and 64: each costs at most three dials. */
  readonly addressesPerAnswerMax: number;
  readonly addressesPerMinuteMax: number;
}

export const MEMBER_LOOKUP_DEFAULTS: MemberLookupOptions = {
  askEveryMs: 5_000,
  idleEveryMs: 60_000,
  firstMs: 2_000,
  addressesPerAnswerMax: 16,
  addressesPerMinuteMax: 64,
};

/** Finds members' addresses by asking other members. */
export class MemberLookup {
  readonly #modules: MemberLookupModules;
  readonly #options: MemberLookupOptions;
  /** members that were not asked since they were met */
  readonly #fresh = new Set<NodeId>();
  #cancel: (() => void) | null = null;
  #dueAt = Infinity;
  #askedAt = -Infinity;
  #isAsking = false;
  #isStopped = false;
  #taken = { addresses: 0, since: 0 };

  constructor(modules: MemberLookupModules, options: MemberLookupOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** A link to this member has come up. */
  met(peer: NodeId): void {
    this.#fresh.add(peer);
    const { askEveryMs, firstMs } = this.#options;
    const sinceMs = this.#modules.clock.monotonicMs() - this.#askedAt;
    this.#askIn(Math.max(firstMs, askEveryMs - sinceMs));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  /** Reschedules the next question, but only to an earlier time. */
  #askIn(ms: number): void {
    const { clock, rng } = this.#modules;
    const afterMs = ms * (0.75 + rng() / 2);
    const dueAt = clock.monotonicMs() + afterMs;
    if (this.#isStopped || this.#isAsking || dueAt >= this.#dueAt) return;
    this.#cancel?.();
    this.#dueAt = dueAt;
    this.#cancel = clock.after(afterMs, () => void this.#ask());
  }

  async #ask(): Promise<void> {
    this.#dueAt = Infinity;
    this.#isAsking = true;
    this.#askedAt = this.#modules.clock.monotonicMs();
    const peer = this.#choose();
    const told = peer === null ? null : await this.#modules.ask(peer);
    this.#isAsking = false;
    if (this.#isStopped) return;
    if (peer !== null && told !== null) this.#addAll(told, peer);
    const { askEveryMs, idleEveryMs } = this.#options;
    this.#askIn(this.#fresh.size > 0 || this.#modules.isMissing() ? askEveryMs : idleEveryMs);
  }

  /** New members first, then all others. */
  #choose(): NodeId | null {
    const reached = this.#modules.reached();
    for (const peer of this.#fresh) if (!reached.includes(peer)) this.#fresh.delete(peer);
    const [first] = this.#fresh;
    const peer = first ?? reached[Math.floor(this.#modules.rng() * reached.length)] ?? null;
    if (peer !== null) this.#fresh.delete(peer);
    return peer;
  }

  #addAll(told: readonly ToldMember[], source: NodeId): void {
    const { self, reached, passive = () => [] } = this.#modules;
    const known = new Set([self, ...reached(), ...passive()]);
    const addresses = told.flatMap((member) => (known.has(member.peer) ? [] : member.addresses));
    for (const address of addresses.slice(0, this.#options.addressesPerAnswerMax))
      if (this.#mayTake()) this.#modules.introduce(address, source);
  }

  #mayTake(): boolean {
    const now = this.#modules.clock.monotonicMs();
    if (now - this.#taken.since >= MINUTE_MS) this.#taken = { addresses: 0, since: now };
    this.#taken.addresses += 1;
    return this.#taken.addresses <= this.#options.addressesPerMinuteMax;
  }
}

const MINUTE_MS = 60_000;
