/**
 * A node whose store lost records takes part in anti-entropy only, until it has them again (loss.ts). Reads are refused
 * because they could show an older value, or none. Writes are refused because they could silently replace a value that
 * the node has lost. Until the node has healed, the store remembers the loss, and errors name it.
 *
 * Healing ends at once when the missing records arrive, or signed records that replace them. Otherwise members must
 * vouch that nothing is missing, by having the same root. A single member could lie, so a majority must vouch. A member
 * that is healing itself cannot vouch: it may have lost the same records. The majority is counted for each missing dot,
 * because a member that was once away has never seen the records that were overwritten meanwhile.
 *
 * Under steady writes the roots are never equal. A member then vouches when version vectors show that both sides have
 * caught up with each other (sync/stability.ts).
 */
import { NodeHealingError } from '../errors.ts';
import type { Clock, Logger, StoreFault } from '../ports.ts';
import type { LatticeEvent, LinkState } from '../protocol/events.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { Loss } from '../protocol/state/loss.ts';
import type { PeerReport, StateView } from '../protocol/read-view.ts';
import { VersionVector } from '../protocol/state/version-vector.ts';
import { describeFault } from './restore.ts';

/**
 * Pause between two comparisons with members' roots. A guess: below the interval of the heartbeats that bring the
 * roots.
 */
const LOOK_MS = 100;
/**
 * For this long, a majority of all members must vouch; after that, a majority of the reachable ones. Otherwise members
 * that are gone for good would keep this node from serving. A guess: a member that restarts is back by then.
 */
const ABSENT_COUNT_MS = 30_000;
/** However few members are reachable, a single one is not enough, unless the cluster has only one other. */
const VOUCHING_MIN = 2;
/** If the store lost its list of members, the node waits this long for them. A guess: links are up after 2 s. */
const STRANGERS_MS = 3_000;

interface Member extends Pick<PeerReport, 'id' | 'root' | 'isHealing' | 'seen' | 'stableSerial'> {
  readonly p2p: { readonly state: LinkState };
  readonly http: { readonly state: LinkState };
}

/** One round of catching up with a member. */
interface Round {
  /** our last serial when it began */
  readonly serial: number;
  /** the missing dots that the member had not seen then; null in the first round */
  readonly unseen: VersionVector | null;
}

/** What healing compares, and what it calls when it ends. */
export interface StoreRepairModules {
  readonly state: StateView;
  readonly peers: () => readonly Member[];
  /** members that count, this one excluded */
  readonly others: () => number;
  /** resolves with true once everything is durable */
  readonly settled: () => boolean | Promise<boolean>;
  /** makes the store forget the loss */
  readonly clearDamage: () => Promise<void>;
  readonly healed: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Refuses clients while the store lacks records, and decides when it has them again. */
export class StoreRepair {
  readonly #modules: StoreRepairModules;
  readonly #loss: Loss | null;
  #reason: string | null;
  #cancel: () => void = () => {};
  #isEnding = false;
  /** members that had our root or caught up since the start, each with the missing dots that it had not seen */
  readonly #vouching = new Map<NodeId, VersionVector>();
  readonly #rounds = new Map<NodeId, Round>();
  readonly #since: number;

  /** @param lost what the store lost; null: there is nothing to heal */
  constructor(
    modules: StoreRepairModules,
    lost: { readonly loss: Loss; readonly faults: readonly StoreFault[] } | null,
  ) {
    this.#modules = modules;
    this.#since = modules.clock.monotonicMs();
    this.#loss = lost?.loss ?? null;
    this.#reason =
      lost === null
        ? null
        : `the store lost records (${told(lost.faults)}); waiting for a member that has them, ` +
          'or for most members to confirm that nothing is missing';
  }

  /** What the store lost; null: nothing. */
  get loss(): Loss | null {
    return this.#loss;
  }

  /** Why the node is not ready; null when it is. */
  get reason(): string | null {
    return this.#reason;
  }

  /** @throws NodeHealingError */
  assertOver(): void {
    const refusal = this.refusal();
    if (refusal !== null) throw refusal;
  }

  /** Why reads and writes are refused; null: they are not. */
  refusal(): NodeHealingError | null {
    return this.#reason === null ? null : new NodeHealingError(this.#reason);
  }

  start(): void {
    if (this.#reason === null) return;
    this.#cancel();
    this.#cancel = this.#modules.clock.after(LOOK_MS, () => {
      if (this.#isMadeGood(null)) void this.#end();
      this.start();
    });
  }

  stop(): void {
    this.#cancel();
    this.#cancel = () => {};
  }

  /**
   * A reconciliation that ended with equal roots is enough, even if the next write changes a root before the next
   * comparison.
   */
  observe(event: LatticeEvent): void {
    if (this.#reason === null || event.type !== 'reconciliation' || event.outcome !== 'equal') return;
    if (this.#isMadeGood(event.peer)) void this.#end();
  }

  /** @param equal a member whose root equalled ours a moment ago */
  #isMadeGood(equal: NodeId | null): boolean {
    const { state, peers, clock } = this.#modules;
    const loss = this.#loss;
    if (loss === null || loss.isMadeGoodIn(state)) return true;
    const root = state.root();
    const there = peers().filter(({ p2p, http }) => p2p.state === 'alive' || http.state === 'alive');
    for (const member of there) {
      const { id, isHealing, root: theirs, seen } = member;
      const isEqual = isHealing === false && (id === equal || theirs === root);
      const unseen = isEqual ? loss.unseenBy(state, seen) : this.#catchUp(member, loss);
      if (unseen !== null) this.#vouching.set(id, unseen.intersection(this.#vouching.get(id) ?? unseen));
    }
    const waitedMs = clock.monotonicMs() - this.#since;
    if (loss.seen === null && waitedMs < STRANGERS_MS) return false;
    const known = this.#modules.others();
    const others = waitedMs < ABSENT_COUNT_MS ? Math.max(known, there.length) : there.length;
    const need = Math.max(Math.floor(others / 2) + 1, Math.min(VOUCHING_MIN, known));
    // mutation point: enough-vouch
    return isEachSeen([...this.#vouching.values()], need);
  }

  /**
   * Both sides must catch up twice while the member is sound. The first round may fetch many pages, and misses a key
   * that is overwritten between two of them. The second round fetches the new value.
   *
   * @returns `Round.unseen` if a round has just ended, else null
   */
  #catchUp({ id, isHealing, seen, stableSerial }: Member, loss: Loss): VersionVector | null {
    const { state } = this.#modules;
    const round = isHealing === false ? this.#rounds.get(id) : undefined;
    if (round !== undefined && stableSerial <= round.serial) return null;
    const unseen = round === undefined ? null : loss.unseenBy(state, seen);
    this.#rounds.set(id, { serial: state.lastSerial, unseen });
    return round?.unseen ?? null;
  }

  /** First the recovered records become durable, then the store forgets the loss, then the node serves. */
  async #end(): Promise<void> {
    if (this.#isEnding) return;
    this.#isEnding = true;
    try {
      if (!(await this.#modules.settled())) return;
      await this.#modules.clearDamage();
      this.#reason = null;
      this.stop();
      this.#modules.healed();
      this.#modules.logger.info('healed: all records that the store had lost are restored', {
        tag: 'RECONCILIATION',
      });
    } catch (error) {
      this.#modules.logger.warn('the store failed; healing will continue when it works again', {
        error: String(error),
      });
    } finally {
      this.#isEnding = false;
    }
  }
}

/** Whether at least `need` members have seen each dot. @param unseen the dots that each member has not seen */
function isEachSeen(unseen: readonly VersionVector[], need: number): boolean {
  if (unseen.length < need) return false;
  /** at position n: the dots that more than n members have not seen */
  const levels = Array.from({ length: unseen.length - need + 1 }, () => new VersionVector());
  for (let dots of unseen) {
    for (const level of levels) {
      const again = dots.intersection(level);
      level.join(dots);
      dots = again;
    }
  }
  return levels.at(-1)?.size === 0;
}

/** Faults named in an answer. Further ones are counted; the log names all. */
const NAMED_MAX = 5;
const NAME_CHARS_MAX = 80;

function told(faults: readonly StoreFault[]): string {
  const named = faults.slice(0, NAMED_MAX).map((fault) => {
    const { serial, record_key: key, detail } = describeFault(fault);
    return key === null
      ? serial === null
        ? detail
        : `serial ${serial}`
      : `key ${JSON.stringify(key.slice(0, NAME_CHARS_MAX))}`;
  });
  const more = faults.length - named.length;
  return `${faults.length} faults: ${named.join('; ')}${more > 0 ? `; and ${more} more` : ''}`;
}
