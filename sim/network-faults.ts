/**
 * Tracks the active network faults of a simulation, and decides for each packet whether it is delivered, delayed or
 * dropped. Faults may overlap, so a path works again only when the last fault that affects it has ended.
 *
 * Hosts (simulated nodes) are identified by their numbers. A lung is one of a node's two transports, P2P or HTTP.
 */
import type { LungName } from '../node/protocol/events.ts';
import type { Delivery, DeliveryRule } from './world.ts';

/** The network paths from each host in `from` to each host in `to`, on the given lungs. */
export interface NetworkPaths {
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly lungs: readonly LungName[];
  /** If false, the paths in the opposite direction are included too. */
  readonly oneWay: boolean;
}

/** An active cut, which drops all packets on some paths. In each mask, `mask[host]` is 1 if the host is included. */
interface Cut {
  readonly fromMask: Uint8Array;
  readonly toMask: Uint8Array;
  readonly isOneWay: boolean;
}

interface Delay {
  readonly paths: NetworkPaths;
  readonly delivery: Delivery;
}

/** The network faults that are currently active. */
export class NetworkFaults {
  readonly #hostCount: number;
  /**
   * The active cuts of each lung. There are only a few at a time, but every packet is checked against them. They use
   * compact masks, because memory access would otherwise limit the speed of a large simulation.
   */
  readonly #cutsByLung: Record<LungName, readonly Cut[]> = { p2p: [], http: [] };
  readonly #firewalledHosts = new Set<number>();
  #delays: readonly Delay[] = [];

  constructor(hostCount: number) {
    this.#hostCount = hostCount;
  }

  /** Returns whether a host blocks incoming connections. The simulated world calls this for each new connection. */
  readonly isFirewalled = (host: number): boolean => this.#firewalledHosts.has(host);

  /** Decides what happens to one packet. The simulated world calls this for each packet. */
  readonly decideDelivery: DeliveryRule = (sender, receiver, lung) => {
    for (const cut of this.#cutsByLung[lung]) {
      if (isBlockedByCut(cut, sender, receiver)) return 'drop';
    }
    for (const { paths, delivery } of this.#delays) {
      if (isOnPaths(paths, sender, receiver, lung)) return delivery;
    }
    return 'pass';
  };

  /** Starts to drop all packets on the paths. Returns a function that ends the fault. */
  cut(paths: NetworkPaths): () => void {
    const { lungs } = paths;
    const cut: Cut = {
      fromMask: this.#toHostMask(paths.from),
      toMask: this.#toHostMask(paths.to),
      isOneWay: paths.oneWay,
    };
    for (const lung of lungs) this.#cutsByLung[lung] = [...this.#cutsByLung[lung], cut];

    return () => {
      for (const lung of lungs)
        this.#cutsByLung[lung] = this.#cutsByLung[lung].filter((other) => other !== cut);
    };
  }

  /** Starts to delay all packets on the paths. Returns a function that ends the fault. */
  delay(paths: NetworkPaths, delayMs: number): () => void {
    const delay: Delay = { paths, delivery: { afterMs: delayMs } };
    this.#delays = [...this.#delays, delay];

    return () => {
      this.#delays = this.#delays.filter((other) => other !== delay);
    };
  }

  /** Starts to block incoming connections to a host, as a firewall would. Returns a function that ends the fault. */
  blockIncomingConnections(host: number): () => void {
    this.#firewalledHosts.add(host);

    return () => {
      this.#firewalledHosts.delete(host);
    };
  }

  #toHostMask(hosts: readonly number[]): Uint8Array {
    const mask = new Uint8Array(this.#hostCount);
    for (const host of hosts) mask[host] = 1;
    return mask;
  }
}

function isBlockedByCut({ fromMask, toMask, isOneWay }: Cut, sender: number, receiver: number): boolean {
  const matchesForward = fromMask[sender] === 1 && toMask[receiver] === 1;
  if (matchesForward) return true;
  if (isOneWay) return false;
  return fromMask[receiver] === 1 && toMask[sender] === 1;
}

function isOnPaths(paths: NetworkPaths, sender: number, receiver: number, lung: LungName): boolean {
  if (!paths.lungs.includes(lung)) return false;

  const matchesForward = paths.from.includes(sender) && paths.to.includes(receiver);
  if (matchesForward) return true;
  if (paths.oneWay) return false;
  return paths.from.includes(receiver) && paths.to.includes(sender);
}
