/**
 * Remembers the last addresses of each cluster member in a file. When a lung cannot reach a member, it is given those
 * addresses again. A lung is one of the node's two transports, libp2p or HTTP.
 *
 * The lungs forget an address after ten minutes without a response, and at every restart. They then have only the
 * addresses from the node's configuration, and the nodes at those addresses may have left the cluster. Without the
 * saved addresses, the remaining members would never find each other again.
 *
 * Addresses are only hints, because the node at an address must still prove that it is a member. Losing the file
 * therefore loses no data.
 *
 * @see Serf's snapshot file, from which an agent rejoins its cluster
 */
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { getErrorCode } from '../errors.ts';
import type { Clock } from '../ports.ts';
import type { LungName } from '../protocol/events.ts';
import { isNodeId, type NodeId } from '../protocol/ids.ts';
import { repeat } from '../system/timers.ts';

/** The operations that this module needs from one lung. */
export interface LungAddressSource {
  /**
   * Lists the addresses at which the member has responded, or which the member itself has announced, best first.
   * Addresses that other nodes have reported for the member are never included.
   */
  readonly listAddresses: (member: NodeId) => readonly string[];
  /** Returns whether this lung should reach the member, but does not. */
  readonly isUnreachable: (member: NodeId) => boolean;
  readonly addAddress: (address: string) => void;
}

export interface KnownAddressesDependencies {
  readonly clock: Pick<Clock, 'setTimer'>;
  /** The file in which the addresses are kept. `read` throws if the file does not exist. */
  readonly file: { read(): string; write(text: string): Promise<void> };
  readonly lungs: ReadonlyMap<LungName, LungAddressSource>;
  /** Lists the other members that count towards the quorum of a write. Only their addresses are remembered. */
  readonly listQuorumMembers: () => readonly NodeId[];
}

/** How often the addresses are collected from the lungs, and saved if they have changed. */
const UPDATE_INTERVAL_MS = 1_000;
/** The maximum number of addresses for each member and lung. A machine may listen on several networks. */
const MAX_ADDRESSES = 3;

const AddressListSchema = z.array(z.string()).max(MAX_ADDRESSES).optional();
/** The content of the file: for each member's id, the addresses for each lung. */
const AddressBookSchema = z.record(z.string(), z.object({ http: AddressListSchema, p2p: AddressListSchema }));
type AddressBook = z.infer<typeof AddressBookSchema>;

/** Keeps the members' addresses in a file of the node's state directory, and offers them to the lungs. */
export class KnownAddresses {
  readonly #dependencies: KnownAddressesDependencies;
  #addressBook: AddressBook = {};
  /** The content that the file has now. */
  #savedAddressBook: AddressBook = {};
  /** Whether the node has known any other member since its start. */
  #hasKnownMembers = false;
  #isWriting = false;
  #failure: string | null = null;
  #cancelUpdates = (): void => undefined;

  constructor(dependencies: KnownAddressesDependencies) {
    this.#dependencies = dependencies;
  }

  /** The error code of the failed write that left the file out of date, or null if there is no such failure. */
  get failure(): string | null {
    return this.#failure;
  }

  start(): void {
    try {
      this.#savedAddressBook = AddressBookSchema.parse(JSON.parse(this.#dependencies.file.read()));
      this.#addressBook = this.#savedAddressBook;
    } catch {
      // A missing or damaged file is ignored. It is written again as soon as the node reaches a member.
    }

    this.#update();
    this.#cancelUpdates = repeat(this.#dependencies.clock, UPDATE_INTERVAL_MS, () => this.#update());
  }

  stop(): void {
    this.#cancelUpdates();
  }

  #update(): void {
    const currentMembers = this.#dependencies.listQuorumMembers();
    if (currentMembers.length > 0) this.#hasKnownMembers = true;

    // A node that has lost its store knows no members yet. It needs the addresses to find them, so it keeps them all.
    const members = this.#hasKnownMembers ? currentMembers : Object.keys(this.#addressBook).filter(isNodeId);
    this.#addressBook = Object.fromEntries(
      members.map((member) => [member, this.#exchangeAddressesWithLungs(member)]),
    );

    if (this.#isWriting) return;
    const isFileUpToDate = isDeepStrictEqual(this.#addressBook, this.#savedAddressBook);
    if (isFileUpToDate) this.#failure = null;
    else void this.#save(this.#addressBook);
  }

  /**
   * Takes the member's current addresses from each lung, and offers the last known addresses to each lung that does not
   * reach the member.
   *
   * @returns the addresses to remember for the member
   */
  #exchangeAddressesWithLungs(member: NodeId): AddressBook[string] {
    if (this.#isDialOutOnly(member)) return {};

    const addressesByLung = { ...this.#addressBook[member] };
    for (const [lungName, lung] of this.#dependencies.lungs) {
      const currentAddresses = lung.listAddresses(member);
      if (currentAddresses.length > 0) addressesByLung[lungName] = currentAddresses.slice(0, MAX_ADDRESSES);

      if (lung.isUnreachable(member)) {
        for (const address of addressesByLung[lungName] ?? []) lung.addAddress(address);
      }
    }
    return addressesByLung;
  }

  /** A member that responds over HTTP without having a URL fetches its requests, and must not be dialled. */
  #isDialOutOnly(member: NodeId): boolean {
    const http = this.#dependencies.lungs.get('http');
    return http !== undefined && !http.isUnreachable(member) && http.listAddresses(member).length === 0;
  }

  async #save(addressBook: AddressBook): Promise<void> {
    this.#isWriting = true;
    try {
      await this.#dependencies.file.write(`${JSON.stringify(addressBook, null, 2)}\n`);
      this.#savedAddressBook = addressBook;
    } catch (error) {
      this.#failure = getErrorCode(error);
    }
    this.#isWriting = false;
  }
}
