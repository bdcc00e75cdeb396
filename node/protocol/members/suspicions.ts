/**
 * Health by rumour: how a node of a large cluster knows which members are down, although it watches only a few of them
 * (ADR 67). This is SWIM's suspicion and refutation. The rumours are signed records (suspects.ts), so both lungs carry
 * them, anti-entropy repairs them, and nobody can forge them. An idle cluster writes none.
 *
 *   a watcher hears nothing of a member    →  it signs a suspicion that names the member's incarnation
 *   two such suspicions stand for a while  →  everybody considers the member down
 *   the member rewrites its own record  →  it has a new incarnation, and all suspicions of the old one are void
 *
 * A member that is down still counts for `w=`.
 *
 * @see Das, Gupta, Motivala: SWIM, DSN 2002, section 4.2
 */
import type { NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { WriteEntry } from '../state/write.ts';
import type { Step } from '../step.ts';
import { CONFIRMATIONS, DOUBLINGS_MAX, type MembershipOptions } from './options.ts';
import { SUSPECTS_MAX, suspectsEntry, suspectsIn, watcherAt, type Suspects } from './suspects.ts';

export interface SuspicionsModules {
  readonly self: NodeId;
  readonly step: Step;
  readonly replica: Pick<Replica, 'live'>;
  readonly view: {
    /** null: the cluster is small, and nobody needs rumours */
    readonly active: ReadonlySet<NodeId> | null;
    hasAddress(id: NodeId): boolean;
    /** another member is down now, or up again */
    invalidate(): void;
  };
  readonly members: {
    /** grows whenever the answers below change */
    readonly version: number;
    known(): Iterable<{ readonly id: NodeId; readonly counts: boolean }>;
    hasStopped(id: NodeId): boolean;
    /** a new record signed by it has arrived */
    revive(id: NodeId): void;
  };
  /** it was heard lately, over either lung */
  readonly isHeard: (id: NodeId) => boolean;
}

/** This node could not reach a member. Times are ms, monotonic. */
interface Mark {
  readonly incarnation: number;
  /** the member is not tried again before this time, even if it refutes */
  readonly until: number;
  /** this node reached nobody at that time, so the fault may have been its own */
  readonly wasAlone: boolean;
}

/** A watcher signs nothing if this many others have. One more than needed, because one of them may withdraw. */
const SUSPICIONS_ENOUGH = CONFIRMATIONS + 1;

/** Signs suspicions and refutations, and derives from the members' records who is down. */
export class Suspicions {
  readonly #modules: SuspicionsModules;
  readonly #options: MembershipOptions;
  /** each member's record; its sequence is the member's incarnation */
  readonly #records = new Map<NodeId, { readonly incarnation: number; readonly suspects: Suspects }>();
  /** the `members.version` from which the next three fields were built; null: a record has changed since */
  #indexed: number | null = null;
  #listed: ReadonlySet<NodeId> = new Set();
  /** members that have been silent for too long to count */
  #absent: readonly NodeId[] = [];
  /** by suspect, the members whose suspicion holds */
  #accusers = new Map<NodeId, NodeId[]>();
  /** since when enough watchers have agreed on this incarnation */
  #confirmed = new Map<NodeId, { readonly incarnation: number; readonly since: number }>();
  readonly #silentSince = new Map<NodeId, number>();
  readonly #marks = new Map<NodeId, Mark>();
  /** how often a member was marked since this node heard it */
  readonly #times = new Map<NodeId, number>();
  #down: ReadonlySet<NodeId> = new Set();
  #signedAt = -Infinity;

  constructor(modules: SuspicionsModules, options: MembershipOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** As of the last `look`. */
  isSuspected(id: NodeId): boolean {
    return this.#down.has(id);
  }

  /** The records of this reserved key have changed. @returns whether it is a key with suspects */
  read(key: string): boolean {
    const { replica, view, members } = this.#modules;
    const watcher = watcherAt(key);
    if (watcher === null) return false;
    const [record] = replica.live(key);
    const incarnation = record?.dot.sequence ?? 0;
    // The view is chosen after the store is loaded, so an old record revives nobody.
    if (view.active !== null && incarnation > this.#incarnationOf(watcher)) members.revive(watcher);
    this.#records.set(watcher, { incarnation, suspects: suspectsIn(record?.value ?? null) });
    this.#indexed = null;
    return true;
  }

  /**
   * With every tick: judges the watched members and the rumours.
   *
   * @returns what this node must sign: new suspicions, a withdrawal, or a refutation
   */
  look(): readonly WriteEntry[] {
    const { self, step, view, isHeard } = this.#modules;
    if (view.active === null) {
      this.#marks.clear();
      return [];
    }
    const isAlone = ![...view.active].some(isHeard);
    this.#index();
    this.#unmark();
    this.#mark(view.active, isAlone);
    this.#judge();
    const quietMs = step.now - this.#signedAt;
    // A node that reaches nobody accuses nobody.
    if (isAlone || quietMs < this.#options.rumourEveryMs) return [];
    const accusers = this.#accusers.get(self)?.length ?? 0;
    const mustRefute =
      accusers >= CONFIRMATIONS || (accusers > 0 && quietMs >= this.#options.refuteOneEveryMs);
    const suspects = this.#suspects();
    if (!mustRefute && this.#isSigned(suspects)) return [];
    this.#signedAt = step.now;
    return [suspectsEntry(self, suspects)];
  }

  #incarnationOf(id: NodeId): number {
    return this.#records.get(id)?.incarnation ?? 0;
  }

  /**
   * A suspicion holds if watcher and suspect are both members, and it names the suspect's current incarnation. A
   * suspicion of a future incarnation could not be refuted.
   */
  #index(): void {
    const { self, members } = this.#modules;
    if (this.#indexed === members.version) return;
    this.#indexed = members.version;
    const known = [...members.known()];
    this.#listed = new Set([self, ...known.map(({ id }) => id)]);
    const absent = known.flatMap(({ id, counts }) => (counts || members.hasStopped(id) ? [] : id)).sort();
    // Each node starts after its own id, so that together they name more than one record holds.
    this.#absent = [...absent.filter((id) => id > self), ...absent.filter((id) => id < self)];
    this.#accusers = new Map();
    for (const watcher of this.#listed) {
      for (const [id, incarnation] of this.#records.get(watcher)?.suspects ?? []) {
        if (!this.#listed.has(id) || incarnation !== this.#incarnationOf(id)) continue;
        const accusers = this.#accusers.get(id);
        if (accusers === undefined) this.#accusers.set(id, [watcher]);
        else accusers.push(watcher);
      }
    }
  }

  #unmark(): void {
    const { step, view, isHeard } = this.#modules;
    const isBack = [...this.#marks].some(([id, { wasAlone }]) => wasAlone && isHeard(id));
    for (const [id, { incarnation, until, wasAlone }] of this.#marks) {
      const hasRefuted = this.#incarnationOf(id) !== incarnation && step.now >= until;
      const isVoid = (isBack && wasAlone) || (!this.#listed.has(id) && !view.hasAddress(id));
      if (isHeard(id) || hasRefuted || isVoid) this.#marks.delete(id);
      if (isVoid) this.#times.delete(id);
    }
  }

  #mark(watched: ReadonlySet<NodeId>, wasAlone: boolean): void {
    const { step, members, view, isHeard } = this.#modules;
    const { suspectAfterMs, suspectUnfoundAfterMs } = this.#options;
    for (const id of this.#silentSince.keys()) if (!watched.has(id)) this.#silentSince.delete(id);
    for (const id of watched) {
      if (isHeard(id)) this.#times.delete(id);
      if (isHeard(id) || members.hasStopped(id) || this.#marks.has(id)) {
        this.#silentSince.delete(id);
        continue;
      }
      const since = this.#silentSince.get(id) ?? step.now;
      this.#silentSince.set(id, since);
      const timeoutMs = step.scaledMs(view.hasAddress(id) ? suspectAfterMs : suspectUnfoundAfterMs);
      if (step.now - since < timeoutMs) continue;
      const times = this.#times.get(id) ?? 0;
      this.#times.set(id, Math.min(times + 1, DOUBLINGS_MAX));
      const until = step.now + suspectAfterMs * 2 ** times;
      this.#marks.set(id, { incarnation: this.#incarnationOf(id), until, wasAlone });
    }
  }

  #judge(): void {
    const { self, step, view, isHeard } = this.#modules;
    const down = new Set(this.#marks.keys());
    const before = this.#confirmed;
    const timeoutMs = step.scaledMs(this.#options.refuteWithinMs);
    this.#confirmed = new Map();
    for (const [id, accusers] of this.#accusers) {
      if (id === self || accusers.length < CONFIRMATIONS) continue;
      const incarnation = this.#incarnationOf(id);
      const known = before.get(id);
      const confirmed = known?.incarnation === incarnation ? known : { incarnation, since: step.now };
      this.#confirmed.set(id, confirmed);
      const wasDown = confirmed === known && this.#down.has(id);
      if ((wasDown || step.now - confirmed.since >= timeoutMs) && !isHeard(id)) down.add(id);
    }
    if (down.size !== this.#down.size || [...down].some((id) => !this.#down.has(id))) view.invalidate();
    this.#down = down;
  }

  /**
   * The suspicions that this node's record should have: those that it has signed and that still hold, and new ones.
   * Nobody watches an absent member, so all nodes keep it suspected. Otherwise a newcomer would count it.
   */
  #suspects(): Suspects {
    const { self, isHeard } = this.#modules;
    const isSigned = (id: NodeId): boolean => this.#accusers.get(id)?.includes(self) ?? false;
    const isNeeded = (id: NodeId): boolean =>
      this.#listed.has(id) && (this.#accusers.get(id)?.length ?? 0) < SUSPICIONS_ENOUGH;
    const signed = [...(this.#records.get(self)?.suspects.keys() ?? [])].filter(isSigned);
    const marked = [...this.#marks].flatMap(([id, mark]) =>
      mark.incarnation === this.#incarnationOf(id) ? id : [],
    );
    const ids = new Set([...signed, ...[...marked, ...this.#absent].filter(isNeeded)]);
    const kept = [...ids].filter((id) => !isHeard(id)).slice(0, SUSPECTS_MAX);
    return new Map(kept.map((id) => [id, this.#incarnationOf(id)]));
  }

  /** Whether this node's record already says this. Void suspicions in it do no harm, and are no reason to write. */
  #isSigned(suspects: Suspects): boolean {
    const { self, isHeard } = this.#modules;
    const signed: Suspects = this.#records.get(self)?.suspects ?? new Map();
    const isWrong = [...signed].some(
      ([id, incarnation]) => this.#incarnationOf(id) === incarnation && isHeard(id),
    );
    return !isWrong && [...suspects].every(([id, incarnation]) => signed.get(id) === incarnation);
  }
}
