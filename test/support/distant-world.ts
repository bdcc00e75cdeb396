/** A simulated network with so much latency that members' roots are hardly ever equal under steady writes. */
import { World, WORLD_DEFAULTS } from '../../sim/world.ts';

const JITTER_MS = 10;

/** @param latencyMs the least one-way delay, on both lungs */
export function distantWorld(seed: number, latencyMs: number): World {
  const far = { ...WORLD_DEFAULTS.quality.p2p, latencyMs: [latencyMs, latencyMs + JITTER_MS] } as const;
  return new World({ quality: { p2p: far, http: far }, seed });
}
