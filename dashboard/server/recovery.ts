/**
 * Measures recoveries: the time from a fault, or from its end, until writes made afterwards are on every running node.
 * One write is made on each side of the fault. A partition ends only when it is healed, so its recovery takes at least
 * that long.
 */
import type { LatticeNode } from '../../chaos/lattice/cluster/cluster.ts';
import type { FaultRequest, FaultView, Recovery, RoomEvent } from '../room/model.ts';
import type { RealCluster } from '../../chaos/lattice/cluster/open.ts';
import type { Clients } from './clients.ts';
import { pauseBetween } from './pace.ts';
import { pause } from './patience.ts';

const LOOK_EVERY_MS = 50;

interface Running {
  readonly recovery: Recovery;
  readonly affected: readonly string[];
  /** keys acknowledged after the fault or its end, by the side on which they were written */
  readonly probes: Map<'affected' | 'unaffected', string>;
  tries: number;
}

export class Recoveries {
  readonly #cluster: RealCluster;
  readonly #clients: Clients;
  readonly #apply: (event: RoomEvent) => void;
  readonly #running = new Map<number, Running>();
  #lastId = 0;

  constructor(cluster: RealCluster, clients: Clients, apply: (event: RoomEvent) => void) {
    this.#cluster = cluster;
    this.#clients = clients;
    this.#apply = apply;
  }

  begin(fault: FaultView, after: Recovery['after'], from: number): void {
    this.#lastId += 1;
    const recovery: Recovery = { id: this.#lastId, fault: fault.id, after, from, until: null };
    this.#running.set(recovery.id, {
      recovery,
      affected: affectedBy(fault.request),
      probes: new Map(),
      tries: 0,
    });
    this.#apply({ type: 'recovery', at: from, recovery });
  }

  /** Whether this recovery is still being measured. */
  of(fault: number, after: Recovery['after']): 'running' | 'over' {
    return [...this.#running.values()].some(
      ({ recovery }) => recovery.fault === fault && recovery.after === after,
    )
      ? 'running'
      : 'over';
  }

  async watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const running of this.#running.values()) {
        const until = await this.#overSince(running).catch(() => null);
        if (until === null) continue;
        this.#running.delete(running.recovery.id);
        this.#apply({ type: 'recovery', at: until, recovery: { ...running.recovery, until } });
      }
      await pause(pauseBetween(LOOK_EVERY_MS, this.#cluster.nodes.length, 0), signal);
    }
  }

  /** @returns null while it is not over */
  async #overSince(running: Running): Promise<number | null> {
    const up = this.#cluster.nodes.filter((node) => node.state === 'running');
    await this.#write(running, up);
    const keys = [...running.probes.values()];
    if (up.length === 0 || keys.length === 0) return null;
    const answers = await Promise.all(
      up.map(async (node) => {
        const client = this.#clients.to(node);
        const there = await Promise.all(keys.map(async (key) => (await client.get(key)) !== null));
        return there.every(Boolean);
      }),
    );
    return answers.every(Boolean) ? Date.now() : null;
  }

  /** Writes once on each side that has a running node. Tries again with another key until a write is acknowledged. */
  async #write(running: Running, up: readonly LatticeNode[]): Promise<void> {
    const sides = [
      ['affected', up.find(({ name }) => running.affected.includes(name))],
      ['unaffected', up.find(({ name }) => !running.affected.includes(name))],
    ] as const;
    await Promise.all(
      sides.map(async ([side, node]) => {
        if (node === undefined || running.probes.has(side)) return;
        running.tries += 1;
        const key = `room/probe/${running.recovery.id}/${side}/${running.tries}`;
        const { outcome } = await this.#clients.to(node).put(key, { at: new Date().toISOString() });
        if (outcome === 'ok') running.probes.set(side, key);
      }),
    );
  }
}

function affectedBy(request: FaultRequest): readonly string[] {
  switch (request.kind) {
    case 'cut':
      return request.nodes;
    case 'partition':
      return request.groups[0] ?? [];
    case 'kill':
    case 'freeze':
      return [request.node];
  }
}
