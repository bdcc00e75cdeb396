/**
 * Subscribes to the Docker engine's events about containers. ./cluster.ts uses them to notice when a container starts
 * or exits without the lab having caused it.
 */
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import type { ContainerRuntimeClient } from 'testcontainers';
import { z } from 'zod';
import { parseJsonOrKeepText } from '../../core/util/json.ts';

/** The fields that the lab reads from an event. The engine calls the affected container the event's actor. */
const ContainerEvent = z.object({
  Actor: z.object({ ID: z.string(), Attributes: z.object({ exitCode: z.coerce.number().optional() }) }),
});

/**
 * Reports every start and every exit of the selected containers.
 *
 * @param filters Selects the containers, in the format of the filters of `docker events`.
 * @param onStartOrExit Called for each event. The exit code is undefined if the container has started.
 * @returns a function that ends the subscription
 */
export async function watchContainers(
  engine: ContainerRuntimeClient,
  filters: Readonly<Record<string, string[]>>,
  onStartOrExit: (containerId: string, exitCode: number | undefined) => void,
): Promise<() => void> {
  const stream = await engine.container.dockerode.getEvents({
    filters: { type: ['container'], event: ['start', 'die'], ...filters },
  });
  assert(stream instanceof Readable, "the engine's response is a stream that can be destroyed");

  // Errors are ignored. Either the lab has closed the stream, or the engine is gone and all other calls fail too.
  stream.on('error', () => undefined);
  const lineReader = createInterface({ input: stream });
  lineReader.on('error', () => undefined);

  lineReader.on('line', (line) => {
    const parseResult = ContainerEvent.safeParse(parseJsonOrKeepText(line));
    if (!parseResult.success) return;

    const container = parseResult.data.Actor;
    onStartOrExit(container.ID, container.Attributes.exitCode);
  });

  return () => stream.destroy();
}
