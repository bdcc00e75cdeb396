/**
 * Visits the node's failpoints. At each one a node first sleeps and goes on. The next time it sleeps and kills itself.
 * A restart takes seconds, so the nodes share the points and visit them at the same time. Each node gets its whole
 * sequence at once, and the start after one crash arms the next point.
 */
import { z } from 'zod';
import { FaultError, nodesSchema, NodeStartError, StepFault } from 'aethel-chaos/plugin';
import type { EvidenceCheck, FaultKind, InferSpec } from 'aethel-chaos/plugin';
import { FAILPOINT_LOG, FAILPOINTS, FAILPOINTS_FILE } from '../../node/protocol/failpoints.ts';
import type { Failpoint } from '../../node/protocol/failpoints.ts';
import { waitForAll } from '../util/errors.ts';
import { poll } from '../util/poll.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

const POINTS = Object.keys(FAILPOINTS) as Failpoint[];
/** Long enough for an answer to reach its client, and below the time after which a member is suspected. */
const ACTIONS = 'sleep:300 crash:300';
/** On a busy machine a start took 18 s, and a purge waits for all nodes. Each look reads the whole log. */
const VISIT = { everyMs: 250, budgetMs: 120_000 };

const fields = {
  nodes: nodesSchema,
  points: z.array(z.enum(POINTS)).min(1).optional().describe('the failpoints to visit; default: all'),
};
type Spec = InferSpec<typeof fields>;

export const failpoint: FaultKind<Spec, OwnCluster> = {
  name: 'failpoint',
  label: 'failpoints',
  fields,
  effect: 'restarted',
  isInstant: true,
  docs: {
    does: 'The nodes share the failpoints. At each, a node sleeps once, and then kills itself and starts again.',
    proof: 'The node logs each crash at its point, and then a new start.',
  },
  findUnsupportedReason: (spec, cluster) =>
    whyNotOwn(spec, cluster) ??
    cluster.explainMissingCapability('runInStateDirectory') ??
    (spec.nodes.length < (spec.points ?? POINTS).filter(needsKeyChange).length
      ? 'each failpoint of a key change needs a node of its own'
      : null),
  create: ({ nodes: names, points = POINTS }, cluster) => {
    const chosen = names.flatMap((name) => [...cluster.nodes].filter((node) => node.name === name));
    const visits = dealt(points, chosen.length).flatMap((own, i) =>
      chosen[i] === undefined || own.length === 0 ? [] : new Visit(chosen[i], own),
    );
    return new StepFault({
      name: 'failpoint',
      means: visits.map(({ node, points: own }) => `${node.name} crashes ${own.join(', ')}`).join('; '),
      inject: async () => {
        await waitForAll(visits.map((visit) => visit.arm(visit.points)));
        await waitForAll([...visits.map((visit) => visit.follow()), changeKeyTwice(cluster, visits)]);
      },
      checkActive: async () => (await Promise.all(visits.map((visit) => visit.checks()))).flat(),
      lift: async () => void (await waitForAll(visits.map((visit) => visit.end()))),
      checkHealed: async () =>
        visits.map(({ node }) => ({ claim: `${node.name} runs again`, holds: node.state === 'running' })),
    });
  },
};

function needsKeyChange(point: Failpoint): boolean {
  return FAILPOINTS[point] === 'key-change';
}

/** The points of each node. Those of a key change take longest, so their nodes get no others if possible. */
function dealt(points: readonly Failpoint[], count: number): readonly (readonly Failpoint[])[] {
  const slow = points.filter(needsKeyChange);
  const first = slow.length < count ? slow.length : 0;
  const others = points.filter((point) => !needsKeyChange(point));
  return Array.from({ length: count }, (_, node) => [
    ...slow.slice(node, node + 1),
    ...others.filter((_point, i) => first + (i % (count - first)) === node),
  ]);
}

/** Adds a key and removes it again, once for each action. The second command waits ten seconds. */
async function changeKeyTwice(cluster: OwnCluster, visits: readonly Visit[]): Promise<void> {
  const waiting = visits.filter(({ points }) => points.some(needsKeyChange));
  if (waiting.length === 0) return;
  await poll(async () => waiting.every(({ starts }) => starts > 0) || null, VISIT);
  await cluster.runAdminCommand('key', 'add');
  await cluster.runAdminCommand('key', 'remove');
}

/** One node on its way through its points. */
class Visit {
  readonly node: OwnCluster['nodes'][number];
  readonly points: readonly Failpoint[];
  /** since it was armed */
  starts = 0;
  /** it crashes in all but the last of these starts */
  #startsWanted = 0;
  #logFrom = 0;

  constructor(node: Visit['node'], points: readonly Failpoint[]) {
    this.node = node;
    this.points = points;
  }

  /** Writes the sequence, and kills the node. */
  async arm(points: readonly Failpoint[]): Promise<void> {
    const { node } = this;
    const log = await node.readLogs();
    if (!log.includes(FAILPOINT_LOG.on)) throw new FaultError(`${node.name} was started without failpoints`);
    const script = `printf '${points.map((point) => `${point} ${ACTIONS}\\n`).join('')}' >${FAILPOINTS_FILE}`;
    await ('runInside' in node
      ? node.runInside(`cd ${node.stateDirectory} && ${script}`)
      : node.runInStateDirectory(script));
    [this.#logFrom, this.starts, this.#startsWanted] = [log.length, 0, points.length + 1];
    node.expectsSigkill = true;
    // From inside, so that the restart policy applies. The command ends with its container.
    await ('runInside' in node ? node.runInside('kill -KILL -1').catch(() => undefined) : node.kill());
  }

  /** Waits for the last start. A container has its restart policy; a process needs the lab. */
  async follow(): Promise<void> {
    const { node } = this;
    await poll(async () => {
      if (!('runInside' in node))
        await node.start().catch((error: unknown) => {
          if (!(error instanceof NodeStartError && error.detail.includes(FAILPOINT_LOG.fires))) throw error;
        });
      this.starts = (await this.#lines(FAILPOINT_LOG.on)).length;
      return this.starts >= this.#startsWanted || null;
    }, VISIT);
  }

  async checks(): Promise<readonly EvidenceCheck[]> {
    const crashes = (await this.#lines(FAILPOINT_LOG.fires)).filter((line) => line.includes('crash:'));
    return this.points.map((point, i) => ({
      claim: `${this.node.name} crashed at ${point}, and started again`,
      holds: crashes.some((line) => line.includes(point)) && this.starts > i + 1,
    }));
  }

  /** Resolves when the node serves, and no point is armed. @throws NodeStartError */
  async end(): Promise<void> {
    const { node } = this;
    if (this.starts < this.#startsWanted) await this.arm([]).then(() => this.follow());
    // The lab must have seen the last crash before it stops expecting one.
    if ('runInside' in node) await node.refresh();
    node.expectsSigkill = false;
    if ('runInside' in node) await node.waitUntilServing();
  }

  async #lines(message: string): Promise<readonly string[]> {
    const log = (await this.node.readLogs()).slice(this.#logFrom);
    return log.split('\n').filter((line) => line.includes(message));
  }
}
