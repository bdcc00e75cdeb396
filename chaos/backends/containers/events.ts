/** Follows the engine's events about the containers of one run: each start and each end. */
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import type { ContainerRuntimeClient } from 'testcontainers';
import { z } from 'zod';
import { jsonOrText } from '../../kernel/json.ts';
import { RUN_LABEL } from './engine.ts';

const ContainerEvent = z.object({
  Action: z.enum(['start', 'die']),
  Actor: z.object({ Attributes: z.object({ name: z.string() }) }),
});

/** @returns how to stop listening */
export async function watchContainers(
  engine: ContainerRuntimeClient,
  runId: string,
  tell: (name: string, event: 'start' | 'die') => void,
): Promise<() => void> {
  const stream = await engine.container.dockerode.getEvents({
    filters: { type: ['container'], event: ['start', 'die'], label: [`${RUN_LABEL}=${runId}`] },
  });
  const readable = Readable.from(stream);
  // Either we closed the stream, or the engine is gone and every other call fails too.
  readable.on('error', () => undefined);
  createInterface({ input: readable }).on('line', (line) => {
    const event = ContainerEvent.safeParse(jsonOrText(line));
    if (event.success) tell(event.data.Actor.Attributes.name, event.data.Action);
  });
  return () => readable.destroy();
}
