/**
 * Runs the simulator's own checks (sim/checks.ts) as a test oracle during a run of the chaos lab. These checks see the
 * disks and messages of the simulated machines ("hosts"), which the lab's checkers cannot see.
 *
 * A violation is reported as the death of a node, just like a failed assertion in a real node. The lab's checker
 * `stays-up` then fails the run.
 */
import type { Death } from 'aethel-chaos/plugin';
import type { CoreOptions } from '../../../node/protocol/defaults.ts';
import { SimulationChecks } from '../../../sim/checks.ts';
import type { PromiseId, Violation } from '../../../sim/checks.ts';
import { haveEqualRoots } from '../../../sim/cluster.ts';
import type { Host, HostObserver } from '../../../sim/host.ts';
import type { World } from '../../../sim/world.ts';

/**
 * How much virtual time the nodes get after a run, to finish their last flushes and the garbage collection of deleted
 * keys. The value is an estimate.
 */
const SETTLE_TIMEOUT_MS = 5_000;
const SETTLE_POLL_INTERVAL_MS = 10;

export class Oracle extends SimulationChecks implements HostObserver {
  readonly #world: World;
  readonly #getHosts: () => readonly Host[];
  readonly #onDeath: (death: Death) => void;

  constructor(
    world: World,
    coreOptions: CoreOptions,
    getHosts: () => readonly Host[],
    onDeath: (death: Death) => void,
  ) {
    super(world, getHosts, { core: coreOptions, isFullMesh: true });
    this.#world = world;
    this.#getHosts = getHosts;
    this.#onDeath = onDeath;
  }

  /**
   * Reports the first violation and ignores all later violations. Unlike the base class, it lets the run continue.
   *
   * @param promiseId The id of the violated guarantee, such as `P1`, or null if the code under test or the simulator
   *   threw an error.
   * @param text Describes the violation. The first host that the text mentions is reported as the dead node. If it
   *   mentions none, the first node is reported.
   */
  override fail(kind: Violation['kind'], promiseId: PromiseId | null, text: string): void {
    if (this.violations.length > 0) return;
    this.violations.push({ kind, promise: promiseId, at: this.#world.now, text });

    // The simulator calls the first machine "host 0", and the lab calls it "node1".
    const textWithNodeNames = text.replaceAll(/\bhost (\d+)/g, (_match, hostNumber: string) =>
      formatNodeName(Number(hostNumber)),
    );
    const firstMentionedNode = /\bnode\d+/.exec(textWithNodeNames)?.[0];
    const message = `the simulator detected a violation of guarantee ${promiseId}: ${textWithNodeNames}`;
    // `said` is shown as the last output of the dead node.
    this.#onDeath({ node: firstMentionedNode ?? formatNodeName(0), exitCode: 1, said: message });
  }

  /** Handles an error that a node's code has thrown. The host is killed, because a real node would exit too. */
  onCrash(host: Host, error: unknown): void {
    this.#onDeath({ node: formatNodeName(host.number), exitCode: 1, said: String(error) });
    host.kill();
  }

  /**
   * Compares the nodes' final state with all writes of the run. It does nothing if the nodes do not converge, because
   * the lab's checkers report that.
   */
  checkStateAfterRun(): void {
    const hosts = this.#getHosts();
    const isSettled = (): boolean => {
      const areAllUpAndFlushed = hosts.every(({ isUp, disk }) => isUp && disk.isIdle);
      return areAllUpAndFlushed && haveEqualRoots(hosts);
    };

    const deadline = this.#world.now + SETTLE_TIMEOUT_MS;
    const hasSettled = this.#world.pollUntil(isSettled, deadline, SETTLE_POLL_INTERVAL_MS);
    if (hasSettled) this.checkFinalState(hosts);
  }
}

/** Returns the lab's name for the node on a host. Hosts are numbered from 0, and nodes from 1. */
export function formatNodeName(hostNumber: number): string {
  return `node${hostNumber + 1}`;
}
