/**
 * Tracks which hosts of a simulation belong to the cluster, and performs joins, departures and losses of state. It
 * leaves out a change after which half of the members would lack their state, or after which a host
 * without a member list would need an operator (ADR 90), because no promise covers that.
 */
import { computeRecoveryQuorum } from '../node/protocol/sync/recovery.ts';
import type { SimulationChecks } from './checks.ts';
import type { DiskImage } from './disk.ts';
import { handOver } from './handover.ts';
import type { Host } from './host.ts';
import type { StateLoss } from './schedule.ts';
import type { World } from './world.ts';

export interface MembershipDependencies {
  readonly world: World;
  readonly hosts: readonly Host[];
  readonly checks: SimulationChecks;
}

/** How often a new host and the other hosts try to reach each other. */
const DISCOVERY_INTERVAL_MS = 100;
const MIN_MEMBERS = 2;
const EMPTY_DISK: DiskImage = { records: new Map(), meta: null };

export class Membership {
  readonly #dependencies: MembershipDependencies;
  /** The hosts that have not joined yet, or have left. */
  readonly #outsiders: Set<Host>;
  /** The hosts that are waiting for an address that works, in order to join. */
  readonly #waitingHosts = new Set<Host>();
  /** The incarnation in which each host has begun a handover that has not ended. */
  readonly #incarnationByLeavingHost = new Map<Host, number>();
  readonly #founderCount: number;

  /** @param newcomers the hosts that join later. No other host knows their addresses before then. */
  constructor(dependencies: MembershipDependencies, newcomers: readonly Host[]) {
    this.#dependencies = dependencies;
    this.#outsiders = new Set(newcomers);
    this.#founderCount = dependencies.hosts.length - this.#outsiders.size;

    for (const newcomer of newcomers) {
      dependencies.checks.registerMembershipChange(newcomer);
      for (const other of dependencies.hosts.filter((host) => host !== newcomer)) {
        newcomer.unknownPeers.add(other.number);
        other.unknownPeers.add(newcomer.number);
      }
    }
  }

  /** The hosts that belong to the cluster, whether they run or not. */
  get members(): readonly Host[] {
    return this.#dependencies.hosts.filter((host) => !this.#outsiders.has(host));
  }

  /** Whether a host is waiting to join, or is handing its data over. */
  get isChanging(): boolean {
    return this.#waitingHosts.size > 0 || this.members.some((host) => this.#isLeaving(host));
  }

  /** Starts a new host as soon as it reaches one running member. It may be cut off from all other members. */
  join(newcomer: Host): void {
    const { world } = this.#dependencies;
    if (!this.#outsiders.has(newcomer)) return;

    const reachableMembers = this.members.filter((member) => this.#canReach(newcomer, member));
    if (reachableMembers.length === 0) {
      this.#waitingHosts.add(newcomer);
      world.scheduleAfter(DISCOVERY_INTERVAL_MS, () => this.join(newcomer));
      return;
    }

    this.#waitingHosts.delete(newcomer);
    this.#outsiders.delete(newcomer);
    for (const member of reachableMembers) newcomer.learnAddress(member);
    newcomer.join();
    world.scheduleAfter(DISCOVERY_INTERVAL_MS, () => this.#exchangeAddresses(newcomer));
  }

  /**
   * Lets a member hand its data over and leave.
   *
   * @param onLeft is called if the host has left and has exited
   */
  leave(host: Host, onLeft: () => void): void {
    const { world, checks } = this.#dependencies;
    const remaining = this.#listStayingMembers().filter((member) => member !== host);
    const isAwaited = remaining.some(({ core }) => !core.hasMemberList) && !this.#canRestoreList(remaining);
    const canLeave = remaining.length >= MIN_MEMBERS && this.#keepsMajority(remaining, null) && !isAwaited;
    if (!host.isUp || host.isStalled || this.#isLeaving(host) || !canLeave) return;

    checks.registerMembershipChange(host);
    this.#incarnationByLeavingHost.set(host, host.incarnation);
    handOver(world, host, (hasLeft) => {
      this.#incarnationByLeavingHost.delete(host);
      if (!hasLeft) return;

      host.kill(true);
      this.#outsiders.add(host);
      onLeft();
    });
  }

  /** Starts a host that has left, with its old disk. */
  rejoin(host: Host): void {
    this.#outsiders.delete(host);
    host.start();
  }

  /** Starts a killed member after it has lost state in a way that it notices. `copy` is for the loss `newer-state`. */
  restartAfterLoss(host: Host, loss: StateLoss, copy: DiskImage | undefined): void {
    const disk = loss === 'newer-state' ? copy : EMPTY_DISK;
    const members = this.#listStayingMembers();
    const needsOperator = loss !== 'store' && !this.#canRestoreList(members);
    if (disk === undefined || !this.#keepsMajority(members, host) || needsOperator) {
      host.start();
      return;
    }

    this.#dependencies.checks.registerRestore(host, disk);
    if (loss === 'newer-state') host.restartFromCopy(disk);
    else host.restartWithoutStore({ keepsMemberFile: loss === 'store' });
  }

  /** Lets the newcomer and each member learn the other's address once a packet can pass between them. */
  #exchangeAddresses(newcomer: Host): void {
    const strangers = this.members.filter(
      (member) => member.unknownPeers.has(newcomer.number) || newcomer.unknownPeers.has(member.number),
    );
    for (const member of strangers) {
      if (!newcomer.isUp || !this.#canReach(newcomer, member)) continue;
      newcomer.learnAddress(member);
      member.learnAddress(newcomer);
    }

    if (strangers.length > 0)
      this.#dependencies.world.scheduleAfter(DISCOVERY_INTERVAL_MS, () => this.#exchangeAddresses(newcomer));
  }

  #canReach(from: Host, to: Host): boolean {
    const { world } = this.#dependencies;
    const isOpen =
      world.isPathOpen(from.number, to.number, 'http') && world.isPathOpen(to.number, from.number, 'http');
    return isOpen && to.isUp && !to.isStalled;
  }

  /** Whether most of the members have their state. Newcomers do not count, because they may have none yet. */
  #keepsMajority(members: readonly Host[], damagedHost: Host | null): boolean {
    const damagedCount = members.filter((host) => host === damagedHost || host.isRecovering).length;
    return 2 * damagedCount < Math.min(members.length, this.#founderCount);
  }

  /** A host without a member list cannot learn that others have left, so it waits for a quorum of all founders. */
  #canRestoreList(members: readonly Host[]): boolean {
    return members.length - 1 >= computeRecoveryQuorum(this.#founderCount - 1);
  }

  #listStayingMembers(): readonly Host[] {
    return this.members.filter((host) => !this.#isLeaving(host));
  }

  #isLeaving(host: Host): boolean {
    return this.#incarnationByLeavingHost.get(host) === host.incarnation;
  }
}
