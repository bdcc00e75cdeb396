/**
 * Clocks for nodes in containers, without a change of their image. A volume, filled from the image for network faults,
 * gives every node the library and holds the files that set its time.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { BackendUnavailableError } from '../../core/cluster.ts';
import type { NodeClock } from '../../core/cluster.ts';
import { getRunLabels, runOnce } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

export const CLOCKS_DIRECTORY = '/lab';
const CLOCK_LIBRARY = `${CLOCKS_DIRECTORY}/libfaketimeMT.so.1`;

/** Throws BackendUnavailableError where the image does not have the library. */
export async function createClockVolume(
  engine: ContainerRuntimeClient,
  runId: string,
  volume: string,
): Promise<void> {
  await engine.container.dockerode.createVolume({ Name: volume, Labels: getRunLabels(runId) });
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

/** libfaketime reads its file once a second; until then the old clock goes on. */
const CLOCK_READ_EVERY_MS = 1_000;

/** Makes the node with this name run on its own clock; the monotonic clock stays the machine's. */
export function getClockEnvironment(name: string): Readonly<Record<string, string>> {
  return {
    LD_PRELOAD: CLOCK_LIBRARY,
    FAKETIME_TIMESTAMP_FILE: `${CLOCKS_DIRECTORY}/${name}`,
    FAKETIME_CACHE_DURATION: String(CLOCK_READ_EVERY_MS / 1000),
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  };
}

/** Of reading a node's clock with a request, on a busy machine. */
const ERROR_MS = 100;
const SAMPLES = 3;

interface ClockedNode {
  readonly name: string;
  /** when its process was created, ms since the epoch */
  readonly launchedAt: number;
  runInside(script: string): Promise<string>;
}

/**
 * The capability `clock` of a container that has `getClockEnvironment`.
 * @param timeOf asks the node for its time, ms since the epoch; null: it does not answer
 */
export function createFakedClock(node: ClockedNode, timeOf: () => Promise<number | null>): NodeClock {
  return {
    errorMs: ERROR_MS,
    lagMs: CLOCK_READ_EVERY_MS,
    canDrift: true,
    shift: async (jumpMs, drift) => {
      const [file, text] = [
        `${CLOCKS_DIRECTORY}/${node.name}`,
        faketime(jumpMs, drift, Date.now() - node.launchedAt),
      ];
      await node.runInside(`echo '${text}' > ${file}.draft && mv ${file}.draft ${file}`);
    },
    offsetMs: () => offsetOf(timeOf),
  };
}

/**
 * The line for libfaketime's file. libfaketime applies a rate from the start of the process. The offset cancels the
 * drift up to now, so that the clock only begins to drift now.
 */
export function faketime(jumpMs: number, drift: number, ageMs: number): string {
  const offset = (jumpMs - drift * ageMs) / 1000;
  const sign = offset < 0 ? '-' : '+';
  // Always write a rate, or libfaketime keeps the previous one.
  return `${sign}${Math.abs(offset).toFixed(3)} x${(1 + drift).toFixed(6)}`;
}

/** Of a few answers, the quickest has the smallest error. @returns NaN if it does not answer */
async function offsetOf(timeOf: () => Promise<number | null>): Promise<number> {
  let best = { tookMs: Infinity, offMs: Number.NaN };
  for (let sample = 0; sample < SAMPLES; sample += 1) {
    const asked = Date.now();
    const said = await timeOf();
    const tookMs = Date.now() - asked;
    if (said !== null && tookMs < best.tookMs) best = { tookMs, offMs: said - asked - tookMs / 2 };
  }
  return best.offMs;
}
