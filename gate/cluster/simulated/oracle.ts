/**
 * The simulator's own checks (sim/checks.ts) in a run of the lab. They see disks and messages, which the lab's checkers
 * do not. A violation is reported like a broken assertion, as the death of a node, so `stays-up` fails the run.
 */
import type { Death } from 'aethel-chaos/plugin';
import type { CoreOptions } from '../../../node/protocol/defaults.ts';
import { Checks } from '../../../sim/checks.ts';
import type { PromiseId, Violation } from '../../../sim/checks.ts';
import { haveEqualRoots } from '../../../sim/cluster.ts';
import type { Host } from '../../../sim/host.ts';
import type { World } from '../../../sim/world.ts';

/** Virtual time for the last flushes, and for tombstones that are being collected. A guess. */
const SETTLE_MS = 5_000;
const LOOK_MS = 10;

export class Oracle extends Checks {
  readonly #world: World;
  readonly #hosts: () => readonly Host[];
  readonly #died: (death: Death) => void;

  constructor(world: World, core: CoreOptions, hosts: () => readonly Host[], died: (death: Death) => void) {
    super(world, hosts, { core, isFullMesh: true });
    [this.#world, this.#hosts, this.#died] = [world, hosts, died];
  }

  /** Reports only the first violation, and lets the run go on. @param text the first host that it names is blamed */
  override fail(kind: Violation['kind'], promise: PromiseId | null, text: string): void {
    if (this.violations.length > 0) return;
    this.violations.push({ kind, promise, at: this.#world.now, text });
    const named = text.replaceAll(/\bhost (\d+)/g, (_, host: string) => nameOf(Number(host)));
    const node = /\bnode\d+/.exec(named)?.[0] ?? nameOf(0);
    this.#died({ node, exitCode: 1, said: `the oracle saw ${promise} broken: ${named}` });
  }

  /** The host ends, as a real node does. */
  crashed(host: Host, error: unknown): void {
    this.#died({ node: nameOf(host.number), exitCode: 1, said: String(error) });
    host.kill();
  }

  /** Compares the final state with all that was written. If the nodes do not converge, the lab's checkers say so. */
  finish(): void {
    const hosts = this.#hosts();
    const isSettled = (): boolean =>
      hosts.every(({ isUp, disk }) => isUp && disk.isIdle) && haveEqualRoots(hosts);
    if (this.#world.pollUntil(isSettled, this.#world.now + SETTLE_MS, LOOK_MS)) this.settled(hosts);
  }
}

export function nameOf(host: number): string {
  return `node${host + 1}`;
}
