/** What the lattice's driver works with: the lab, a client for every node, and an observer of their status. */
import { LatticeClient } from './cluster/client.ts';
import type { OpenedCluster } from './cluster/open.ts';
import { Serial } from '../core/util/serial.ts';
import type { Lab } from '../core/lab.ts';
import { Reachability } from './reachability.ts';
import type { Member } from './member.ts';
import { Observer } from './observer.ts';
import { Recorder } from './store/recorder.ts';

export interface Stage extends Lab {
  readonly cluster: OpenedCluster;
  readonly members: readonly Member[];
  readonly recorder: Recorder;
  readonly observer: Observer;
  readonly reachability: Reachability;
  /** one at a time, because nodes relay each other's writes */
  readonly captures: Serial;
}

/** Above the limit of an answer, so that a slow node does not look like a silent one. */
const REQUEST_TIMEOUT_MS = 10_000;

/** The observer polls from now on. @param statusEveryMs also the measurement error of every mode change */
export function openStage(lab: Lab, cluster: OpenedCluster, statusEveryMs: number): Stage {
  const members = cluster.nodes.map((node) => ({
    node,
    client:
      cluster.clientOf?.(node) ??
      new LatticeClient(() => node.url, cluster.apiToken, { timeoutMs: REQUEST_TIMEOUT_MS }),
  }));
  const observer = new Observer(members, lab.history, { everyMs: statusEveryMs, time: lab.time });
  observer.start();
  const reachability = new Reachability(
    cluster.nodes.map(({ name }) => name),
    cluster.backend,
  );
  lab.history.listen((op) => reachability.add(op));
  return {
    ...lab,
    cluster,
    reachability,
    captures: new Serial(),
    members,
    observer,
    recorder: new Recorder(lab.history),
  };
}

export async function closeStage({ observer, members }: Stage): Promise<void> {
  await observer.stop();
  for (const { client } of members) client.close();
}
