/** Without a Docker engine, the lab runs on processes. It says so first and last, since processes prove less. */
import type { Command } from './command-options.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import type { Target } from '../core/target.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { connectEngine } from '../backends/docker/engine.ts';

/** @param command one whose backend the user did not choose. @returns the exit code */
export async function withFallback(
  command: Command,
  builtIn: Target,
  perform: (command: Command) => Promise<number>,
): Promise<number> {
  if (
    !('backend' in command) ||
    command.backend !== 'containers' ||
    ('target' in command && command.target !== undefined) ||
    builtIn.backends?.includes('processes') !== true ||
    isEngineRequired()
  )
    return perform(command);
  const trouble = await connectEngine().then(
    () => null,
    (error: unknown) => {
      if (error instanceof BackendUnavailableError) return error.message;
      throw error;
    },
  );
  if (trouble === null) return perform(command);
  console.log(`Running on processes, not containers: ${trouble}`);
  const exitCode = await perform({ ...command, backend: 'processes' });
  const outcome = exitCode === EXIT_CODES.pass ? 'PASSED' : 'NOT PASSED';
  console.log(`${outcome} on processes, not containers: no Docker engine answered.`);
  return exitCode;
}

/** Nobody reads the output of a green CI job, so there a missing engine is an error. */
export function isEngineRequired(): boolean {
  return (process.env['CI'] ?? '') !== '';
}
