/**
 * Lets a command run its nodes as plain processes if no Docker engine is available and the target (the system under
 * test) supports that. A run on processes proves less than a run on containers, so the lab mentions the fallback both
 * before and after the command's output.
 */
import type { Command } from './command-options.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { connectEngine } from '../backends/docker/engine.ts';

/**
 * Performs a command, and switches it to processes if that is necessary and possible. Returns the exit code.
 *
 * @param command A command for which the user has not chosen a backend with `--cluster`.
 */
export async function runWithProcessFallback(
  command: Command,
  perform: (command: Command) => Promise<number>,
): Promise<number> {
  const startsNodes = 'backend' in command && command.command !== 'merge';
  if (!startsNodes || isEngineRequired()) return perform(command);

  const supportsProcesses = await canRunOnProcesses(command.target);
  if (!supportsProcesses) return perform(command);

  const engineProblem = await findEngineProblem();
  if (engineProblem === null) return perform(command);

  console.log(`Running on processes, not containers: ${engineProblem}`);
  const exitCode = await perform({ ...command, backend: 'processes' });

  const outcome = exitCode === EXIT_CODES.pass ? 'PASSED' : 'NOT PASSED';
  console.log(`${outcome} on processes, not containers: no Docker engine responded.`);
  return exitCode;
}

/**
 * Returns whether the target can start its nodes as processes. Only a target that is written as a module can do so.
 *
 * @throws BadFileError if the module cannot be loaded
 */
export async function canRunOnProcesses(targetFile: string | undefined): Promise<boolean> {
  if (targetFile === undefined || !isTargetModule(targetFile)) return false;

  const { backends = [] } = await importTarget(targetFile);
  return backends.includes('processes');
}

/** Returns true in CI, where a missing engine is an error. Nobody would notice the fallback in a job that passes. */
export function isEngineRequired(): boolean {
  const ciVariable = process.env['CI'] ?? '';
  return ciVariable !== '';
}

/** Returns the reason why no Docker engine can be used, or null if an engine responds. */
async function findEngineProblem(): Promise<string | null> {
  try {
    await connectEngine();
    return null;
  } catch (error) {
    if (error instanceof BackendUnavailableError) return error.message;
    throw error;
  }
}
