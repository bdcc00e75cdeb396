/**
 * Where members may be, and where this node listens. Feeds the address book from settings, other members and libp2p.
 */
import type { Clock, Logger } from '../../ports.ts';
import { isNodeId, type NodeId } from '../../protocol/ids.ts';
import { DeadAddresses } from '../dead-addresses.ts';
import type { Strain } from '../pace.ts';
import { AddressBook, type Address, type AddressOrigin } from './addresses.ts';
import type { P2pOptions } from './options.ts';
import { goesSecond } from './pairs.ts';
import { dialablePlaces, parseAddress } from './places.ts';
import type { Source } from './sources.ts';
import type { Stack } from './types.ts';

export interface WhereaboutsModules {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
  /** in [0, 1) */
  readonly rng: () => number;
  readonly strain: () => Strain;
  /** see `AddressBook` */
  readonly isWanted: (peer: NodeId | null) => boolean;
}

const TAG = 'LATTICE_P2P';

/** Where this node listens, as multiaddrs with its id and as places. */
interface Own {
  /** monotonic ms */
  readonly askedAt: number;
  readonly addresses: readonly string[];
  readonly places: readonly string[];
}

const NOT_ASKED: Own = { askedAt: -Infinity, addresses: [], places: [] };
/** libp2p asks the kernel for all interfaces on each call, and every status and every due address needs the list. */
const OWN_KEPT_MS = 1_000;

export class Whereabouts {
  readonly book: AddressBook;
  readonly #modules: WhereaboutsModules;
  readonly #options: P2pOptions;
  readonly #dead: DeadAddresses;
  /** configured addresses whose running dial has reached a connected member */
  readonly #occupied = new Set<string>();
  #askOwn: () => readonly string[] = () => [];
  #own: Own = NOT_ASKED;

  constructor(modules: WhereaboutsModules, options: P2pOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#dead = new DeadAddresses(modules, TAG);
    this.book = new AddressBook(
      modules.self,
      modules.rng,
      options,
      (place) => goesSecond(this.#ownNow().places, place),
      modules.isWanted,
    );
    for (const address of options.bootstrap) this.add(address, 'fixed');
  }

  /** @param ask returns the multiaddrs on which this node listens at that moment */
  listensOn(ask: () => readonly string[]): void {
    this.#askOwn = ask;
    this.#own = NOT_ASKED;
  }

  /** The multiaddrs on which this node listens, as they were at most a second ago. */
  ownAddresses(): readonly string[] {
    return this.#ownNow().addresses;
  }

  add(address: string, origin: AddressOrigin, source: Source = null): void {
    const { clock, logger } = this.#modules;
    const outcome = this.book.add(address, origin, clock.monotonicMs(), source);
    if (origin === 'told' || (outcome !== 'malformed' && outcome !== 'full')) return;
    logger.warn('address not used', { tag: TAG, address: address.slice(0, 200), why: outcome });
  }

  /** Members say where they listen when they connect, and when that changes. */
  learnFrom(stack: Stack): void {
    stack.addEventListener('peer:identify', ({ detail }) => {
      const peer = detail.peerId.toString();
      if (!isNodeId(peer)) return;
      const seenAt = detail.connection.remoteAddr.toString();
      const places = dialablePlaces(
        detail.listenAddrs.flatMap(printed),
        seenAt,
        this.#options.addressesPerPeerMax,
      );
      this.book.announced(peer, places, this.#modules.clock.monotonicMs());
    });
  }

  /** Latest first, because a member rarely returns to an earlier address. */
  addressesOf(peer: NodeId): readonly string[] {
    const found = this.book.list().flatMap((address) => (address.peer === peer ? [address.text] : []));
    return found.toReversed();
  }

  /** The network may have healed. Dials this peer soon, or all peers with null. */
  hurry(peer: NodeId | null): void {
    this.book.hurry(peer, this.#modules.clock.monotonicMs(), this.#modules.strain());
  }

  met({ text }: Address): void {
    this.#dead.answered(text);
  }

  /** A dial reached a member that is already connected. The gate refuses the connection, so that dial will fail. */
  occupied(address: string, peer: NodeId): void {
    this.book.proven(address, peer, this.#modules.clock.monotonicMs(), null);
    if (this.#options.bootstrap.includes(address)) this.#occupied.add(address);
  }

  dialFailed({ text: address, origin }: Address, reason: string): void {
    this.#modules.logger.debug('dial failed', { tag: TAG, address, reason });
    if (this.#occupied.delete(address)) this.#dead.answered(address);
    else if (origin === 'fixed') this.#dead.failed(address, reason);
  }

  #ownNow(): Own {
    const now = this.#modules.clock.monotonicMs();
    if (now - this.#own.askedAt < OWN_KEPT_MS) return this.#own;
    const addresses = this.#askOwn();
    const places = addresses.flatMap((address) => parseAddress(address)?.place ?? []);
    this.#own = { askedAt: now, addresses, places };
    return this.#own;
  }
}

/** A member can send an address that parses but throws when it is printed. Such an address is left out. */
function printed(address: { toString(): string }): readonly string[] {
  try {
    return [address.toString()];
  } catch {
    return [];
  }
}
