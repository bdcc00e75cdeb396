/**
 * Decides which nodes belong to the cluster and which of them count. It is the only source of the cluster's size
 * (ADR 35). The list follows from the certificates in the replicated state, see `trust-closure.ts`. The roster also
 * admits nodes that are not on the list and have proved their identity.
 */
import { always, sometimes } from '../assertions.ts';
import type { Input, WriteOutcome, WriteRequest } from '../inputs-effects.ts';
import type { Counting, LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { MembersReport, ZoneReport } from '../read-view.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { fromClient } from '../state/reserved.ts';
import type { WriteEntry } from '../state/write.ts';
import { AdmissionLimiter } from './admission-limiter.ts';
import { auditEndEntry } from './audit-end.ts';
import { verdictEntry } from './certificate.ts';
import { admittersOf, type Admitter } from './sybil-detection.ts';
import { SUSPICIOUS_MIN, TELL_EVERY_MS, type MembershipOptions } from './options.ts';
import { Outsiders, type OutsidersModules } from './outsiders.ts';
import { CertificateIndex } from './certificate-index.ts';
import { shutdownEntry } from './shutdown.ts';
import type { Suspicions } from './suspicions.ts';
import type { Zones } from './zones.ts';

type Refusal = Extract<WriteOutcome, { readonly reason: 'members' | 'zones' | 'invalid' }>;

/** Members with the time of their silence. A member counts until it has been silent for too long. */
interface Presence {
  readonly counting: number;
  counts(id: NodeId): boolean;
  known(): Iterable<{ readonly id: NodeId; readonly heardAtMs: number }>;
  admit(id: NodeId): void;
  /** @param hasLeft the member itself signed that it left */
  dismiss(id: NodeId, hasLeft: boolean): void;
  /** sets the members that have announced their shutdown */
  setStopped(stopped: ReadonlyMap<NodeId, unknown>): void;
  /** @param hasSeenMajority this node has reached a majority since it started */
  sweep(hasSeenMajority: boolean, isPresumed: (id: NodeId) => boolean): void;
  drainChanges(): readonly Counting[];
  absent(isHeard: (id: NodeId) => boolean, wallMs: number): MembersReport['absent'];
}

export interface RosterModules extends OutsidersModules {
  readonly self: NodeId;
  readonly replica: Pick<Replica, 'live' | 'reserved' | 'write'>;
  readonly presence: Presence;
  readonly zones: Zones;
  readonly suspicions: Suspicions;
  /** `active` null: the cluster is small. `urls`: members that have answered over HTTP since the start */
  readonly view: { readonly active: ReadonlySet<NodeId> | null; readonly urls: ReadonlySet<NodeId> };
  /** it is a passive member, and no rumour says that it is down */
  readonly isPresumed: (id: NodeId) => boolean;
  /** it was heard lately */
  readonly isHeard: (id: NodeId) => boolean;
  /** it will answer a question, as far as is known */
  readonly mayAnswer: (id: NodeId) => boolean;
  /** its clock agrees with ours; null: it has not reported its clock */
  readonly hasOurTime: (id: NodeId) => boolean | null;
  /** this node has fetched the members' records since its start */
  readonly hasCaughtUp: () => boolean;
  /** false while this node recovers from a loss of records */
  readonly countsForQuorum: () => boolean;
  /** the size of a majority of this many members */
  readonly majorityOf: (members: number) => number;
  /** this node takes writes */
  readonly mayWrite: () => boolean;
}

const NOTHING: readonly SignedRecord[] = [];

/** The membership: who is on the list, who counts for `w=`, and whom this node admits. */
export class Roster {
  readonly zones: Zones;
  readonly #modules: RosterModules;
  readonly #options: MembershipOptions;
  #list: ReadonlySet<NodeId>;
  readonly #outsiders: Outsiders;
  readonly #admissions: AdmissionLimiter;
  readonly #register: CertificateIndex;
  /** our certificates were checked for superfluous ones since the last change */
  #isTidy = true;
  /** this process has signed that this node stops */
  #isShuttingDown = false;
  /** it has reached a majority since it started */
  #hasSeenMajority = false;
  #toldAt = -Infinity;
  /** the operator's list while it is arriving, and keeps nobody out yet */
  #partialList: ReadonlySet<NodeId> | null = null;

  constructor(modules: RosterModules, options: MembershipOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#list = new Set(options.operator === null ? [modules.self] : []);
    this.#outsiders = new Outsiders(modules);
    this.#admissions = new AdmissionLimiter(options);
    this.#register = new CertificateIndex(modules, options);
    this.zones = modules.zones;
  }

  /** Members that count now, this node included. */
  get count(): number {
    return 1 + this.#modules.presence.counting;
  }

  /** This node is on the list. */
  get isMember(): boolean {
    return this.#list.has(this.#modules.self);
  }

  /** The operator has signed a list, and this node is not on it. */
  get isUnadmitted(): boolean {
    return this.#register.byOperator?.has(this.#modules.self) === false;
  }

  /** The certificates that decide the list. */
  get certificates(): Pick<CertificateIndex, 'decisionsVersion' | 'getDecisions'> {
    return this.#register;
  }

  /** How many nodes were revoked or forgotten, as far as this node knows. */
  get removedCount(): number {
    if (this.#options.operator === null) return [...this.#register.out].length;
    return this.#register.decisionCount - this.#list.size;
  }

  /** Whether a former member was revoked or forgotten, or has left. */
  isRemoved(id: NodeId): boolean {
    if (this.#options.operator !== null) return this.#list.size > 0 && !this.#list.has(id);
    return this.#register.isOut(id) || this.#register.hasLeft(id);
  }

  /** See `ReadView.isOutsider`. */
  isOutsider(id: NodeId): boolean {
    // mutation point: is-outsider
    return this.#outsiders.has(id);
  }

  /** Refuses a write that `need` members must have, if fewer would answer now. */
  refusal(need: number): Refusal | null {
    const reachable = this.#reachable;
    return reachable < need ? { ok: false, reason: 'members', reachable, need } : null;
  }

  /** The same for a write that members in this many zones must have. */
  refusalOfZones(need: number): Refusal | null {
    if (this.#options.zone === null)
      return { ok: false, reason: 'invalid', detail: 'w=zones needs a node with a zone; set AETHEL_ZONE.' };
    const reached = this.zones.tally(this.#answering);
    if (reached.size >= need) return null;
    const unreachable = this.#zones.flatMap(({ name }) => (reached.has(name) ? [] : name));
    return { ok: false, reason: 'zones', reachable: [...reached.keys()].sort(), unreachable, need };
  }

  get #reachable(): number {
    return this.#answering.length;
  }

  /** Members that count and would answer now, this node included. */
  get #answering(): readonly NodeId[] {
    const { self, contact, presence, view, mayAnswer, isPresumed } = this.#modules;
    const answering = [self];
    const ids = view.active === null ? contact.ids() : Array.from(presence.known(), ({ id }) => id);
    for (const id of ids) if (presence.counts(id) && (mayAnswer(id) || isPresumed(id))) answering.push(id);
    always(answering.length <= this.count, 'only members that count are reachable');
    return answering;
  }

  get #zones(): readonly ZoneReport[] {
    const { self, presence } = this.#modules;
    const others = Array.from(presence.known(), ({ id }) => id).filter((id) => presence.counts(id));
    const reached = this.zones.tally(this.#answering);
    return [...this.zones.tally([self, ...others])]
      .map(([name, counted]) => ({ name, counted, reachable: reached.get(name) ?? 0 }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  report(): MembersReport {
    const { presence, view, isHeard, isPresumed, step, majorityOf } = this.#modules;
    const admitted = this.#options.admission === 'open' ? null : this.#list.size;
    const absent = presence.absent((id) => isHeard(id) || isPresumed(id), step.wallMs);
    return {
      admitted,
      isMember: this.isMember,
      counted: this.count,
      reachable: this.#reachable,
      majority: majorityOf(this.count),
      absent,
      activeView: view.active && [...view.active],
      zones: this.#zones,
      suspects: this.#suspects,
    };
  }

  /** Members that admitted many nodes never heard here, which may be invented. Empty while a majority answers. */
  get #suspects(): readonly Admitter[] {
    if (this.#options.operator !== null || this.#reachable >= this.#modules.majorityOf(this.count)) return [];
    const wasHeard = this.#wasHeard();
    const { self } = this.#modules;
    const [heard, unheard] = [new Set([self]), new Set<NodeId>()];
    for (const id of this.#list) (id === self || wasHeard(id) ? heard : unheard).add(id);
    const by = (id: NodeId): Iterable<NodeId> => this.#register.admittedBy(id);
    return admittersOf({ heard, unheard, by }, SUSPICIOUS_MIN).filter(({ id }) => id !== self);
  }

  /** What a request writes: a client's entries, or this node's statement about itself or others. */
  entriesOf({ entries, shutdown, verdict, auditEnd }: WriteRequest): readonly WriteEntry[] {
    if (auditEnd !== undefined) return [auditEndEntry(this.#modules.self, auditEnd)];
    if (verdict !== undefined) return this.#register.entriesOf(verdict, this.#wasHeard());
    if (shutdown === undefined) return fromClient(entries);
    this.#isShuttingDown ||= shutdown !== 'leaving';
    return [shutdownEntry(this.#modules.self, shutdown)];
  }

  /**
   * Runs on every tick, and checks which members are silent.
   *
   * @returns new records: that this node runs again, its zone and its suspects
   */
  sweep(): readonly SignedRecord[] {
    const { self, replica, step, presence, suspicions, isPresumed, mayWrite } = this.#modules;
    this.#hasSeenMajority ||= this.#reachesMajority;
    presence.sweep(this.#hasSeenMajority, isPresumed);
    const rumours = suspicions.look();
    if (!mayWrite()) return NOTHING;
    const isAwake = this.#isShuttingDown || !this.#register.shutdowns.has(self);
    const news = this.isMember ? [...this.zones.due, ...rumours] : [];
    const entries = [...(isAwake ? [] : [shutdownEntry(self, null)]), ...news, ...this.#tidied()];
    if (entries.length === 0) return NOTHING;
    const result = replica.write(entries, null, step.wallMs);
    return result.ok ? result.records : NOTHING;
  }

  #tidied(): readonly WriteEntry[] {
    if (this.#isTidy || this.#options.operator !== null) return [];
    // A recovery would wait for a forgotten member again if the certificate that removes the member were gone.
    if (!this.#modules.countsForQuorum()) return [];
    this.#isTidy = true;
    return this.#register.superfluous();
  }

  /** At the end of each step: applies changed certificates, and emits who starts or stops counting. */
  learn(): void {
    const { step, presence } = this.#modules;
    this.#follow();
    if (this.#partialList !== null && this.#mayEnforce(this.#partialList)) this.#enforce(this.#partialList);
    this.#outsiders.update();
    for (const { id, ...change } of presence.drainChanges())
      step.emit({ type: 'member', peer: id, ...change, members: this.count });
  }

  /** Enforces the operator's list if it was still held back as partial. A node calls this before it trusts peers. */
  enforceList(): void {
    if (this.#partialList !== null) this.#enforce(this.#partialList);
  }

  /** @returns whether the input comes from an outsider, so that the other modules must not get it */
  rejects(input: Input): boolean {
    if (!('peer' in input) || input.type === 'twin' || !this.isOutsider(input.peer)) return false;
    sometimes(true, 'a node that is no member is turned away');
    this.#outsiders.reject(input);
    return true;
  }

  /**
   * A node with the cluster's key has proved its identity.
   *
   * @returns the certificate, to be spread as a write, if one is due
   */
  meet(id: NodeId, lung: LungName): readonly SignedRecord[] {
    if (this.#options.admission === 'open' || this.#list.has(id)) return NOTHING;
    if (this.#register.hasLeft(id) || this.#register.isRevoked(id)) return NOTHING;
    const { self, replica, step, mayWrite, hasOurTime, hasMemberList } = this.#modules;
    // An admission could overrule a revocation that this node has lost.
    if (!hasMemberList()) return NOTHING;
    const refusal = this.#refusalOf(id);
    if (refusal !== null) this.#report(id, lung, refusal);
    if (refusal !== null || !mayWrite() || hasOurTime(id) === null) return NOTHING;
    if (!this.#admissions.tryAcquire(id, this.#turn, step.now)) return NOTHING;
    const result = replica.write([verdictEntry(self, id, 'admit')], null, step.wallMs);
    return result.ok ? result.records : NOTHING;
  }

  #follow(): void {
    const { self, replica, presence, suspicions } = this.#modules;
    const taken = replica.reserved.drainChanged();
    if (taken.size === 0) return;
    const changed = [...taken].filter((key) => !suspicions.read(key));
    for (const key of changed) this.zones.read(key);
    if (changed.length === 0 || this.#options.admission === 'open') return;
    const register = this.#register;
    for (const key of changed) register.read(key);
    this.#isTidy = false;
    // Most certificates of a large cluster are redundant, and rebuilding the list reads all of them.
    if (!this.#outsiders.areNamed && changed.every((key) => register.repeats(key, this.#list))) return;
    const list = register.list();
    for (const id of list) if (id !== self && !this.#list.has(id)) presence.admit(id);
    // Stored members whose certificates are missing count too, unless an operator's list leaves them out.
    const { byOperator, revoked } = register;
    const known = byOperator === null ? this.#list : Array.from(presence.known(), ({ id }) => id);
    // mutation point: dismiss-members
    for (const id of [...known, ...register.out])
      if (!list.has(id)) presence.dismiss(id, register.hasLeft(id));
    presence.setStopped(register.shutdowns);
    this.#list = list;
    always(
      byOperator !== null || ![...revoked].some((id) => list.has(id)),
      'a revoked member is not on the list',
    );
    // A member that left may come back; a revoked one may not.
    if (byOperator !== null) this.#onOperatorList(byOperator);
    else if (this.#options.operator === null && (revoked.size > 0 || this.#outsiders.areNamed))
      this.#outsiders.follow((id) => !revoked.has(id));
  }

  /** A list that changes while nobody is heard comes from the store, or from the operator. */
  #onOperatorList(list: ReadonlySet<NodeId>): void {
    const { self, contact, isHeard, hasMemberList } = this.#modules;
    const hearsNobody = ![...contact.ids()].some(isHeard);
    // Such a list would keep out every member from which a newcomer could fetch the rest.
    const isOnlyOwnAdmission = !hasMemberList() && list.size === 1 && list.has(self);
    if (this.#outsiders.areNamed || (hearsNobody && !isOnlyOwnAdmission)) this.#enforce(list);
    else this.#partialList = list;
  }

  /**
   * A newcomer gets the certificates in any order. If it enforced the first ones, it could cut off all members that
   * have the others, for good. So it waits until the list has a member that it hears, or until it has caught up.
   */
  #mayEnforce(list: ReadonlySet<NodeId>): boolean {
    const { contact, isHeard, hasCaughtUp, hasMemberList } = this.#modules;
    // Empty nodes that hear only each other count as caught up, although they may have met no member yet.
    if (hasCaughtUp() && hasMemberList()) return true;
    return [...contact.ids()].some((id) => list.has(id) && isHeard(id));
  }

  #enforce(list: ReadonlySet<NodeId>): void {
    this.#partialList = null;
    this.#outsiders.follow((id) => list.has(id));
  }

  /** Rumours do not count here: after a start, there are none yet about members across a partition. */
  get #reachesMajority(): boolean {
    const { contact, presence, view, isHeard, majorityOf } = this.#modules;
    const heard = new Set([
      ...[...contact.ids()].filter(isHeard),
      ...(view.active === null ? [] : view.urls),
    ]);
    return 1 + [...heard].filter((id) => presence.counts(id)).length >= majorityOf(this.count);
  }

  /** Whether this node ever heard a member. */
  #wasHeard(): (id: NodeId) => boolean {
    const heard = new Set(
      [...this.#modules.presence.known()].flatMap(({ id, heardAtMs }) => (heardAtMs > 0 ? id : [])),
    );
    return (id) => heard.has(id);
  }

  #refusalOf(id: NodeId): string | null {
    if (this.#options.operator !== null) return 'not_admitted';
    if (this.#list.size >= this.#options.membersMax) return 'too_many_members';
    return this.#modules.hasOurTime(id) === false ? 'wrong_clock' : null;
  }

  /** In a large cluster members with smaller ids go first; the others wait for the certificate to arrive. */
  get #turn(): number {
    const { self, isHeard } = this.#modules;
    if (this.#list.size <= this.#options.admittersMax) return 0;
    return [...this.#list].filter((member) => member < self && isHeard(member)).length;
  }

  #report(peer: NodeId, lung: LungName, reason: string): void {
    const { step } = this.#modules;
    if (step.now - this.#toldAt < TELL_EVERY_MS) return;
    this.#toldAt = step.now;
    step.emit({ type: 'refused', peer, lung, what: 'peer', reason });
  }
}
