/**
 * Clocks for nodes in containers, without a change of their image. A volume, filled from the image for network faults,
 * gives every node the library and holds the files that set its time.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { labelsOf, runOnce } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';
import { BackendUnavailableError } from '../../core/cluster.ts';

export const CLOCKS_DIRECTORY = '/lab';
export const CLOCK_LIBRARY = `${CLOCKS_DIRECTORY}/libfaketimeMT.so.1`;

/** Throws BackendUnavailableError where the image does not have the library. */
export async function lendClocks(
  engine: ContainerRuntimeClient,
  runId: string,
  volume: string,
): Promise<void> {
  await engine.container.dockerode.createVolume({ Name: volume, Labels: labelsOf(runId) });
  const { code } = await runOnce(engine, {
    runId,
    image: FAULTS_IMAGE,
    // The nodes' user writes their clocks' files there.
    script: 'cp /usr/lib/*/faketime/libfaketimeMT.so.1 /volume && chmod 777 /volume',
    volume,
  });
  if (code !== 0)
    throw new BackendUnavailableError(
      `${FAULTS_IMAGE} has no libfaketime`,
      'run scripts/bootstrap/base-image.sh',
    );
}
