/**
 * Gives each node in a container its own wall clock, so that a fault can make the clock jump or drift. The node's image
 * does not change. Instead, the node mounts a volume and preloads libfaketime from it. The same volume holds one
 * settings file per node, from which libfaketime reads the offset and the speed of that node's clock.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { BackendUnavailableError } from '../../core/cluster.ts';
import type { NodeClock } from '../../core/cluster.ts';
import { getRunLabels, runInTemporaryContainer } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

/** The path at which a node must mount the volume from `createClockVolume`. */
export const CLOCKS_DIRECTORY = '/lab';
const CLOCK_LIBRARY_PATH = `${CLOCKS_DIRECTORY}/libfaketimeMT.so.1`;

/** How often libfaketime reads its settings file. A new setting has no effect until the next read. */
const SETTINGS_READ_INTERVAL_MS = 1_000;

/** How inexact a measurement of a node's clock can be on a busy machine. The clock is read by a request to the node. */
const MEASUREMENT_ERROR_MS = 100;
const SAMPLES_PER_MEASUREMENT = 3;

/** The parts of a container node that its clock needs. */
interface ClockOwner {
  readonly name: string;
  /** When the node's process was created, in milliseconds since the epoch. */
  readonly launchedAt: number;
  /** Runs a shell script in the node's container. */
  runInside(script: string): Promise<string>;
}

/**
 * Creates a volume and copies libfaketime into it from the image that holds the lab's tools.
 *
 * @throws BackendUnavailableError if that image does not contain the library
 */
export async function createClockVolume(
  engine: ContainerRuntimeClient,
  runId: string,
  volume: string,
): Promise<void> {
  await engine.container.dockerode.createVolume({ Name: volume, Labels: getRunLabels(runId) });

  const copyResult = await runInTemporaryContainer(engine, {
    runId,
    image: FAULTS_IMAGE,
    // The volume is writable for all users, because the settings files are written from inside the nodes' containers.
    script: 'cp /usr/lib/*/faketime/libfaketimeMT.so.1 /volume && chmod 777 /volume',
    volume,
  });
  if (copyResult.exitCode !== 0)
    throw new BackendUnavailableError(
      `the image ${FAULTS_IMAGE} has no libfaketime, which clock faults need`,
      'run scripts/bootstrap/base-image.sh',
    );
}

/** Returns the environment variables that give a node its own wall clock. The monotonic clock is not affected. */
export function getClockEnvironment(nodeName: string): Readonly<Record<string, string>> {
  return {
    LD_PRELOAD: CLOCK_LIBRARY_PATH,
    FAKETIME_TIMESTAMP_FILE: `${CLOCKS_DIRECTORY}/${nodeName}`,
    FAKETIME_CACHE_DURATION: String(SETTINGS_READ_INTERVAL_MS / 1000),
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  };
}

/**
 * Creates the object that shifts and measures the clock of a node. The node's container must have the variables from
 * `getClockEnvironment`.
 *
 * @param readNodeTime Returns the node's time in milliseconds since the epoch, or null if the node does not respond.
 */
export function createFakedClock(node: ClockOwner, readNodeTime: () => Promise<number | null>): NodeClock {
  return {
    uncertaintyMs: MEASUREMENT_ERROR_MS,
    lagMs: SETTINGS_READ_INTERVAL_MS,
    canDrift: true,
    shift: async (jumpMs, drift) => {
      const file = `${CLOCKS_DIRECTORY}/${node.name}`;
      const setting = formatFaketimeSetting(jumpMs, drift, Date.now() - node.launchedAt);
      // The file is replaced by a rename, so that libfaketime never reads a partly written file.
      await node.runInside(`echo '${setting}' > ${file}.draft && mv ${file}.draft ${file}`);
    },
    measureOffsetMs: () => measureOffsetMs(readNodeTime),
  };
}

/**
 * Formats the content of libfaketime's settings file, such as `+5.000 x1.010000`: an offset in seconds and a speed.
 *
 * libfaketime applies the speed to all the time since the process started, but the clock should begin to drift only
 * now. The offset therefore subtracts the drift that libfaketime adds for the past.
 *
 * @param jumpMs How far ahead the clock is from now on.
 * @param drift How many milliseconds the clock gains per millisecond.
 */
export function formatFaketimeSetting(jumpMs: number, drift: number, processAgeMs: number): string {
  const pastDriftMs = drift * processAgeMs;
  const offsetSeconds = (jumpMs - pastDriftMs) / 1000;
  const sign = offsetSeconds < 0 ? '-' : '+';
  const speed = 1 + drift;

  // The speed is written even if it is 1, because libfaketime would otherwise keep the previous speed.
  return `${sign}${Math.abs(offsetSeconds).toFixed(3)} x${speed.toFixed(6)}`;
}

/**
 * Measures how far the node's clock is ahead of the lab's clock. The function takes several samples and uses the sample
 * with the shortest round trip, which has the smallest error.
 *
 * @returns NaN if the node never responds
 */
async function measureOffsetMs(readNodeTime: () => Promise<number | null>): Promise<number> {
  let shortestRoundTripMs = Infinity;
  let bestOffsetMs = Number.NaN;

  for (let sample = 0; sample < SAMPLES_PER_MEASUREMENT; sample += 1) {
    const requestedAt = Date.now();
    const nodeTime = await readNodeTime();
    const roundTripMs = Date.now() - requestedAt;

    if (nodeTime !== null && roundTripMs < shortestRoundTripMs) {
      shortestRoundTripMs = roundTripMs;
      // Assume that the node read its clock halfway through the round trip.
      bestOffsetMs = nodeTime - requestedAt - roundTripMs / 2;
    }
  }

  return bestOffsetMs;
}
