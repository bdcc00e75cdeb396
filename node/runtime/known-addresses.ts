/**
 * Keeps the last addresses of each member that counts, and gives them to a lung that does not reach the member. The
 * lungs forget an address after ten silent minutes and at each restart, and the configured addresses may belong to
 * nodes that have left. Without this, the remaining members would never meet again.
 *
 * Addresses are only hints: whoever answers there must prove that it is a member. So a lost file costs no data.
 *
 * @see Serf's snapshot file, from which an agent rejoins its cluster
 */
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { codeOf } from '../errors.ts';
import type { Clock } from '../ports.ts';
import type { LungName } from '../protocol/events.ts';
import { isNodeId, type NodeId } from '../protocol/ids.ts';
import { repeat } from '../system/timers.ts';

/** What this module needs from one lung. */
export interface AddressedLung {
  /** where the member has answered, or says that it listens; best first. Never what others say about it */
  readonly addressesOf: (member: NodeId) => readonly string[];
  /** whether this lung should reach the member, and does not */
  readonly isMissing: (member: NodeId) => boolean;
  readonly addAddress: (address: string) => void;
}

export interface KnownAddressesModules {
  readonly clock: Pick<Clock, 'after'>;
  /** `read` throws if there is no file */
  readonly file: { read(): string; write(text: string): Promise<void> };
  readonly lungs: ReadonlyMap<LungName, AddressedLung>;
  /** the other members that count for `w=` */
  readonly counting: () => readonly NodeId[];
}

/** A node that is killed sooner after it met a member has not stored that member's addresses. */
const UPDATE_EVERY_MS = 1_000;
/** For each member and lung. A machine may listen on several networks. */
const ADDRESSES_MAX = 3;

const Addresses = z.array(z.string()).max(ADDRESSES_MAX).optional();
const Stored = z.record(z.string(), z.object({ http: Addresses, p2p: Addresses }));
type Stored = z.infer<typeof Stored>;

/** The members' addresses, in a file of the state directory. */
export class KnownAddresses {
  readonly #modules: KnownAddressesModules;
  #known: Stored = {};
  /** what the file has */
  #stored: Stored = {};
  /** A node that has lost its store knows no member yet, and needs the addresses all the more. */
  #hasMembers = false;
  #isWriting = false;
  #failure: string | null = null;
  #cancel = (): void => undefined;

  constructor(modules: KnownAddressesModules) {
    this.#modules = modules;
  }

  /** Why the file is out of date; null: it is not. */
  get failure(): string | null {
    return this.#failure;
  }

  start(): void {
    try {
      this.#known = this.#stored = Stored.parse(JSON.parse(this.#modules.file.read()));
    } catch {
      // A missing or damaged file is written anew when a member is met.
    }
    this.#update();
    this.#cancel = repeat(this.#modules.clock, UPDATE_EVERY_MS, () => this.#update());
  }

  stop(): void {
    this.#cancel();
  }

  #update(): void {
    const counting = this.#modules.counting();
    this.#hasMembers ||= counting.length > 0;
    const members = this.#hasMembers ? counting : Object.keys(this.#known).filter(isNodeId);
    this.#known = Object.fromEntries(members.map((member) => [member, this.#refresh(member)]));
    if (this.#isWriting) return;
    if (isDeepStrictEqual(this.#known, this.#stored)) this.#failure = null;
    else void this.#write(this.#known);
  }

  /** Offers the member's last addresses to each lung that misses it. @returns the addresses to keep */
  #refresh(member: NodeId): Stored[string] {
    const kept = { ...this.#known[member] };
    for (const [name, lung] of this.#modules.lungs) {
      const current = lung.addressesOf(member);
      if (current.length > 0) kept[name] = current.slice(0, ADDRESSES_MAX);
      if (lung.isMissing(member)) for (const address of kept[name] ?? []) lung.addAddress(address);
    }
    return kept;
  }

  async #write(known: Stored): Promise<void> {
    this.#isWriting = true;
    try {
      await this.#modules.file.write(`${JSON.stringify(known, null, 2)}\n`);
      this.#stored = known;
    } catch (error) {
      this.#failure = codeOf(error);
    }
    this.#isWriting = false;
  }
}
