/**
 * Where a tested image comes from, as SLSA provenance v1. The packer writes it after the build, so it is only the
 * packer's claim and reaches at most SLSA level 1. The lab builds our node's image itself and knows its source. For any
 * other image, it knows only the image's own metadata.
 *
 * @see https://slsa.dev/spec/v1.0/provenance
 */
import { isOfTarget } from '../reports/results.ts';
import type { Results } from '../reports/results.ts';
import type { Inside } from '../backends/containers/look-inside.ts';
import { STATEMENT_TYPE, subjectOf } from './statement.ts';
import type { UsedImage } from './statement.ts';

/** Other labels may hold anything, so they stay out of a file that is handed to others. */
const ORIGIN_LABELS = ['source', 'revision', 'version'].map((name) => `org.opencontainers.image.${name}`);

/** @param results of a run that used the image */
export function provenanceOf(
  image: UsedImage,
  results: Pick<Results, 'target' | 'environment'>,
  { createdAt, labels }: Pick<Inside, 'createdAt' | 'labels'>,
): object {
  // A target's image can inherit our label from its base.
  const isOurs = !isOfTarget(results) && image.source !== '';
  const annotations = Object.fromEntries(
    Object.entries(labels)
      .filter(([key]) => ORIGIN_LABELS.includes(key))
      .map(([key, text]) => [key, withoutSecrets(text)]),
  );
  return {
    _type: STATEMENT_TYPE,
    subject: [{ ...subjectOf(image), annotations }],
    predicateType: 'https://slsa.dev/provenance/v1',
    predicate: {
      buildDefinition: isOurs
        ? ownBuildOf(image, results.environment)
        : { buildType: 'urn:aethel:build:unknown', externalParameters: {} },
      runDetails: {
        builder: { id: `urn:aethel:builder:${isOurs ? 'chaos-lab' : 'unknown'}` },
        metadata: { finishedOn: createdAt },
      },
    },
  };
}

/** CI systems put a token into the address of the repository. */
function withoutSecrets(label: string): string {
  return label.replace(/\/\/[^/]*@/, '//').replace(/\?.*/s, '');
}

/** Before a run, the lab builds the image again unless its label is the hash of its inputs in this checkout. */
function ownBuildOf({ source }: UsedImage, { commit, dirty }: Results['environment']): object {
  return {
    buildType: 'urn:aethel:build:node-image',
    externalParameters: { dockerfile: 'Dockerfile' },
    internalParameters: { hashOfInputs: source },
    resolvedDependencies:
      commit === null
        ? []
        : [{ name: 'source', digest: { gitCommit: commit }, annotations: { isDraft: dirty } }],
  };
}
