/**
 * The address book: where members may be, who says so, and when to dial each address next. It is pure; its callers
 * provide time, random numbers and outcomes. All times are monotonic ms.
 *
 * An address does not identify a member. An unknown node, a member with a new identity or this node itself may answer
 * there. So each successful dial reports who answered, and the node's own addresses are dropped for good.
 *
 * Members also claim who is at an address, and may lie. So a configured address is dialled in spite of claims, until a
 * member answers there. An address that was added without a member's id gets a few such checks each time. Checks that
 * nobody answers become rare, because a true claim on an address behind a firewall is never confirmed.
 *
 * The address book keeps an address while it has a claim, and keeps only the latest claims of each member. So a liar
 * can evict its own earlier claims, but not those of others.
 */
import type { NodeId } from '../../../protocol/ids.ts';
import { backedOffMs, headStartMs, scaledMs } from '../../overload.ts';
import { parseAddress } from './multiaddrs.ts';

/**
 * `configured` addresses (bootstrap) are kept for ever. `found` ones (added, or named by the peer itself) are forgotten
 * when nobody answers there. `told` ones (named by another peer) are forgotten after a few dials, and become `found`
 * when a member answers.
 */
export type AddressOrigin = 'configured' | 'found' | 'told';

/** A member that named an address or answered there; null: this node's settings or DNS. */
type Source = NodeId | null;

/** What the address book knows of one address. */
export interface Address {
  /** multiaddr as dialled; ends in `/p2p/…` only when it was added that way */
  readonly text: string;
  readonly origin: AddressOrigin;
  /** the member that last answered there, or that is claimed to be there */
  readonly peer: NodeId | null;
}

/** An address to dial now. */
export interface DueAddress extends Address {
  /** ms within which the dial must be answered */
  readonly timeoutMs: number;
  /** the least ms to wait once the other machine has accepted the connection */
  readonly backoffMs: number;
}

/** A dial that ran out of time. */
export interface DialTimeout {
  /** how long it waited after the other machine had accepted the connection; 0: that never happened */
  readonly acceptedMs: number;
}

export interface AddressBookOptions {
  /** see options.ts */
  readonly dialTimeoutsMs: readonly [number, ...number[]];
  readonly redialMinMs: number;
  readonly redialMaxMs: number;
  readonly addressForgetMs: number;
  readonly addressesMax: number;
  readonly addressesPerSourceMax: number;
}

interface Entry {
  text: string;
  origin: AddressOrigin;
  peer: NodeId | null;
  /** the member that last answered there, or whose id is configured. Claims do not change it */
  proven: NodeId | null;
  /** dials left that ignore claims; infinite for a configured address */
  checks: number;
  /** when it was first claimed; null: never */
  claimedAt: number | null;
  /** earliest time of the next check, and the pause after that check */
  checkAt: number;
  checkDelayMs: number;
  delayMs: number;
  dueAt: number;
  /** dials in a row that timed out */
  timeouts: number;
  /** see `DueAddress` */
  backoffMs: number;
  /** timeout that was enough for its last answer, ms; null: it never answered */
  enoughMs: number | null;
  readonly claims: Map<Source, Claim>;
  /** when it became worth dialling: when it was added, or when its member was lost */
  wantedAt: number;
  /** until then this node waits for the member there to dial first */
  yieldsUntil: number;
  /** random position among addresses that are due at once, so that nodes do not all dial the same one */
  readonly lot: number;
  dialing: boolean;
  /** allows one dial even though no wanted member is known to be there */
  isExplored: boolean;
  /** failed dials since a member answered there, or since it was added */
  failures: number;
}

/** What one source says about an address. */
interface Claim {
  /** when the source last said it */
  at: number;
  /** the member that is said to be there; null: nobody was named, or a dial has refuted it */
  peer: NodeId | null;
  /** dials that may still check this claim while the entry belongs to another member */
  dials: number;
  /** the source made it by announcing where it listens, and can withdraw it the same way */
  isAnnounced: boolean;
}

const GROWTH = 1.5;
/** The next answer may take 1.5 times as long as the last one. */
const ANSWER_MARGIN = 1.5;
/** Failed dials, about ten minutes of them, until an endpoint that once answered gets longer timeouts too. */
const TIMEOUTS_TRUSTED = 600;
/** One dial with each timeout except the longest. */
const TOLD_DIALS_MAX = 3;
const OWN_KEPT_MAX = 1024;
/** Longest handshake on a busy machine after a heal. If the member cannot dial, its link is delayed by this long. */
const YIELD_MS = 600;
/**
 * A claim delays the dial that checks it by this long, once. Most claims are true, and a second handshake would compete
 * with the first ones of a starting cluster. A guess: longer than the time in which the gate may replace a new link.
 */
const CLAIM_TRUSTED_MS = 3_000;
/** Longest pause between two checks, and so the longest that a lie delays a dial. A guess. */
const CHECK_DELAY_MS_MAX = 30_000;

/** All P2P addresses that this node knows, at most `addressesMax`. */
export class AddressBook {
  readonly #own: NodeId;
  readonly #rng: () => number;
  readonly #options: AddressBookOptions;
  readonly #goesSecond: (endpoint: string) => boolean;
  readonly #isWanted: (peer: NodeId | null) => boolean;
  /** by endpoint */
  readonly #entries = new Map<string, Entry>();
  readonly #ownEndpoints = new Set<string>();

  /**
   * @param goesSecond whether the node at this endpoint should dial first when both are overloaded
   * @param isWanted whether the addresses of this member are dialled; null: those where nobody has answered yet
   */
  constructor(
    own: NodeId,
    rng: () => number,
    options: AddressBookOptions,
    goesSecond: (endpoint: string) => boolean = () => false,
    isWanted: (peer: NodeId | null) => boolean = () => true,
  ) {
    this.#own = own;
    this.#rng = rng;
    this.#options = options;
    this.#goesSecond = goesSecond;
    this.#isWanted = isWanted;
  }

  /**
   * @param source who names the address
   * @param peer the member that announces it as its own; only a dial confirms that
   */
  add(
    text: string,
    origin: AddressOrigin,
    now: number,
    source: Source = null,
    peer: NodeId | null = null,
  ): 'new' | 'known' | 'own' | 'full' | 'malformed' {
    const parsed = parseAddress(text);
    if (parsed === null) return 'malformed';
    if (parsed.peer === this.#own || this.#ownEndpoints.has(parsed.endpoint)) return 'own';
    const said = parsed.peer ?? peer;
    const known = this.#entries.get(parsed.endpoint);
    if (known !== undefined) {
      const claim = this.#claim(known, source, said, now);
      if (known.origin === 'told') known.origin = origin;
      if (said !== null && said === known.peer) return 'known';
      if (said === null && known.proven !== null) return 'known';
      // Dialling a multiaddr with another member's id would fail.
      if (known.origin !== 'configured') known.text = parsed.endpoint;
      if (said === null) {
        known.checks = Math.max(known.checks, TOLD_DIALS_MAX);
        return 'known';
      }
      // The address may have a new owner. No dial would reveal that while the previous one is unwanted or connected.
      known.claimedAt ??= now;
      if (known.peer === null || !this.#isWanted(known.peer)) known.peer = said;
      else if (known.text === parsed.endpoint) claim.dials = TOLD_DIALS_MAX;
      return 'known';
    }
    const isFull = this.#entries.size >= this.#options.addressesMax;
    if (isFull && !this.#evictFor(origin, source)) return 'full';
    const isConfigured = origin === 'configured';
    const entry: Entry = {
      text,
      origin,
      peer: said,
      proven: isConfigured ? said : null,
      checks: isConfigured ? Infinity : said === null ? TOLD_DIALS_MAX : 0,
      claimedAt: isConfigured || said === null ? null : now,
      checkAt: now,
      checkDelayMs: this.#options.redialMaxMs,
      delayMs: this.#options.redialMinMs,
      dueAt: now,
      timeouts: 0,
      backoffMs: 0,
      enoughMs: null,
      claims: new Map(),
      wantedAt: now,
      yieldsUntil: -Infinity,
      lot: this.#rng(),
      dialing: false,
      isExplored: false,
      failures: 0,
    };
    this.#entries.set(parsed.endpoint, entry);
    this.#claim(entry, source, said, now);
    return 'new';
  }

  /**
   * A peer says where it listens. That replaces what it said before, so it cannot fill the address book by
   * reconnecting. A withdrawn endpoint stays if others have named it too, and goes to the other member that is said to
   * be there.
   */
  announced(peer: NodeId, endpoints: readonly string[], now: number): void {
    if (endpoints.length === 0) return;
    for (const [endpoint, entry] of this.#entries) {
      const isWithdrawn = entry.claims.get(peer)?.isAnnounced === true && !endpoints.includes(endpoint);
      if (isWithdrawn && !entry.dialing) withdraw(entry, peer);
    }
    this.#dropUnclaimed();
    for (const endpoint of endpoints) {
      const isNew = this.#entries.get(endpoint)?.claims.has(peer) !== true;
      this.add(endpoint, 'found', now, peer, peer);
      const claim = this.#entries.get(endpoint)?.claims.get(peer);
      if (isNew && claim !== undefined) claim.isAnnounced = true;
    }
  }

  /**
   * Addresses to dial now, at most `max`, and never two of one peer at once. Peers for which `connected` holds are not
   * dialled.
   *
   * @param untriedMax limit of running dials to endpoints where nobody has answered yet
   */
  claimDue(
    now: number,
    max: number,
    connected: (peer: NodeId) => boolean,
    multiplier = 1,
    untriedMax = Infinity,
  ): readonly DueAddress[] {
    const busy = new Set<NodeId>();
    let untried = 0;
    for (const entry of this.#entries.values()) {
      if (!entry.dialing) continue;
      const owner = ownerOf(entry);
      if (owner !== null) busy.add(owner);
      if (entry.enoughMs === null) untried += 1;
    }
    const due = [...this.#entries.values()]
      .filter((entry) => (this.#nextDialAt(entry, connected, multiplier) ?? Infinity) <= now)
      .sort((a, b) => a.dueAt - b.dueAt || a.lot - b.lot);
    const taken: DueAddress[] = [];
    for (const entry of due) {
      if (taken.length >= max) break;
      const owner = ownerOf(entry);
      if (owner !== null && busy.has(owner)) continue;
      const isUntried = entry.enoughMs === null;
      if (isUntried && untried >= untriedMax) continue;
      if (isUntried) untried += 1;
      if (owner !== null) busy.add(owner);
      const isCheck = isPaced(entry) && !this.#isNeeded(entry, connected);
      if (isCheck) {
        entry.checkAt = now + this.#jittered(entry.checkDelayMs);
        entry.checkDelayMs = Math.min(2 * entry.checkDelayMs, CHECK_DELAY_MS_MAX);
      }
      entry.dialing = true;
      entry.checks = Math.max(0, entry.checks - 1);
      entry.isExplored = false;
      for (const claim of entry.claims.values()) claim.dials = Math.max(0, claim.dials - 1);
      entry.dueAt = now + this.#jittered(scaledMs(entry.delayMs, multiplier));
      // Checks are too rare to try each timeout in turn.
      const timeoutMs = isCheck ? Math.max(...this.#options.dialTimeoutsMs) : this.#timeoutMs(entry);
      taken.push({
        text: entry.text,
        origin: entry.origin,
        peer: entry.peer,
        timeoutMs,
        backoffMs: entry.backoffMs,
      });
    }
    return taken;
  }

  /** @returns the earliest time at which an address will be due, null when there is nothing to dial */
  nextDueAt(connected: (peer: NodeId) => boolean, multiplier = 1): number | null {
    let next: number | null = null;
    for (const entry of this.#entries.values()) {
      const dueAt = this.#nextDialAt(entry, connected, multiplier);
      if (dueAt !== null && (next === null || dueAt < next)) next = dueAt;
    }
    return next;
  }

  /**
   * This member answered at this address.
   * @param answeredMs how long its answer took; null when it was not measured
   */
  proven(text: string, peer: NodeId, now: number, answeredMs: number | null): void {
    const entry = this.#entryOf(text);
    if (entry === undefined) return;
    if (answeredMs !== null) entry.enoughMs = this.#enoughFor(answeredMs * ANSWER_MARGIN);
    entry.peer = entry.proven = peer;
    for (const claim of entry.claims.values()) {
      claim.dials = 0;
      if (claim.peer !== peer) claim.peer = null;
    }
    entry.dialing = false;
    entry.timeouts = 0;
    entry.backoffMs = 0;
    entry.failures = 0;
    if (entry.origin === 'told') entry.origin = 'found';
    this.#claim(entry, peer, peer, now);
    entry.delayMs = this.#options.redialMinMs;
    entry.dueAt = now + this.#jittered(entry.delayMs);
  }

  /** @param timeout null: it failed for another reason. Otherwise the endpoint may be distant, or its process slow */
  failed(text: string, now: number, timeout: DialTimeout | null): void {
    const entry = this.#entryOf(text);
    if (entry === undefined) return;
    entry.dialing = false;
    entry.failures += 1;
    if (entry.origin === 'told' && entry.failures >= TOLD_DIALS_MAX) {
      const endpoint = parseAddress(text)?.endpoint;
      if (endpoint !== undefined) this.#entries.delete(endpoint);
      return;
    }
    if (timeout !== null) entry.timeouts += 1;
    entry.backoffMs = backedOffMs(timeout?.acceptedMs ?? 0);
    entry.delayMs = Math.min(entry.delayMs * GROWTH, this.#options.redialMaxMs);
    entry.dueAt = Math.max(entry.dueAt, now);
  }

  /** The last dial was given up early and proves nothing. The next one is due at once. */
  again(text: string, now: number): void {
    const entry = this.#entryOf(text);
    if (entry === undefined) return;
    entry.dialing = false;
    entry.dueAt = entry.checkAt = now;
  }

  /** The dial reached this node itself. */
  ownedByUs(text: string): void {
    const parsed = parseAddress(text);
    if (parsed === null) return;
    this.#entries.delete(parsed.endpoint);
    if (this.#ownEndpoints.size < OWN_KEPT_MAX) this.#ownEndpoints.add(parsed.endpoint);
  }

  /**
   * The network may have healed. Tries the addresses of this peer (null: all addresses) within `redialMinMs`, or later
   * when this node is overloaded.
   */
  hurry(peer: NodeId | null, now: number, multiplier = 1): void {
    for (const entry of this.#entries.values()) {
      if (peer !== null && entry.peer !== peer) continue;
      // `forget` may not have run for a long time while the member was connected.
      const own = peer === null ? undefined : entry.claims.get(peer);
      if (own !== undefined) own.at = now;
      if (peer !== null && ownerOf(entry) === peer) entry.wantedAt = now;
      entry.checkAt = now;
      entry.delayMs = this.#options.redialMinMs;
      entry.dueAt = Math.min(entry.dueAt, now + this.#jittered(scaledMs(entry.delayMs, multiplier)) / 2);
    }
  }

  /**
   * This member and this node have both noticed that they can reach each other again. If both dialled now, they would
   * pay for two handshakes and keep one. So the one that goes second waits.
   */
  yieldTo(peer: NodeId, now: number): void {
    for (const [endpoint, entry] of this.#entries)
      if (ownerOf(entry) === peer && this.#goesSecond(endpoint)) entry.yieldsUntil = now + YIELD_MS;
  }

  /** What a connected member has said about itself stays. Hearsay about it expires. */
  forget(now: number, connected: (peer: NodeId) => boolean): void {
    for (const { peer, claims } of this.#entries.values()) {
      for (const [source, claim] of claims) {
        const isAboutItself = source === peer || source === claim.peer;
        if (source !== null && isAboutItself && connected(source)) claim.at = now;
        if (claim.at < now - this.#options.addressForgetMs) claims.delete(source);
      }
    }
    this.#dropUnclaimed();
  }

  /**
   * Allows one dial of an address that is configured, or where nobody has answered: the one that failed least often.
   */
  explore(connected: (peer: NodeId) => boolean): void {
    const unknown = [...this.#entries.values()].filter((entry) => {
      const owner = ownerOf(entry);
      return !entry.dialing && (owner === null || (entry.origin === 'configured' && !connected(owner)));
    });
    const [first] = unknown.toSorted((a, b) => a.failures - b.failures || a.lot - b.lot);
    if (first !== undefined) first.isExplored = true;
  }

  /** Oldest first. */
  list(): readonly Address[] {
    return [...this.#entries.values()].map(({ text, origin, peer }) => ({ text, origin, peer }));
  }

  /** Addresses that are said to be this member's. Latest first, because a member rarely returns to an earlier one. */
  addressesOf(peer: NodeId): readonly string[] {
    return [...this.#entries.values()]
      .flatMap((entry) => (entry.peer === peer ? [entry.text] : []))
      .toReversed();
  }

  /** Endpoints where this member has answered, then those that only it has announced. Latest first. */
  ownEndpointsOf(peer: NodeId): readonly string[] {
    return [...this.#entries]
      .filter(([, { claims }]) => claims.get(peer)?.peer === peer)
      .toReversed()
      .toSorted(([, a], [, b]) => Number(b.proven === peer) - Number(a.proven === peer))
      .map(([endpoint]) => endpoint);
  }

  /** The members of which an address is known for sure: they answered there, or it is configured with their id. */
  located(): ReadonlySet<NodeId> {
    return new Set([...this.#entries.values()].flatMap(({ proven }) => proven ?? []));
  }

  /** Records or renews a claim, and drops the oldest ones of a member that has too many. */
  #claim(entry: Entry, source: Source, peer: NodeId | null, now: number): Claim {
    const claim = entry.claims.get(source) ?? { at: now, peer, dials: 0, isAnnounced: false };
    claim.at = now;
    claim.peer = peer ?? claim.peer;
    entry.claims.set(source, claim);
    if (source === null) return claim;
    const claimed = [...this.#entries.values()].filter(({ claims }) => claims.has(source));
    claimed.sort((a, b) => (a.claims.get(source)?.at ?? 0) - (b.claims.get(source)?.at ?? 0));
    for (const { claims } of claimed.slice(0, -this.#options.addressesPerSourceMax)) claims.delete(source);
    this.#dropUnclaimed();
    return claim;
  }

  #dropUnclaimed(): void {
    for (const [endpoint, { claims, origin, dialing }] of this.#entries)
      if (claims.size === 0 && origin !== 'configured' && !dialing) this.#entries.delete(endpoint);
  }

  /** @returns null when it needs no dial */
  #nextDialAt(entry: Entry, connected: (peer: NodeId) => boolean, multiplier: number): number | null {
    const { dialing, proven, checks, claimedAt, checkAt } = entry;
    if (dialing) return null;
    if (this.#isNeeded(entry, connected)) return this.#dueAt(entry, multiplier);
    if (checks === 0 || claimedAt === null || !this.#isMissed(entry, proven, connected)) return null;
    const dueAt = Math.max(this.#dueAt(entry, multiplier), claimedAt + CLAIM_TRUSTED_MS);
    return isPaced(entry) ? Math.max(dueAt, checkAt) : dueAt;
  }

  /** Whether a missing member is said to be there. */
  #isNeeded(entry: Entry, connected: (peer: NodeId) => boolean): boolean {
    if (this.#isMissed(entry, entry.peer, connected)) return true;
    for (const { peer, dials } of entry.claims.values())
      if (dials > 0 && peer !== null && this.#isWanted(peer) && !connected(peer)) return true;
    return false;
  }

  #isMissed({ isExplored }: Entry, peer: NodeId | null, connected: (peer: NodeId) => boolean): boolean {
    return !(peer !== null && connected(peer)) && (isExplored || this.#isWanted(peer));
  }

  /**
   * An endpoint that answered before keeps the timeout that was enough then, because a cut is more likely than a move.
   * Other endpoints get each timeout in turn.
   */
  #timeoutMs({ enoughMs, timeouts }: Entry): number {
    if (enoughMs !== null && timeouts < TIMEOUTS_TRUSTED) return enoughMs;
    const { dialTimeoutsMs } = this.#options;
    return dialTimeoutsMs[timeouts % dialTimeoutsMs.length] ?? dialTimeoutsMs[0];
  }

  /** When both nodes of a pair are overloaded, one of them gets a head start. */
  #dueAt({ text, dueAt: plannedAt, wantedAt, yieldsUntil }: Entry, multiplier: number): number {
    const dueAt = Math.max(plannedAt, yieldsUntil);
    const startMs = headStartMs(multiplier);
    if (startMs === 0 || wantedAt + startMs <= dueAt) return dueAt;
    return this.#goesSecond(parseAddress(text)?.endpoint ?? text) ? wantedAt + startMs : dueAt;
  }

  #enoughFor(ms: number): number {
    const sorted = this.#options.dialTimeoutsMs.toSorted((a, b) => a - b);
    return sorted.find((timeoutMs) => timeoutMs >= ms) ?? Math.max(...sorted);
  }

  #entryOf(text: string): Entry | undefined {
    const parsed = parseAddress(text);
    return parsed === null ? undefined : this.#entries.get(parsed.endpoint);
  }

  /** Half of the delay is random, so that two nodes do not keep dialling each other at the same moment. */
  #jittered(delayMs: number): number {
    return delayMs * (0.5 + 0.5 * this.#rng());
  }

  /** Drops the stalest address of the largest share. Hearsay gets room only if that makes the shares more equal. */
  #evictFor(origin: AddressOrigin, source: Source): boolean {
    const loose = [...this.#entries.values()].filter(
      (entry) => entry.origin !== 'configured' && !entry.dialing,
    );
    const evicted = toEvict(loose, origin === 'told' ? source : undefined);
    const endpoint = evicted && parseAddress(evicted.text)?.endpoint;
    return endpoint !== undefined && this.#entries.delete(endpoint);
  }
}

/** The address goes to another member that is said to be there, preferably one that says so itself. */
function withdraw(entry: Entry, peer: NodeId): void {
  entry.claims.delete(peer);
  if (entry.peer !== peer || entry.origin === 'configured') return;
  if (entry.proven === peer) entry.proven = null;
  const others = [...entry.claims].filter(([, claim]) => claim.peer !== null && claim.peer !== peer);
  const next = others.find(([source, claim]) => source === claim.peer) ?? others.at(-1);
  entry.peer = next?.[1].peer ?? peer;
}

/**
 * The stalest entry of the largest shares. An entry with several claims is in the share of the source that has the
 * fewest, so a liar with a large share cannot endanger it by repeating it.
 *
 * @param teller if given, there is none unless replacing it by an address of this source makes the shares more equal
 */
function toEvict(entries: readonly Entry[], teller?: Source): Entry | undefined {
  const counts = new Map<Source, number>();
  const countOf = (source: Source): number => counts.get(source) ?? 0;
  for (const { claims } of entries)
    for (const source of claims.keys()) counts.set(source, countOf(source) + 1);
  const shares = Map.groupBy(entries, ({ claims }) => leastBy(claims.keys(), countOf) ?? null);
  const most = Math.max(...[...shares.values()].map(({ length }) => length));
  if (teller !== undefined && most <= (shares.get(teller)?.length ?? 0) + 1) return undefined;
  const candidates = [...shares.values()].flatMap((share) => (share.length === most ? share : []));
  return leastBy(candidates, ({ claims }) => Math.max(...[...claims.values()].map(({ at }) => at)));
}

/** The first item with the lowest rank. */
function leastBy<T>(items: Iterable<T>, rankOf: (item: T) => number): T | undefined {
  let least: T | undefined;
  let lowest = Infinity;
  for (const item of items) {
    const rank = rankOf(item);
    if (rank >= lowest) continue;
    least = item;
    lowest = rank;
  }
  return least;
}

/** The member whose other dials and whose head start this address waits for. */
function ownerOf({ peer, proven, checks }: Entry): NodeId | null {
  return checks > 0 ? proven : peer;
}

/** Whether its checks become rare. Exploring is rare already, and a member that answered there must be found soon. */
function isPaced({ proven, isExplored }: Entry): boolean {
  return proven === null && !isExplored;
}
