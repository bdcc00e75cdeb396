/**
 * Restarts nodes with another version, one by one, while the others run.
 *
 *   with an image   they run that image. Lifting the fault restores the original one
 *   without         the cluster starts with the recorded previous version, and they change to the version under test.
 *                   They keep it, because an older version need not read the state of a newer one
 */
import { say } from '../../kernel/messages/message.ts';
import { z } from 'zod';
import type { Check } from '../../kernel/fault.ts';
import { answers } from '../../worlds/ask-node.ts';
import type { ContainerNode } from '../../worlds/containers/node.ts';
import { PREVIOUS_VERSION, type LabNode } from '../../worlds/lab-node.ts';
import type { FaultKind } from '../kind.ts';
import { StepFault } from '../means/steps.ts';
import { nodes } from '../schema.ts';

const schema = z.strictObject({
  kind: z.literal('upgrade'),
  nodes,
  image: z.string().min(1).max(200).optional().describe('one node after the other runs this image instead'),
});

/** The image that the trial upgrades to; ../../trials/next-image.ts builds it. */
export const NEXT_IMAGE = 'aethel/node:lab-next';

/** Every version logs this once when it starts. */
const STARTED = 'Aethel Lattice node';

export const upgrade: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  startsOld: ({ image }) => image === undefined,
  proof: 'Each node answers. It runs the requested image, or its log shows the change of version.',
  trials: (names) => [{ name: 'upgrade', spec: { kind: 'upgrade', nodes: names, image: NEXT_IMAGE } }],
  worlds: {
    containers: {
      by: 'The nodes are upgraded one by one and keep their data. The new version is your checkout, or another image.',
      whyNot: ({ image }, { hasImage }) =>
        image === undefined || hasImage(image) ? null : say('unsupported.image', { image }),
      make: (spec, site) => {
        const struck = site.nodes.filter(({ name }) => spec.nodes.includes(name));
        return spec.image === undefined ? fromPrevious(struck) : toImage(spec.image, struck);
      },
    },
    processes: {
      by: 'The same, but the new version is always your checkout.',
      whyNot: ({ image }) => (image === undefined ? null : say('unsupported.upgrade')),
      make: (spec, site) => fromPrevious(site.nodes.filter(({ name }) => spec.nodes.includes(name))),
    },
    simulated: null,
  },
};

function fromPrevious(struck: readonly LabNode[]): StepFault {
  const checks = (): Promise<readonly Check[]> =>
    Promise.all(
      struck.map(async (node) => ({
        claim: say('evidence.from-previous', { node: node.name }),
        holds: hasLeftPrevious(await node.logs()) && (await answers(node.url)),
      })),
    );
  return new StepFault({
    name: 'upgrade',
    means: `${struck.map(({ name }) => name).join(', then ')}: SIGTERM, and a restart of our version on the same state`,
    back: 'nothing: the new version stays',
    inject: async () => {
      for (const node of struck) await node.upgrade();
    },
    bites: checks,
    lift: async () => undefined,
    healed: checks,
  });
}

/** Whether the previous version has run, and another one has started after it. */
export function hasLeftPrevious(log: string): boolean {
  const at = log.lastIndexOf(PREVIOUS_VERSION.firstLine);
  return at >= 0 && log.slice(at).split(STARTED).length > 2;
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
