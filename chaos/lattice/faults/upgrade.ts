/**
 * Restarts nodes with another version, one by one, while the others run.
 *
 *   image   they run that image. Lifting the fault restores the original one
 *   from    the cluster starts with that image, and they change to the image under test. They keep it, because an
 *           older version need not read the state of a newer one
 */
import { z } from 'zod';
import type { Check } from '../../core/fault.ts';
import { answers } from '../cluster/ask-node.ts';
import type { LatticeNode } from '../cluster/containers/node.ts';
import { NODE_IMAGE } from '../../backends/docker/image.ts';
import type { FaultKind } from '../../faults/kind.ts';
import { StepFault } from '../../faults/parts/steps.ts';
import { nodes } from '../../faults/schema.ts';

const schema = z.strictObject({
  kind: z.literal('upgrade'),
  nodes,
  image: z.string().min(1).max(200).optional().describe('one node after the other runs this image instead'),
  from: z.string().min(1).max(200).optional().describe('the cluster starts with this image'),
});

/** The image that the trial upgrades to; test/faults/next-image.ts builds it. */
export const NEXT_IMAGE = `${NODE_IMAGE}-next`;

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
        if (image === undefined)
          return from === undefined ? 'an upgrade needs the name of another image' : null;
        return hasImage(image) ? null : `the engine has no image ${image}`;
      },
      make: (spec, site) => {
        const struck = site.nodes.filter(({ name }) => spec.nodes.includes(name));
        return changed(struck, spec.image ?? site.image, spec.image !== undefined);
      },
    },
    processes: 'processes run no image',
    simulated: null,
  },
};

function changed(upgraded: readonly LatticeNode[], image: string, goesBack: boolean): StepFault {
  const originals = new Map<LatticeNode, string>();
  const checks = (isBack: boolean): Promise<readonly Check[]> =>
    Promise.all(
      upgraded.map(async (node) => {
        const [from = '', now] = [originals.get(node), await node.image()];
        return {
          claim: isBack
            ? `${node.name} runs ${now} and answers`
            : `${node.name} ran ${from}, now runs ${now}, and answers`,
          holds: (isBack ? now === from : now === image && now !== from) && (await answers(node.url)),
        };
      }),
    );
  return new StepFault({
    name: 'upgrade',
    means: `${upgraded.map(({ name }) => name).join(', then ')}: SIGTERM, and a restart from ${image}`,
    inject: async () => {
      for (const node of upgraded) {
        originals.set(node, await node.image());
        await node.changeImage(image);
      }
    },
    inForce: () => checks(false),
    lift: async () => {
      if (goesBack) for (const [node, original] of originals) await node.changeImage(original);
    },
    healed: () => checks(goesBack),
  });
}
