/**
 * An extra member joins the cluster and lies: it runs the product's code, but sends false messages. The fault affects
 * no honest node, so checkers excuse nothing. Lifting it stops the liar.
 */
import { z } from 'zod';
import { StepFault } from 'aethel-chaos/plugin';
import type { EvidenceCheck, FaultKind, InferSpec } from 'aethel-chaos/plugin';
import { LIE_NAMES } from '../../sim/lies/table.ts';
import { poll } from '../util/poll.ts';
import type { LatticeNode } from '../cluster/cluster.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

const fields = {
  lies: z.array(z.enum(LIE_NAMES)).min(1).readonly().describe('told in this order, in a loop'),
  eachMs: z.int().min(100).max(600_000).describe('how long each lie is told'),
};

const FIRST_LIE = { everyMs: 100, budgetMs: 20_000 };
/** Extra time for the remaining lies: the liar keeps to a lie until it has been able to send it. */
const LAST_LIE = { everyMs: 500, budgetMs: 20_000 };

export const liar: FaultKind<InferSpec<typeof fields>, OwnCluster> = {
  name: 'liar',
  label: 'lying member',
  fields,
  effect: 'none',
  docs: {
    does: 'An extra node joins. It runs a malicious build.',
    proof:
      'The new node sends false messages, such as wrong roots. Its log lists each kind that it has sent.',
  },
  createExamples: () => ({ 'one lie': { lies: ['covers'], eachMs: 1_000 } }),
  findUnsupportedReason: whyNotOwn,
  create: lying,
};

function lying({ lies, eachMs }: InferSpec<typeof fields>, cluster: OwnCluster): StepFault {
  let member: LatticeNode | null = null;
  const env = { AETHEL_LIES: lies.join(), AETHEL_LIE_MS: String(eachMs) };
  // A lie that falsifies only answers is not missing if nobody asked. But it does not count as sent.
  const readLog = async (): Promise<Readonly<Record<'sent' | 'missing', readonly string[]>>> => {
    const said = (await member?.readLogs()) ?? '';
    return {
      sent: lies.filter((lie) => said.includes(`[LIAR] tells the lie ${lie}\n`)),
      missing: lies.filter((lie) => !said.includes(` the lie ${lie}\n`)),
    };
  };
  const told = async (): Promise<readonly EvidenceCheck[]> => {
    await poll(async () => ((await readLog()).missing.length === 0 ? true : null), LAST_LIE);
    const { sent, missing } = await readLog();
    const isProven = missing.length === 0 && sent.length > 0;
    const claim = isProven
      ? `the liar told these lies: ${sent.join(', ')}`
      : `the liar did not tell: ${(missing.length > 0 ? missing : lies).join(', ')}`;
    // Its log is the proof. It runs unbundled, and may be too slow to answer a request on a busy machine.
    return [{ claim, holds: isProven && member?.state === 'running' }];
  };
  return new StepFault({
    name: 'liar',
    means: `an extra member that lies: ${lies.join(', ')}`,
    inject: async () => {
      member = await cluster.grow({ program: 'gate/byzantine/node.ts', env });
      // The fault is in force from the first lie on. The liar needs a link before it can send one.
      await poll(async () => ((await readLog()).missing.length < lies.length ? true : null), FIRST_LIE);
    },
    checkActive: told,
    lift: async () => {
      if (member !== null) await cluster.shrink();
    },
    checkHealed: async () => [{ claim: 'the liar is gone', holds: member?.state !== 'running' }],
  });
}
