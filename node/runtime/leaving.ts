/**
 * Takes this node out of the cluster for good: it stops taking writes, waits until most other members have all its
 * data, writes a signed record that it has left, and exits. If that fails, it stays and takes writes again. In a large
 * lattice it waits for most of its neighbours, because it sees no other roots.
 */
import { messageOf, NodeStoppingError } from '../errors.ts';
import type { Clock } from '../ports.ts';
import { needOf } from '../protocol/gossip/acks.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { ReadView } from '../protocol/read-view.ts';
import type { Driver } from './driver.ts';

/** What leaving needs; `end` ends the process. */
export interface LeavingModules {
  readonly driver: Pick<Driver, 'announceShutdown' | 'flushed'>;
  readonly core: Pick<ReadView, 'members' | 'peers' | 'state'>;
  readonly clock: Clock;
  /** ends the process; the caller's response is sent first */
  readonly end: () => void;
}

/** Members report their root with each heartbeat: twice a second when idle. */
const LOOK_EVERY_MS = 100;
/** Longest wait for the others, ms. A guess. */
const HAND_OVER_MS = 30_000;
/** Longest wait for the members' acknowledgements, ms. */
const TOLD_MS = 5_000;
const UNCONFIRMED = 'Too few members confirm that its data is on their disks; see /ready on each node.';

/** Removes this node from its cluster once most members have its data. */
export class Leaving {
  readonly #modules: LeavingModules;
  #isUnderWay = false;

  constructor(modules: LeavingModules) {
    this.#modules = modules;
  }

  /** This node takes no writes any more. */
  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  /** @returns why the node stays; null: it has left, and exits */
  async leave(): Promise<string | null> {
    if (this.#isUnderWay) return 'The node is leaving already.';
    this.#isUnderWay = true;
    const reason = await this.#handOver().catch((error: unknown) => `It cannot write: ${messageOf(error)}`);
    if (reason === null) this.#modules.end();
    else this.#isUnderWay = false;
    return reason;
  }

  async #handOver(): Promise<string | null> {
    const { driver, core, clock } = this.#modules;
    const { counted, activeView } = core.members();
    const others = Math.min(counted - 1, activeView?.length ?? Infinity);
    if (others === 0) return 'No other member is known that could keep the data.';
    await driver.flushed();
    const majority = needOf('majority', others);
    const giveUpAt = clock.monotonicMs() + HAND_OVER_MS;
    const [having, storing] = [new Set<NodeId>(), new Set<NodeId>()];
    let lastSerial: number | null = null;
    while (storing.size < majority) {
      if (clock.monotonicMs() >= giveUpAt)
        return having.size < majority
          ? `Only ${having.size} of ${others} other members have all its data.`
          : UNCONFIRMED;
      await this.#pause();
      const root = core.state.root();
      lastSerial ??= core.state.lastSerial;
      // While the others take writes, roots are never equal. Only a later serial shows that the member's report is new.
      for (const peer of core.peers())
        if (peer.root === root || peer.stableSerial > lastSerial) having.add(peer.id);
      if (having.size < majority) continue;
      const flushed = await this.#flush(majority);
      if (flushed === null) return UNCONFIRMED;
      for (const id of flushed) if (having.has(id)) storing.add(id);
    }
    return (await this.#signLeft()) ? null : 'Too few members can be reached.';
  }

  /**
   * A store that refuses this record may still take it later, and the members then dismiss this node. So after such a
   * failure it must not take writes again, and tries until it succeeds or is stopped.
   *
   * @returns false if nothing was written
   */
  async #signLeft(): Promise<boolean> {
    for (let mayBeWritten = false; ; mayBeWritten = true) {
      try {
        const told = await this.#modules.driver.announceShutdown('left', {
          need: 'majority',
          timeoutMs: TOLD_MS,
        });
        if (told.ok || told.reason === 'acks') return true;
        if (!mayBeWritten) return false;
      } catch (error) {
        if (error instanceof NodeStoppingError) throw error;
      }
      await this.#pause();
    }
  }

  /**
   * A member's root may be ahead of its disk. Its acknowledgement of one more write waits for all earlier flushes.
   *
   * @returns who signed; null: fewer than `others` did
   */
  async #flush(others: number): Promise<readonly NodeId[] | null> {
    const answer = await this.#modules.driver.announceShutdown('leaving', {
      need: 1 + others,
      timeoutMs: TOLD_MS,
      withSignatures: true,
    });
    if (!answer.ok) return null;
    return (answer.acknowledgements ?? []).flatMap(({ signatures }) =>
      signatures.map(({ member }) => member),
    );
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => void this.#modules.clock.after(LOOK_EVERY_MS, resolve));
  }
}
