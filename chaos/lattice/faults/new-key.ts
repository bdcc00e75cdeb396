/**
 * Gives the whole cluster a new key while it runs, as an operator does: add the new key, use it, and remove the old one
 * when the fault is lifted. No node may be disturbed by it.
 */
import { poll, StepFault } from '../../plugin.ts';
import type { Check, ClusterNode, FaultKind, FaultSpec } from '../../plugin.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

/** Nodes check the key file once a second; a busy machine may take longer. */
const READ_BUDGET_MS = 10_000;
const LOOK_EVERY_MS = 100;
/** The node's log line after each change. */
const CHANGED = 'The cluster keys have changed';
const FINGERPRINT = /^[0-9a-f]{4}-[0-9a-f]{4}/gm;

export const newKey: FaultKind<FaultSpec, OwnCluster> = {
  name: 'new-key',
  label: 'new cluster key',
  fields: {},
  effect: 'links',
  docs: {
    does: 'The commands `key add`, `key use` and `key remove` change the file that all nodes read.',
    proof: 'Each node logs that it uses the new key, and then that it accepts no other one.',
  },
  examples: () => ({ 'all nodes': {} }),
  whyNot: whyNotOwn,
  make: (_, cluster) => changedKey(cluster),
};

function changedKey(cluster: OwnCluster): StepFault {
  let keys: readonly string[] = [];
  const checks = (): Promise<readonly Check[]> =>
    Promise.all(
      cluster.nodes.map(async (node) => ({
        claim: `${node.name} has read that these keys are valid: ${keys.join(', ')}`,
        holds: await hasRead(node, keys),
      })),
    );
  const change = async (step: 'add' | 'use' | 'remove'): Promise<void> => {
    keys = (await cluster.administer('key', step)).match(FINGERPRINT) ?? [];
    await poll(async () => ((await checks()).every(({ holds }) => holds) ? true : null), {
      everyMs: LOOK_EVERY_MS,
      budgetMs: READ_BUDGET_MS,
    });
  };
  return new StepFault({
    name: 'new-key',
    means: 'key add, then key use: all nodes change to a new cluster key',
    inject: async () => {
      await change('add');
      await change('use');
    },
    inForce: checks,
    lift: () => change('remove'),
    healed: checks,
  });
}

/** Whether the last change in its log names these keys and no others. */
async function hasRead(node: ClusterNode, keys: readonly string[]): Promise<boolean> {
  const last = (await node.logs()).split('\n').findLast((line) => line.includes(CHANGED)) ?? '';
  const said = last.slice(last.indexOf(CHANGED)).match(/[0-9a-f]{4}-[0-9a-f]{4}/g) ?? [];
  return keys.length > 0 && said.join() === keys.join();
}
