/**
 * The redial loop. libp2p's own reconnecting backs off for tens of seconds. After a cut this loop finds a peer again
 * within about a second, for as long as the node lives, with a limited number of dials at a time.
 */
import type { Clock, Logger } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { UnreachableLog } from '../../unreachable-log.ts';
import type { AddressBook, DialTimeout, DueAddress } from './address-book.ts';
import { atOnce, scaledMs, untriedAtOnce } from '../../overload.ts';
import type { Health } from '../../overload.ts';

/** Who answered a dial. `answeredMs`: until its first bytes; null: not measured. */
export type DialOutcome =
  /** the member is connected now, or was already connected through another address */
  | { readonly kind: 'member'; readonly peer: NodeId; readonly answeredMs: number | null }
  | { readonly kind: 'self' }
  | { readonly kind: 'failed'; readonly reason: string; readonly timeout: DialTimeout | null };

export interface DialerModules {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly book: AddressBook;
  /**
   * Dials once; never rejects. Calls `accepted` when the other machine has accepted the connection. Fails when
   * `abandoned` is aborted.
   */
  readonly dial: (address: DueAddress, accepted: () => void, abandoned: AbortSignal) => Promise<DialOutcome>;
  readonly connected: (peer: NodeId) => boolean;
  /** number of connections, inbound or outbound, that are not links yet */
  readonly becoming: () => number;
  /** number of links */
  readonly links: () => number;
  readonly health: Health;
}

/** A dial that the other machine has not accepted yet. */
interface SilentDial {
  readonly startedAt: number;
  readonly abandon: () => void;
}

const TAG = 'LATTICE_P2P';

/** Dials what the address book says is due, and reports each outcome to it. */
export class Dialer {
  readonly #modules: DialerModules;
  readonly #dialsMax: number;
  #underWay = 0;
  /** running dials that the other machine has accepted, or may accept at any moment. Only they cost processor time */
  #costly = 0;
  /** by address */
  readonly #silent = new Map<string, SilentDial>();
  /** addresses whose last dial was abandoned. Their next dial is not abandoned */
  readonly #abandoned = new Set<string>();
  /** for each running dial, whether it has reached a member that is already connected */
  readonly #isOccupied = new Map<string, boolean>();
  readonly #unreachable: UnreachableLog;
  #running = false;
  #cancelTimer: (() => void) | null = null;

  constructor(modules: DialerModules, options: { readonly dialsMax: number }) {
    this.#modules = modules;
    this.#dialsMax = options.dialsMax;
    this.#unreachable = new UnreachableLog(modules, TAG);
  }

  start(): void {
    this.#running = true;
    this.wake();
  }

  stop(): void {
    this.#running = false;
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  /**
   * Call it when an address was added, a peer left or a dial ended. Dials what is due and sleeps until the next address
   * is.
   */
  wake(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    if (!this.#running) return;
    const { book, clock, connected, links } = this.#modules;
    const multiplier = this.#modules.health();
    const now = clock.monotonicMs();
    book.forget(now, connected);
    const untriedMax = untriedAtOnce(this.#dialsMax, links(), multiplier);
    const due = book.claimDue(now, this.#free(multiplier), connected, multiplier, untriedMax);
    for (const address of due) void this.#dial(address);
    if (this.#underWay >= this.#dialsMax) return;
    const next = book.nextDueAt(connected, multiplier);
    const isFree = this.#free(multiplier) > 0 && untriedMax === this.#dialsMax;
    const napMs = isFree ? SHORTEST_NAP_MS : scaledMs(FULL_NAP_MS, multiplier);
    if (next !== null) this.#cancelTimer = clock.after(Math.max(napMs, next - now), () => this.wake());
  }

  /**
   * The network has healed somewhere. The first packet of a dial that began during the cut is lost, and the kernel
   * sends it again only after a second. So unanswered dials are restarted. An address never has two dials in a row
   * abandoned; otherwise a peer that keeps reconnecting could stop this node from ever reaching a distant member.
   */
  healed(): void {
    const { clock, health } = this.#modules;
    const now = clock.monotonicMs();
    for (const [address, dial] of this.#silent) {
      const lostAt = dial.startedAt + scaledMs(LOST_MS, health());
      clock.after(Math.max(0, lostAt - now), () => {
        if (this.#silent.get(address) !== dial) return;
        this.#silent.delete(address);
        this.#abandoned.add(address);
        dial.abandon();
      });
    }
    this.wake();
  }

  /** A dial reached a member that is already connected. The gate refuses the connection, so that dial will fail. */
  occupied(address: string, peer: NodeId): void {
    this.#modules.book.proven(address, peer, this.#modules.clock.monotonicMs(), null);
    if (this.#isOccupied.has(address)) this.#isOccupied.set(address, true);
  }

  /** At least one dial is always allowed. Otherwise inbound connections could keep this node from ever dialling. */
  #free(multiplier: number): number {
    const busy = this.#costly + this.#modules.becoming();
    const free = atOnce(this.#dialsMax, multiplier) - busy;
    return Math.min(this.#dialsMax - this.#underWay, Math.max(free, this.#costly === 0 ? 1 : 0));
  }

  async #dial(address: DueAddress): Promise<void> {
    const { book, clock, logger, dial, health } = this.#modules;
    this.#underWay += 1;
    this.#costly += 1;
    let cost = 1;
    const setCost = (to: 0 | 1): void => {
      this.#costly += to - cost;
      cost = to;
    };
    const cancel = clock.after(scaledMs(SILENT_MS, health()), () => {
      setCost(0);
      this.wake();
    });
    const abandoned = new AbortController();
    if (!this.#abandoned.delete(address.text))
      this.#silent.set(address.text, {
        startedAt: clock.monotonicMs(),
        abandon: () => abandoned.abort(),
      });
    const accepted = (): void => {
      this.#silent.delete(address.text);
      cancel();
      setCost(1);
    };
    this.#isOccupied.set(address.text, false);
    const outcome = await dial(address, accepted, abandoned.signal);
    const isOccupied = this.#isOccupied.get(address.text) === true;
    this.#isOccupied.delete(address.text);
    this.#silent.delete(address.text);
    cancel();
    setCost(0);
    this.#underWay -= 1;
    const now = clock.monotonicMs();
    switch (outcome.kind) {
      case 'member':
        book.proven(address.text, outcome.peer, now, outcome.answeredMs);
        this.#unreachable.answered(address.text);
        break;
      case 'self':
        book.ownedByUs(address.text);
        break;
      case 'failed':
        if (abandoned.signal.aborted) {
          book.again(address.text, now);
          break;
        }
        book.failed(address.text, now, outcome.timeout);
        if (!this.#running) break;
        logger.debug('dial failed', { tag: TAG, address: address.text, reason: outcome.reason });
        if (isOccupied) this.#unreachable.answered(address.text);
        else if (address.origin === 'configured') this.#unreachable.failed(address.text, outcome.reason);
        break;
    }
    this.wake();
  }
}

/**
 * Longer than a machine needs to accept a connection. After it the other side is considered absent, and the dial no
 * longer counts as costly.
 */
const SILENT_MS = 100;
/** Longer than a round trip to the other side of the earth. */
const LOST_MS = 250;
/** Time until the next check whether more dials are allowed, unless a dial ends before. */
const FULL_NAP_MS = 100;
/** An address may be due and still wait for another dial of its peer. This pause avoids a busy loop. */
const SHORTEST_NAP_MS = 10;
