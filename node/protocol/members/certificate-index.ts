/**
 * What the reserved records say: who admitted whom, who stopped on purpose, and whom this node was told to remove. The
 * list of members follows from it.
 *
 * Without an operator's key, no node can remove a member on behalf of others: each node believes only what it was told
 * itself (ADR 28).
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { WriteEntry } from '../state/write.ts';
import {
  certificateKey,
  isValid,
  partiesOf,
  verdictEntry,
  verdictIn,
  type MemberVerdict,
  type MemberAction,
} from './certificate.ts';
import { trustClosureOf } from './trust-closure.ts';
import type { MembershipOptions } from './options.ts';
import { shutdownOwnerOf, shutdownStateOf, type ShutdownState } from './shutdown.ts';

export interface CertificateIndexModules {
  readonly self: NodeId;
  readonly replica: { live(key: string): readonly SignedRecord[] };
}

type Out = Exclude<MemberAction, 'admit'>;

/** An index of the certificates and shutdown notices in the state. `list` derives the members from it. */
export class CertificateIndex {
  readonly #modules: CertificateIndexModules;
  readonly #options: Pick<MembershipOptions, 'operator' | 'membersMax'>;
  readonly #admitted = new Map<NodeId, Set<NodeId>>();
  /** members that stopped on purpose */
  readonly shutdowns = new Map<NodeId, ShutdownState>();
  /** nodes that this node was told to remove */
  readonly #out = new Map<NodeId, Out>();
  /** The keys of the certificates that decide the list: the operator's or, without an operator, this node's. */
  readonly #decisionKeys = new Set<string>();
  #decisionsVersion = 0;

  constructor(modules: CertificateIndexModules, options: Pick<MembershipOptions, 'operator' | 'membersMax'>) {
    this.#modules = modules;
    this.#options = options;
  }

  /** The records of this reserved key have changed. */
  read(key: string): void {
    const live = this.#modules.replica.live(key);
    const owner = shutdownOwnerOf(key);
    const state = owner === null ? null : shutdownStateOf(live);
    if (owner !== null && state !== null) this.shutdowns.set(owner, state);
    else if (owner !== null) this.shutdowns.delete(owner);
    const parties = partiesOf(key);
    if (parties === null) return;
    const { admitter, member } = parties;
    const members = this.#admitted.get(admitter) ?? new Set();
    this.#admitted.set(admitter, members);
    if (isValid(live)) members.add(member);
    else members.delete(member);
    if (admitter === (this.#options.operator ?? this.#modules.self)) this.#setDecision(key, live);
    if (admitter !== this.#modules.self) return;
    const verdict = verdictIn(live);
    if (verdict === 'revoke' || verdict === 'forget') this.#out.set(member, verdict);
    else this.#out.delete(member);
  }

  #setDecision(key: string, live: readonly SignedRecord[]): void {
    if (live.length > 0) this.#decisionKeys.add(key);
    else this.#decisionKeys.delete(key);
    this.#decisionsVersion += 1;
  }

  /** Increases whenever the result of `getDecisions` changes. */
  get decisionsVersion(): number {
    return this.#decisionsVersion;
  }

  /** The number of nodes about which there is such a certificate. */
  get decisionCount(): number {
    return this.#decisionKeys.size;
  }

  getDecisions(): readonly SignedRecord[] {
    return [...this.#decisionKeys].flatMap((key) => this.#modules.replica.live(key));
  }

  /** Whether this key, already read, is only another member's certificate for a node that is on the list anyway. */
  repeats(key: string, list: ReadonlySet<NodeId>): boolean {
    const parties = partiesOf(key);
    if (parties === null || parties.admitter === this.#modules.self || !list.has(parties.member))
      return false;
    const isAdmitted = this.#admitted.get(parties.admitter)?.has(parties.member) === true;
    // On a full list, a shorter chain to one member can displace another member.
    return isAdmitted && this.#options.operator === null && list.size < this.#options.membersMax;
  }

  /** Whom the operator admitted; null: there is no operator, or it has signed nothing yet. */
  get byOperator(): ReadonlySet<NodeId> | null {
    const { operator } = this.#options;
    const admitted = operator === null ? undefined : this.#admitted.get(operator);
    return admitted === undefined ? null : new Set(admitted);
  }

  /** The nodes that this node was told to remove. */
  get out(): Iterable<NodeId> {
    return this.#out.keys();
  }

  /** The removed nodes that may not return by themselves. */
  get revoked(): ReadonlySet<NodeId> {
    return new Set([...this.#out].flatMap(([id, word]) => (word === 'revoke' ? id : [])));
  }

  isRevoked(id: NodeId): boolean {
    return this.#out.get(id) === 'revoke';
  }

  /** Whether this node was told to revoke or to forget the member. */
  isOut(id: NodeId): boolean {
    return this.#out.has(id);
  }

  hasLeft(id: NodeId): boolean {
    return this.shutdowns.get(id) === 'left';
  }

  list(): ReadonlySet<NodeId> {
    const { operator } = this.#options;
    const hasLeft = (id: NodeId): boolean => this.hasLeft(id);
    // mutation point: list-of-operator
    if (operator !== null) return new Set([...(this.byOperator ?? [])].filter((id) => !hasLeft(id)));
    return this.#listWithout(this.#out);
  }

  #listWithout(out: ReadonlyMap<NodeId, Out>): ReadonlySet<NodeId> {
    const isGone = (id: NodeId): boolean => this.hasLeft(id) || out.has(id);
    // A node that a revoked member admitted stays on the list only if another member admitted it too.
    const ways = new Map([...this.#admitted].filter(([id]) => out.get(id) !== 'revoke'));
    const closure = trustClosureOf(this.#modules.self, ways, this.#options.membersMax, isGone);
    return new Set([...closure].filter((id) => !isGone(id)));
  }

  /**
   * The entries that this node signs for a decision about members.
   *
   * @param wasHeard whether this node ever heard a member. Such members stay on the list even if only a revoked one had
   *   admitted them; invented ones do not
   */
  entriesOf({ word, about }: MemberVerdict, wasHeard: (id: NodeId) => boolean): readonly WriteEntry[] {
    const { self } = this.#modules;
    const entries = about.map((id) => verdictEntry(self, id, word));
    if (word !== 'revoke') return entries;
    const left = this.#listWithout(new Map([...this.#out, ...about.map((id) => [id, word] as const)]));
    // mutation point: keep-orphans
    const orphans = [...this.list()].filter((id) => !left.has(id) && !about.includes(id) && wasHeard(id));
    return [...entries, ...orphans.map((id) => verdictEntry(self, id, 'admit'))];
  }

  /** The nodes that this one has admitted. */
  admittedBy(admitter: NodeId): Iterable<NodeId> {
    return this.#admitted.get(admitter) ?? [];
  }

  /** Withdraws this node's certificates for members that are gone, where nothing depends on them. */
  superfluous(): readonly WriteEntry[] {
    const { self } = this.#modules;
    const admitted = [...this.#admitted.values()];
    const forgotten = [...this.#out].flatMap(([id, word]) =>
      word === 'forget' && !admitted.some((members) => members.has(id)) ? id : [],
    );
    return [...forgotten, ...this.#needless()].map((id) => ({ key: certificateKey(self, id), value: null }));
  }

  /** Members that have left and that this node admitted, if nobody is on the list only through them. */
  #needless(): readonly NodeId[] {
    const { self } = this.#modules;
    const left = [...(this.#admitted.get(self) ?? [])].filter((id) => this.hasLeft(id));
    if (left.length === 0) return [];
    const stay = new Map([...this.#admitted].filter(([id]) => !this.hasLeft(id)));
    const closure = trustClosureOf(self, stay, this.#options.membersMax);
    return [...this.list()].some((id) => !closure.has(id)) ? [] : left;
  }
}
