/**
 * Divides a large difference among members after a partition heals, when several members could bring the same records.
 * The member that lacks them fetches them, each from one member at a time. Its requests to the others list the records
 * already on their way, so the others send only the rest.
 *
 * No member is trusted to deliver. It counts as a source only while its records keep arriving: what we still lack of
 * another member's records must keep shrinking, or that other member is asked for them too.
 */
import type { LungName } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { Step } from '../step.ts';
import type { CatchUp } from './catch-up.ts';
import type { Exchanged, Share } from './delta.ts';
import { FIRST_PAGE_BYTES, PAGE_GROWTH, type SyncOptions } from './options.ts';
import type { Session } from './session.ts';

export interface DonorSelectorModules {
  readonly step: Step;
  readonly replica: Replica;
  /** sessions under way that this node began */
  readonly sessions: () => Iterable<Fetching>;
  /** the usual round trip, 0 if none was measured */
  readonly rttMs: (id: NodeId, lung: LungName) => number;
}

/** What this class needs to know about a session. */
export type Fetching = Pick<Session, 'heardAt' | 'peerRoot' | 'coming' | 'throughput'> & {
  readonly start: Pick<Session['start'], 'peer' | 'lung' | 'at' | 'roots'> & {
    readonly share: Pick<Share, 'vector'>;
  };
};

/** The member that a session may begin with. */
export interface Partner {
  readonly id: NodeId;
  readonly root: Digest | null;
  readonly exchanged: Exchanged;
  readonly catchUp?: CatchUp | null;
}

/**
 * What is to be done about the difference with one member.
 *
 *   fetch     it has much that nobody is bringing us: we begin at once
 *   leave     it lacks much of what we have: it begins
 *   wait      others are bringing all that we lack
 *   either    little is lacking, or we do not know: one of the two begins
 */
export type Task = 'fetch' | 'leave' | 'wait' | 'either';

/** Decides which member sends which of the missing records. */
export class DonorSelector {
  readonly #modules: DonorSelectorModules;
  readonly #options: SyncOptions;

  constructor(modules: DonorSelectorModules, options: SyncOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  taskWith(partner: Partner): Task {
    const { exchanged } = partner;
    const { vector } = this.#modules.replica;
    if (this.#isSameRootComing(partner)) return 'wait';
    const lacking = exchanged.lackingHere(vector);
    if (lacking === null) return 'either';
    const rest = lacking.without(this.elsewhere(partner));
    const { fetchMin } = this.#options;
    if (rest.count > fetchMin) return 'fetch';
    const lackingThere = exchanged.lackingThere(vector).count;
    if (lackingThere > fetchMin) return 'leave';
    return rest.count + lackingThere === 0 && lacking.count > 0 ? 'wait' : 'either';
  }

  /** What a session that begins now has to do. @param isAlone nobody else could bring these records */
  shareOf(partner: Partner, task: Task, isAlone: boolean): Share {
    // If others are sending records, a page of one record shows what this member has and what is left for it to send.
    const isCurrent = partner.exchanged.isCurrent(partner.root);
    const isProbe = this.#isFetching(isCurrent);
    let pushesAll: boolean | undefined;
    return {
      // If the member was to fetch our records, it may have done so already. So ask before sending much.
      isCurrent: isCurrent && task !== 'leave',
      vector: this.#modules.replica.vector.clone(),
      elsewhere: () => this.elsewhere(partner),
      isBesideFetch: () => this.elsewhere(partner).count > this.#options.fetchMin,
      pageBytes: (asked) => {
        if (isAlone) return Number.POSITIVE_INFINITY;
        return isProbe && asked === 0 ? 0 : FIRST_PAGE_BYTES * PAGE_GROWTH ** asked;
      },
      // With `leave`, the member has had its time to fetch the records. Over HTTP, only its answer shows progress.
      pushMax: () => {
        pushesAll ??= task === 'leave' && partner.catchUp?.hasAdvanced(partner.exchanged) !== true;
        return pushesAll ? Number.POSITIVE_INFINITY : this.#options.fetchMin;
      },
    };
  }

  /** @param isKnown whether the partner's vector is current; if so, only sessions with an unknown `coming` count */
  #isFetching(isKnown: boolean): boolean {
    for (const session of this.#modules.sessions()) {
      const isCounted = session.coming === null || (!isKnown && session.coming.size > 0);
      if (isCounted && !this.#isLate(session, null)) return true;
    }
    return false;
  }

  /**
   * Whether this member's vector is unknown, while another member with the same root is already sending its records.
   */
  #isSameRootComing({ id, root, exchanged }: Partner): boolean {
    if (exchanged.isCurrent(root)) return false;
    for (const session of this.#modules.sessions()) {
      const { peer, roots } = session.start;
      if (peer === id || (session.peerRoot ?? roots.remote) !== root) continue;
      if (!this.#isLate(session, null) && session.coming?.size !== 0) return true;
    }
    return false;
  }

  /** Dots that this member need not send, because others are bringing them. */
  elsewhere({ id, exchanged: { seen } }: Partner): VersionVector {
    const dots = new VersionVector();
    for (const session of this.#modules.sessions()) {
      if (session.start.peer === id || session.coming === null || this.#isLate(session, seen)) continue;
      dots.join(session.coming);
    }
    return dots;
  }

  /** @param seen what another member has: a share of it must have arrived by now, or be arriving fast in bytes */
  #isLate(session: Fetching, seen: VersionVector | null): boolean {
    const { step, rttMs, replica } = this.#modules;
    const { fetchPatienceMs, fetchSignMs, fetchSilenceMs, fetchRecordMs, fetchBytesPerMs } = this.#options;
    const { start, heardAt, throughput } = session;
    const { now } = step;
    const times = step.health.multiplier;
    const usualMs = 2 * rttMs(start.peer, start.lung);
    const silenceMs = heardAt === null ? fetchSignMs : fetchSilenceMs;
    if (now - (heardAt ?? start.at) > times * silenceMs + usualMs) return true;
    const leftMs = start.at + times * fetchPatienceMs + usualMs - now;
    if (leftMs >= 0 || seen === null) return leftMs < 0;
    if (times * throughput.bytesPerMs(seen, now) >= fetchBytesPerMs) return false;
    const came = seen.without(start.share.vector).count - seen.without(replica.vector).count;
    return leftMs + times * came * fetchRecordMs < 0;
  }
}
