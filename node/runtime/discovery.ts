/**
 * Discovery by one DNS name whose addresses are all members, as a scaled compose service or a headless service has. The
 * name is resolved again and again. Lungs forget addresses that stop answering.
 *
 * If the name has IPv4 addresses, IPv6 ones are ignored; otherwise each lung would dial every member twice.
 */
import { isIPv4, isIPv6 } from 'node:net';
import type { Clock } from '../ports.ts';

/** The resolver, and where its addresses go. */
export interface DiscoveryModules {
  readonly clock: Clock;
  /** @returns IP addresses; rejects when the name is not known (yet) */
  readonly resolve: (name: string) => Promise<readonly string[]>;
  /** addresses of this machine, which are not peers */
  readonly ownAddresses: () => ReadonlySet<string>;
  readonly found: (address: string) => void;
  /** settings that make this node listen on IPv4 only */
  readonly onlyIpv4: readonly string[];
}

/** The DNS name, and how often it is resolved. */
export interface DiscoveryOptions {
  readonly name: string;
  /**
   * First pause between two look-ups, in ms. Default 500. It grows ×1.5 up to `intervalMaxMs` while the answer stays
   * the same.
   */
  readonly intervalMinMs: number;
  /** Default 5000 ms: after this time every member knows a new replica. */
  readonly intervalMaxMs: number;
}

/** Resolves a DNS name again and again, and passes its addresses to the lungs. */
export class Discovery {
  readonly #modules: DiscoveryModules;
  readonly #options: DiscoveryOptions;
  #cancel: (() => void) | null = null;
  #stopped = false;
  #failure: string | null = null;
  #hasResolved = false;
  #last = '';
  #intervalMs: number;

  constructor(modules: DiscoveryModules, options: DiscoveryOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#intervalMs = options.intervalMinMs;
  }

  /** Until the name has resolved once, nothing is known about the number of members. */
  get hasResolved(): boolean {
    return this.#hasResolved;
  }

  /** Why the last lookup was of no use; null: it was of use. */
  get failure(): string | null {
    return this.#failure;
  }

  start(): void {
    void this.#look();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
  }

  async #look(): Promise<void> {
    const { name, intervalMinMs, intervalMaxMs } = this.#options;
    let addresses: readonly string[] = [];
    try {
      addresses = await this.#modules.resolve(name);
      this.#failure = null;
    } catch (error) {
      this.#failure = `does not resolve: ${String(error)}`;
    }
    if (this.#stopped) return;
    this.#hasResolved ||= addresses.length > 0;
    const own = this.#modules.ownAddresses();
    const others = ofOneFamily(addresses.filter((address) => !own.has(address))).toSorted();
    const { onlyIpv4 } = this.#modules;
    // Members with IPv6 only cannot reach a node that listens on IPv4 only.
    if (onlyIpv4.length > 0 && others.some(isIPv6))
      this.#failure = `resolves to IPv6 only, but this node listens on IPv4 only (${onlyIpv4.join(', ')})`;
    for (const address of others) this.#modules.found(address);
    const answer = others.join(' ');
    this.#intervalMs =
      answer === this.#last ? Math.min(this.#intervalMs * 1.5, intervalMaxMs) : intervalMinMs;
    this.#last = answer;
    this.#cancel = this.#modules.clock.after(this.#intervalMs, () => void this.#look());
  }
}

/** Link-local addresses are useless without the interface, which DNS does not name. */
function ofOneFamily(addresses: readonly string[]): readonly string[] {
  const ipv4 = addresses.filter(isIPv4);
  return ipv4.length > 0 ? ipv4 : addresses.filter((address) => !/^fe[89ab]/i.test(address));
}
