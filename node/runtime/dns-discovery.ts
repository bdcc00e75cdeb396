/**
 * Discovers the other cluster members through one DNS name that resolves to all of them, such as the name of a scaled
 * Compose service or of a headless Kubernetes service. The name is resolved periodically, and each address is passed to
 * the node's transports. Addresses are never withdrawn, because the transports themselves forget an address that stops
 * responding.
 *
 * If the name has IPv4 addresses, its IPv6 addresses are ignored. Every member would otherwise be dialled twice.
 */
import { isIPv4, isIPv6 } from 'node:net';
import type { Clock } from '../ports.ts';

/** The DNS resolver, and the receiver of the addresses. */
export interface DnsDiscoveryDependencies {
  readonly clock: Clock;
  /** Resolves a name to IP addresses. Rejects if the name is unknown, which may be temporary. */
  readonly resolve: (name: string) => Promise<readonly string[]>;
  /** Returns the addresses of this machine, which must not be treated as peers. */
  readonly getLocalAddresses: () => ReadonlySet<string>;
  /** Is called with the address of each other node, after every lookup. */
  readonly onAddressFound: (address: string) => void;
  /**
   * The names of the settings that make this node listen on IPv4 only, or an empty list if it listens on IPv6 too. They
   * appear in a failure message.
   */
  readonly ipv4OnlySettings: readonly string[];
}

/** The DNS name, and how often it is resolved. */
export interface DnsDiscoveryOptions {
  readonly name: string;
  /**
   * The initial pause between two lookups. Default 500 ms. While the addresses stay the same, the pause grows by
   * `BACKOFF_FACTOR`, up to `maxIntervalMs`.
   */
  readonly minIntervalMs: number;
  /** The longest pause between two lookups. Default 5000 ms. A new node is found within this time. */
  readonly maxIntervalMs: number;
}

const BACKOFF_FACTOR = 1.5;
/** Matches the IPv6 addresses in fe80::/10. */
const LINK_LOCAL_IPV6_PATTERN = /^fe[89ab]/i;

/** Resolves a DNS name periodically, and reports the addresses of the other nodes. */
export class DnsDiscovery {
  readonly #dependencies: DnsDiscoveryDependencies;
  readonly #options: DnsDiscoveryOptions;
  #cancelNextLookup: (() => void) | null = null;
  #isStopped = false;
  #failure: string | null = null;
  #hasResolved = false;
  /** The sorted addresses of the previous lookup, joined into one string for comparison. */
  #previousAddressList = '';
  #intervalMs: number;

  constructor(dependencies: DnsDiscoveryDependencies, options: DnsDiscoveryOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#intervalMs = options.minIntervalMs;
  }

  /** Whether the name has resolved at least once. Until then, nothing is known about the number of members. */
  get hasResolved(): boolean {
    return this.#hasResolved;
  }

  /** The reason why the last lookup gave no usable result, or null if it succeeded. */
  get failure(): string | null {
    return this.#failure;
  }

  start(): void {
    void this.#lookUp();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelNextLookup?.();
  }

  async #lookUp(): Promise<void> {
    let addresses: readonly string[] = [];
    try {
      addresses = await this.#dependencies.resolve(this.#options.name);
      this.#failure = null;
    } catch (error) {
      this.#failure = `does not resolve: ${String(error)}`;
    }
    if (this.#isStopped) return;
    if (addresses.length > 0) this.#hasResolved = true;

    const localAddresses = this.#dependencies.getLocalAddresses();
    const remoteAddresses = addresses.filter((address) => !localAddresses.has(address));
    const peerAddresses = selectOneIpFamily(remoteAddresses).toSorted();

    // `peerAddresses` contains IPv6 addresses only if the other members have no IPv4 addresses. Such members cannot
    // reach a node that listens only on IPv4.
    const { ipv4OnlySettings } = this.#dependencies;
    if (ipv4OnlySettings.length > 0 && peerAddresses.some(isIPv6)) {
      this.#failure = `resolves to IPv6 only, but this node listens on IPv4 only (${ipv4OnlySettings.join(', ')})`;
    }

    for (const address of peerAddresses) this.#dependencies.onAddressFound(address);
    this.#scheduleNextLookup(peerAddresses);
  }

  #scheduleNextLookup(peerAddresses: readonly string[]): void {
    const { minIntervalMs, maxIntervalMs } = this.#options;
    const addressList = peerAddresses.join(' ');
    const isUnchanged = addressList === this.#previousAddressList;
    this.#intervalMs = isUnchanged
      ? Math.min(this.#intervalMs * BACKOFF_FACTOR, maxIntervalMs)
      : minIntervalMs;
    this.#previousAddressList = addressList;

    this.#cancelNextLookup = this.#dependencies.clock.setTimer(this.#intervalMs, () => {
      void this.#lookUp();
    });
  }
}

/**
 * Returns the IPv4 addresses if there are any, and otherwise the IPv6 addresses. Link-local IPv6 addresses are left
 * out, because they are useless without a network interface, which DNS does not name.
 */
function selectOneIpFamily(addresses: readonly string[]): readonly string[] {
  const ipv4Addresses = addresses.filter(isIPv4);
  if (ipv4Addresses.length > 0) return ipv4Addresses;

  return addresses.filter((address) => !LINK_LOCAL_IPV6_PATTERN.test(address));
}
