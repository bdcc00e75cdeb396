/**
 * Writes the SBOM and the provenance of each tested image into the directory that is packed. This happens when packing
 * and not in each run, because a gate has many runs of one image. Images are found by their id, never by their name.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { writeJson } from '../runner/run-directory.ts';
import { connectEngine } from '../backends/containers/engine.ts';
import { FAULTS_IMAGE } from '../backends/containers/image.ts';
import { lookInside } from '../backends/containers/look-inside.ts';
import { provenanceOf } from './provenance.ts';
import { LISTS, sbomOf } from './sbom.ts';
import { imagesOf, subjectOf } from './statement.ts';
import type { PackedRun, UsedImage } from './statement.ts';

/** @returns a message for each image that the engine cannot inspect. The pack is still valid without its SBOM. */
export async function describeImages(
  directory: string,
  runs: readonly PackedRun[],
): Promise<readonly string[]> {
  const troubles: string[] = [];
  for (const { results } of runs)
    for (const image of testedImagesOf([{ results }])) {
      const { sbom, provenance } = papersOf(image);
      if (existsSync(path.join(directory, provenance))) continue;
      try {
        const inside = await lookInside(await connectEngine(), image.id, Object.values(LISTS), results.runId);
        writeJson(directory, sbom, sbomOf(image, inside));
        writeJson(directory, provenance, provenanceOf(image, results, inside));
      } catch (error) {
        troubles.push(`no SBOM and no provenance of ${image.name}: ${(error as Error).message.trim()}`);
      }
    }
  return [...new Set(troubles)];
}

/** The lab's side containers are tools, and not under test. */
export function testedImagesOf(runs: readonly PackedRun[]): readonly UsedImage[] {
  return imagesOf(runs).filter(({ name }) => name !== FAULTS_IMAGE);
}

/** The file names of an image's SBOM and provenance. */
export function papersOf(image: UsedImage): { readonly sbom: string; readonly provenance: string } {
  const name = `image-${subjectOf(image).digest.sha256.replaceAll(/\W/g, '').slice(0, 12)}`;
  return { sbom: `${name}.sbom.cdx.json`, provenance: `${name}.provenance.json` };
}
