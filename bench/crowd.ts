/**
 * Starts many nodes at once on one machine. Measures the time until all are in P2P mode, are linked and have equal
 * roots, and then their idle cost.
 */
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import {
  bundleNode,
  endNodes,
  findPlaces,
  startBundledNode,
  untilUnited,
  warmUp,
  type Place,
} from './bundled-nodes.ts';
import { cpuMsOf } from './proc.ts';

export interface Crowd {
  /** Infinity: not within the limit */
  readonly settledMs: number;
  /** of the costliest node, % of a core; NaN where they did not settle */
  readonly idlePercent: number;
}

/** Time for the nodes to start resting, plus a margin. */
const REST_MS = 10_000;
const IDLE_MS = 20_000;

export async function crowd(count: number, limitMs: number): Promise<Crowd> {
  bundleNode();
  const directory = mkdtempSync(join(tmpdir(), 'aethel-crowd-'));
  const nodes: ChildProcess[] = [];
  try {
    const places = await findPlaces(count);
    const start = (place: Place, others: readonly Place[]): ChildProcess =>
      startBundledNode(place, others, join(directory, String(place.http)));
    await warmUp(directory);
    const startedAt = performance.now();
    for (const place of places)
      nodes.push(
        start(
          place,
          places.filter((other) => other !== place),
        ),
      );
    if (!(await untilUnited(places, limitMs))) return { settledMs: Infinity, idlePercent: NaN };
    const settledMs = performance.now() - startedAt;
    await pause(REST_MS);
    const before = nodes.map(({ pid }) => cpuMsOf(pid));
    await pause(IDLE_MS);
    const used = nodes.map(({ pid }, i) => cpuMsOf(pid) - (before[i] ?? 0));
    return { settledMs, idlePercent: (100 * Math.max(...used)) / IDLE_MS };
  } finally {
    await endNodes(nodes);
    rmSync(directory, { recursive: true, force: true });
  }
}
