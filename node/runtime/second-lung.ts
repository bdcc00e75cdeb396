/**
 * Warns when one lung reaches no member although the other one does. Such a node is ready, but it has no second lung
 * when it needs one. After a while the warning is logged once, and it appears in `/ready` and in the status as long as
 * it is true. The usual reason: the container inherited HTTP_PROXY, and the proxy swallows requests to members.
 */
import { lookAgain } from '../look-again.ts';
import type { Clock, Logger } from '../ports.ts';

export interface SecondLungModules {
  readonly clock: Clock;
  readonly logger: Logger;
  /** number of members that answer over this lung now; null: it is switched off */
  readonly p2pReached: () => number | null;
  readonly httpReached: () => number;
  /** proxies of HTTP requests to members, without credentials */
  readonly proxies: () => readonly string[];
}

/** Pause between two checks, which add a few numbers. */
const LOOK_MS = 5_000;
/** Three times as long as one lung takes to introduce a member to the other. */
const PATIENCE_MS = 30_000;

export class SecondLung {
  readonly #modules: SecondLungModules;
  /** what is wrong, and since when, monotonic ms */
  #dead: { readonly lung: 'HTTP' | 'P2P'; readonly since: number } | null = null;
  #told: 'HTTP' | 'P2P' | null = null;
  #cancel: (() => void) | null = null;

  constructor(modules: SecondLungModules) {
    this.#modules = modules;
  }

  start(): void {
    this.#cancel = lookAgain(this.#modules.clock, LOOK_MS, () => this.#look());
  }

  stop(): void {
    this.#cancel?.();
  }

  /** For operators. None while both lungs reach a member, or neither does. */
  warnings(): readonly string[] {
    return this.#told === null ? [] : [this.#sentence(this.#told)];
  }

  #look(): void {
    const { clock, logger, p2pReached, httpReached } = this.#modules;
    const lung = deadOf(p2pReached(), httpReached());
    const now = clock.monotonicMs();
    if (this.#dead?.lung !== lung) this.#dead = lung === null ? null : { lung, since: now };
    if (this.#told !== null && this.#told !== lung) {
      if (lung === null && httpReached() > 0)
        logger.info('both lungs reach members again', { tag: 'HTTP_SYNC' });
      this.#told = null;
    }
    if (lung === null || this.#told === lung || now - (this.#dead?.since ?? now) < PATIENCE_MS) return;
    this.#told = lung;
    logger.warn(this.#sentence(lung), { tag: 'HTTP_SYNC' });
  }

  #sentence(lung: 'HTTP' | 'P2P'): string {
    const other = lung === 'HTTP' ? 'P2P' : 'HTTP';
    const proxies = lung === 'HTTP' ? this.#modules.proxies() : [];
    const through =
      proxies.length === 0
        ? ''
        : `. It uses the proxy ${proxies.join(', ')}; add members on this node's own network to NO_PROXY`;
    return `${lung} reaches no member, but ${other} does: if ${other} fails, this node is isolated${through}`;
  }
}

function deadOf(p2p: number | null, http: number): 'HTTP' | 'P2P' | null {
  if (p2p === null || p2p > 0 === http > 0) return null;
  return p2p > 0 ? 'HTTP' : 'P2P';
}
