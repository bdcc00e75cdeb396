/**
 * Restarts nodes with another version, one by one, while the others run.
 *
 *   image   they run that image. Lifting the fault restores the original one
 *   from    the cluster starts with that image, and they change to the image under test. They keep it, because an
 *           older version need not read the state of a newer one
 */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { Check } from '../../kernel/fault.ts';
import { answers } from '../../backends/ask-node.ts';
import type { ContainerNode } from '../../backends/containers/node.ts';
import { NODE_IMAGE } from '../../backends/containers/image.ts';
import type { FaultKind } from '../kind.ts';
import { StepFault } from '../means/steps.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({
  kind: z.literal('upgrade'),
  nodes,
  image: z.string().min(1).max(200).optional().describe('one node after the other runs this image instead'),
  from: z.string().min(1).max(200).optional().describe('the cluster starts with this image'),
});

/** The image that the trial upgrades to; ../../self-test/next-image.ts builds it. */
export const NEXT_IMAGE = 'aethel/node:lab-next';

export const upgrade: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  firstImage: ({ from }) => from,
  proof: 'Each node runs the requested image and answers.',
  trials: (names) => [{ name: 'upgrade', spec: { kind: 'upgrade', nodes: names, image: NEXT_IMAGE } }],
  backends: {
    containers: {
      by: 'The nodes keep their data and change `from` an image to your checkout, or to an `image` and back.',
      whyNot: ({ image, from }, { hasImage }) => {
        if (image === undefined) return from === undefined ? say('unsupported.no-image') : null;
        return hasImage(image) ? null : say('unsupported.image', { image });
      },
      make: (spec, site) => {
        const struck = site.nodes.filter(({ name }) => spec.nodes.includes(name));
        return spec.image === undefined ? toOurs(struck) : toImage(spec.image, struck);
      },
    },
    processes: say('unsupported.upgrade'),
    simulated: null,
  },
};

function toOurs(struck: readonly ContainerNode[]): StepFault {
  const before = struck.map((node) => ({ node, from: node.image }));
  const checks = (): Promise<readonly Check[]> =>
    Promise.all(
      before.map(async ({ node, from }) => ({
        claim: say('evidence.upgraded-from', { node: node.name, from, image: node.image }),
        holds: node.image !== from && (await answers(node.url)),
      })),
    );
  return new StepFault({
    name: 'upgrade',
    means: `${struck.map(({ name }) => name).join(', then ')}: SIGTERM, and a restart of our version on the same state`,
    back: 'nothing: the new version stays',
    inject: async () => {
      for (const node of struck) await node.changeImage(NODE_IMAGE);
    },
    bites: checks,
    lift: async () => undefined,
    healed: checks,
  });
}

function toImage(image: string, struck: readonly ContainerNode[]): StepFault {
  const before = new Map(struck.map((node) => [node, node.image] as const));
  const checks = async (wanted: (node: ContainerNode) => string): Promise<readonly Check[]> =>
    Promise.all(
      struck.map(async (node) => ({
        claim: say('evidence.upgraded', { node: node.name, image: node.image }),
        holds: node.image === wanted(node) && (await answers(node.url)),
      })),
    );
  return new StepFault({
    name: 'upgrade',
    means: `${struck.map(({ name }) => name).join(', then ')}: SIGTERM, and a restart from ${image} on the same state`,
    back: 'the same with the original image',
    inject: async () => {
      for (const node of struck) await node.changeImage(image);
    },
    bites: () => checks(() => image),
    lift: async () => {
      for (const [node, old] of before) await node.changeImage(old);
    },
    healed: () => checks((node) => before.get(node) ?? ''),
  });
}
