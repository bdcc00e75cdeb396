/** Follows the engine's events about some containers: each start and each end. */
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import type { ContainerRuntimeClient } from 'testcontainers';
import { z } from 'zod';
import { jsonOrText } from '../../core/util/json.ts';

const ContainerEvent = z.object({
  Actor: z.object({ ID: z.string(), Attributes: z.object({ exitCode: z.coerce.number().optional() }) }),
});

/** @param which the engine's filters. @param tell gets an exit code for an end. @returns how to stop listening */
export async function watchContainers(
  engine: ContainerRuntimeClient,
  which: Readonly<Record<string, string[]>>,
  tell: (id: string, exitCode: number | undefined) => void,
): Promise<() => void> {
  const stream = await engine.container.dockerode.getEvents({
    filters: { type: ['container'], event: ['start', 'die'], ...which },
  });
  assert(stream instanceof Readable, "the engine's answer is a stream that can be destroyed");
  // Either we closed the stream, or the engine is gone and every other call fails too.
  stream.on('error', () => undefined);
  createInterface({ input: stream })
    .on('error', () => undefined)
    .on('line', (line) => {
      const actor = ContainerEvent.safeParse(jsonOrText(line)).data?.Actor;
      if (actor !== undefined) tell(actor.ID, actor.Attributes.exitCode);
    });
  return () => stream.destroy();
}
