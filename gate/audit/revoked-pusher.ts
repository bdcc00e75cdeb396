/**
 * Pushes the records of revoked members to every node that starts, under their identities.
 *
 * A node that has forgotten a revocation learns it again from the first honest member that it meets. The revoked
 * member's own process retries only once a second, so it would mostly lose that race, which a determined attacker wins.
 * The pushes are not judged themselves. The next audit looks for the records.
 */
import { readClusterKeys } from '../cluster/cluster-keys.ts';
import { pushRecords } from '../cluster/http-lung-client.ts';
import type { Context } from '../context.ts';
import { getExclusions } from '../faults/exclusions.ts';
import type { RevokedMember } from '../faults/exclusions.ts';
import type { OwnCluster } from '../faults/own-cluster.ts';
import type { Member } from '../member.ts';

/** A node needs longer than this from opening its port to fetching the member list. */
const RETRY_MS = 20;
const IDLE_MS = 100;
const FORBIDDEN = 403;

export class RevokedPusher {
  readonly #context: Context;
  #clusterKey: { readonly key: Buffer; readonly removedCount: number } | null = null;
  #isRunning = false;
  #loops: readonly Promise<void>[] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  start(): void {
    const { cluster, members } = this.#context;
    if (cluster.backend === 'simulated') return;
    this.#isRunning = true;
    this.#loops = [this.#keepKeyCurrent(cluster), ...members.map((member) => this.#keepPushing(member))];
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  /** Reads the cluster key in advance, because there is no time for that when a node starts. */
  async #keepKeyCurrent(cluster: OwnCluster): Promise<void> {
    const { revokedMembers, removedKeys } = getExclusions(cluster);
    while (this.#isRunning) {
      await this.#context.time.wait(IDLE_MS);
      const removedCount = removedKeys.length;
      if (revokedMembers.length > 0 && this.#clusterKey?.removedCount !== removedCount) {
        const keys = await readClusterKeys(cluster).catch(() => null);
        if (keys !== null) this.#clusterKey = { key: keys.used, removedCount };
      }
    }
  }

  /** Pushes until the node refuses the revoked member, and begins again whenever the node has been down. */
  async #keepPushing({ node }: Member): Promise<void> {
    const { cluster, observer, time } = this.#context;
    const { revokedMembers } = getExclusions(cluster);
    const refused = new Set<RevokedMember>();
    while (this.#isRunning) {
      await time.wait(revokedMembers.length === 0 ? IDLE_MS : RETRY_MS);
      if (node.state !== 'running' || observer.latest(node.name) === null) refused.clear();
      const clusterKey = this.#clusterKey?.key;
      if (node.state !== 'running' || clusterKey === undefined) continue;

      for (const revoked of revokedMembers) {
        const { identity, records } = revoked;
        if (records.length === 0 || refused.has(revoked)) continue;
        const call = { member: identity, url: node.url, clusterKey };
        const status = await pushRecords(call, records).catch(() => null);
        if (status === FORBIDDEN) refused.add(revoked);
        else if (status !== null) await time.wait(IDLE_MS);
      }
    }
  }
}
