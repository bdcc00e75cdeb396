/**
 * Restarts nodes with another version, one by one, while the others run.
 *
 *   image   they run that image. Lifting the fault restores the original one
 *   from    the cluster starts with that image, and they change to the image under test. They keep it, because an
 *           older version need not read the state of a newer one
 */
import { z } from 'zod';
import { nodesSchema, StepFault } from 'aethel-chaos/plugin';
import type { EvidenceCheck, Cluster, FaultKind, InferSpec } from 'aethel-chaos/plugin';
import { respondsToHealthCheck } from '../cluster/node-requests.ts';
import type { LatticeContainer } from '../cluster/containers/node.ts';
import { NODE_IMAGE } from '../cluster/containers/image.ts';
import type { ContainerCluster } from '../cluster/containers/cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

const fields = {
  nodes: nodesSchema,
  image: z.string().min(1).max(200).optional().describe('one node after the other runs this image instead'),
  from: z.string().min(1).max(200).optional().describe('the cluster starts with this image'),
};

/** The image that the example upgrades to; gate/test/faults/next-image.ts builds it. */
export const NEXT_IMAGE = `${NODE_IMAGE}-next`;

export const upgrade: FaultKind<InferSpec<typeof fields>, ContainerCluster> = {
  name: 'upgrade',
  fields,
  effect: 'restarted',
  docs: {
    does: 'Containers keep their data and change `from` an image to your checkout, or to an `image` and back.',
    proof: 'Each node runs the requested image and answers.',
  },
  createExamples: ({ nodes: names }) => ({ 'all nodes': { nodes: names, image: NEXT_IMAGE } }),
  findUnsupportedReason: (spec, cluster) => {
    const reason =
      (cluster as Cluster).backend === 'processes' ? 'processes run no image' : whyNotOwn(spec, cluster);
    if (reason !== null) return reason;
    if (spec.image === undefined)
      return spec.from === undefined ? 'an upgrade needs the name of another image' : null;
    return cluster.hasImage(spec.image) ? null : `the engine has no image ${spec.image}`;
  },
  create: (spec, cluster) => {
    const upgraded = cluster.nodes.filter(({ name }) => spec.nodes.includes(name));
    return changed(upgraded, spec.image ?? cluster.image, spec.image !== undefined);
  },
};

function changed(upgraded: readonly LatticeContainer[], image: string, goesBack: boolean): StepFault {
  const originals = new Map<LatticeContainer, string>();
  const checks = (isBack: boolean): Promise<readonly EvidenceCheck[]> =>
    Promise.all(
      upgraded.map(async (node) => {
        const [from = '', now] = [originals.get(node), await node.readImageName()];
        return {
          claim: isBack
            ? `${node.name} runs ${now} and answers`
            : `${node.name} ran ${from}, now runs ${now}, and answers`,
          holds:
            (isBack ? now === from : now === image && now !== from) &&
            (await respondsToHealthCheck(node.url)),
        };
      }),
    );
  return new StepFault({
    name: 'upgrade',
    means: `${upgraded.map(({ name }) => name).join(', then ')}: SIGTERM, and a restart from ${image}`,
    inject: async () => {
      for (const node of upgraded) {
        originals.set(node, await node.readImageName());
        await node.changeImage(image);
      }
    },
    checkActive: () => checks(false),
    lift: async () => {
      if (goesBack) for (const [node, original] of originals) await node.changeImage(original);
    },
    checkHealed: () => checks(goesBack),
  });
}
