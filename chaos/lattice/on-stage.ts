/** Sets the stage for a nemesis: a client for every node, and an observer that polls their status. */
import type { LabCluster } from '../faults/cluster.ts';
import type { History } from '../history/history.ts';
import { seeded } from '../kernel/seeded.ts';
import { MACHINE_TIME } from '../kernel/time.ts';
import { LatticeClient } from '../backends/client.ts';
import type { Stage } from '../nemesis/stage.ts';
import { Observer } from './workloads/observer.ts';
import { Recorder } from './workloads/recorder.ts';

interface StageOptions extends Pick<Stage, 'signal' | 'progress' | 'measured' | 'proof'> {
  /** decides what clients do */
  readonly seed: number;
}

/** also the measurement error of every mode change */
const STATUS_EVERY_MS = 40;
const REQUEST_TIMEOUT_MS = 5_000;

/** Clears the stage when `play` has ended. */
export async function onStage<T>(
  cluster: LabCluster,
  history: History,
  { seed, ...notes }: StageOptions,
  play: (stage: Stage) => Promise<T>,
): Promise<T> {
  const time = cluster.time ?? MACHINE_TIME;
  const members = cluster.nodes.map((node) => ({
    node,
    client:
      cluster.clientOf?.(node) ??
      new LatticeClient(() => node.url, cluster.apiToken, { timeoutMs: REQUEST_TIMEOUT_MS }),
  }));
  const observer = new Observer(members, history, { everyMs: STATUS_EVERY_MS, time });
  const recorder = new Recorder(history);
  observer.start();
  try {
    return await play({
      ...notes,
      cluster,
      members,
      history,
      recorder,
      observer,
      time,
      random: seeded(seed),
    });
  } finally {
    await observer.stop();
    for (const { client } of members) client.close();
  }
}
