/**
 * Gives the whole cluster a new key while it runs, as an operator does: add the new key, use it, and remove the old one
 * when the fault is lifted. No node may be disturbed by it. The lab's own handshakes show which keys a node accepts.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { FaultError, StepFault } from 'aethel-chaos/plugin';
import type { EvidenceCheck, FaultKind, FaultSpec } from 'aethel-chaos/plugin';
import { poll } from '../util/poll.ts';
import { readClusterKeys } from '../cluster/cluster-keys.ts';
import { sendHandshake } from '../cluster/http-lung-client.ts';
import { getExclusions } from './exclusions.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

/** Nodes check the key file once a second; a busy machine may take longer. */
const READ_PATIENCE = { everyMs: 100, budgetMs: 10_000 };
/** No handshake shows which of two accepted keys a node dials with, so that step gets two checks of the file. */
const USE_MS = 2_000;
const ACCEPTED = 200;
const REFUSED = 401;

export const newKey: FaultKind<FaultSpec, OwnCluster> = {
  name: 'new-key',
  label: 'new cluster key',
  fields: {},
  effect: 'links',
  docs: {
    does: 'The commands `key add`, `key use` and `key remove` change the file that all nodes read.',
    proof:
      'Each running node accepts a handshake with the new key, and in the end refuses one with the old key.',
  },
  createExamples: () => ({ 'all nodes': {} }),
  findUnsupportedReason: whyNotOwn,
  create: (_, cluster) => createKeyChange(cluster),
};

function createKeyChange(cluster: OwnCluster): StepFault {
  let change: { readonly oldKey: Buffer; readonly newKey: Buffer } | null = null;
  let mayRemoveAt = 0;

  /** A node that is down or frozen reads the file when it runs again, and the audit then tries the old key there. */
  const checkKeys = async (oldKeyStatus: number): Promise<readonly EvidenceCheck[]> => {
    const keys = change;
    if (keys === null) return [{ claim: 'a new key was added', holds: false }];
    const running = cluster.nodes.filter(({ state }) => state === 'running');
    const verb = oldKeyStatus === ACCEPTED ? 'accepts' : 'refuses';
    return Promise.all(
      running.map(async ({ name, url }) => ({
        claim: `${name} accepts the new key, and ${verb} the old key`,
        holds:
          (await sendHandshake(url, keys.newKey)) === ACCEPTED &&
          (await sendHandshake(url, keys.oldKey)) === oldKeyStatus,
      })),
    );
  };
  const waitForNodes = async (oldKeyStatus: number): Promise<readonly EvidenceCheck[]> => {
    let checks: readonly EvidenceCheck[] = [];
    await poll(async () => {
      checks = await checkKeys(oldKeyStatus);
      return checks.every(({ holds }) => holds) || null;
    }, READ_PATIENCE);
    return checks;
  };

  return new StepFault({
    name: 'new-key',
    means: 'key add, then key use: all nodes change to a new cluster key',
    inject: async () => {
      await cluster.runAdminCommand('key', 'add');
      const { currentKey, additionalKey } = await readClusterKeys(cluster);
      if (additionalKey === null) throw new FaultError('key add has not added a key');
      change = { oldKey: currentKey, newKey: additionalKey };
      await waitForNodes(ACCEPTED);

      await cluster.runAdminCommand('key', 'use');
      mayRemoveAt = performance.now() + USE_MS;
    },
    checkActive: () => waitForNodes(ACCEPTED),
    lift: async () => {
      if (change === null) return;
      await delay(Math.max(0, mayRemoveAt - performance.now()));
      await cluster.runAdminCommand('key', 'remove');
      await waitForNodes(REFUSED);
      getExclusions(cluster).removedKeys.push(change.oldKey);
    },
    checkHealed: () => waitForNodes(REFUSED),
  });
}
