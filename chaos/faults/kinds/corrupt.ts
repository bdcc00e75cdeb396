/**
 * Damages the store of nodes. Each node is killed, its store's file is truncated or gets one flipped bit, and the node
 * starts again. It may repair itself or refuse to start; the evidence says which. If a node does not run when the fault
 * is lifted, its file is restored.
 */
import { errorMessage } from '../../kernel/error-message.ts';
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { Check } from '../../kernel/fault.ts';
import { answers } from '../../backends/ask-node.ts';
import type { Damage, LabNode } from '../../backends/lab-node.ts';
import type { FaultKind } from '../kind.ts';
import { StepFault } from '../means/steps.ts';
import { onEach } from '../means/together.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({
  kind: z.literal('corrupt'),
  nodes,
  how: z.enum(['torn', 'flipped']).describe('torn: the store is truncated. flipped: one bit is flipped'),
  seed: z.int().min(0).max(0xffff_ffff).describe('which bytes'),
});
type Corrupt = z.infer<typeof schema>;

export const corrupt: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  destroysState: true,
  proof: 'The file has changed, and the node repairs it or refuses to start.',
  trials: ([first = '']) => [
    { name: 'corrupt: torn', spec: { kind: 'corrupt', nodes: [first], how: 'torn', seed: 1 } },
    { name: 'corrupt: flipped', spec: { kind: 'corrupt', nodes: [first], how: 'flipped', seed: 1 } },
  ],
  backends: {
    containers: {
      by: 'The node is killed. Its store is truncated, or one bit is flipped. Then the node starts again.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, (node) => damagedStore(spec, node)),
    },
    processes: {
      by: 'The same.',
      make: (spec, site) => onEach(spec.nodes, site.nodes, (node) => damagedStore(spec, node)),
    },
    simulated: null,
  },
};

export type StoreNode = Pick<LabNode, 'name' | 'url' | 'state' | 'kill' | 'damageStore' | 'restoreStore'> & {
  start(): Promise<unknown>;
};

export function damagedStore({ how, seed }: Pick<Corrupt, 'how' | 'seed'>, node: StoreNode): StepFault {
  let damage: Damage | null = null;
  let refusal: string | null = null;
  const damaged = how === 'torn' ? 'truncated' : 'with one flipped bit';
  return new StepFault({
    name: 'corrupt',
    means: `SIGKILL to ${node.name}, its store ${damaged}, and a restart`,
    back: 'restore the file if the node does not run; else do nothing',
    inject: async () => {
      await node.kill();
      damage = await node.damageStore(how, seed);
      refusal = null;
      await node.start().catch((error: unknown) => {
        refusal = errorMessage(error);
      });
    },
    bites: async () => [told(node.name, how, damage), await outcome(node, refusal)],
    lift: async () => {
      if (node.state === 'running') return;
      await node.restoreStore();
      await node.start();
    },
    healed: async () => [
      { claim: say('evidence.answers', { node: node.name }), holds: await answers(node.url) },
    ],
  });
}

function told(name: string, how: Corrupt['how'], damage: Damage | null): Check {
  if (damage === null) return { claim: say('evidence.damaged', { node: name }), holds: false };
  const { at, bytes, before, after } = damage;
  const code = how === 'torn' ? 'evidence.torn' : 'evidence.flipped';
  return {
    claim: say(code, { node: name, at, bytes, before: before.slice(0, 8), after: after.slice(0, 8) }),
    holds: before !== after,
  };
}

/** A node may run or refuse to start. If it does neither, the fault is not proven. */
async function outcome(node: StoreNode, refusal: string | null): Promise<Check> {
  if (refusal !== null)
    return { claim: say('evidence.refused-start', { node: node.name, reason: refusal }), holds: true };
  return { claim: say('evidence.started', { node: node.name }), holds: await answers(node.url) };
}
