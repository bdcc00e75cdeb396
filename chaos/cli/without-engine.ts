/** Without a Docker engine, the lab runs on processes. It says so first and last, since processes prove less. */
import type { Command } from './command-options.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { connectEngine } from '../backends/docker/engine.ts';

/** @param command one whose backend the user did not choose. @returns the exit code */
export async function withFallback(
  command: Command,
  perform: (command: Command) => Promise<number>,
): Promise<number> {
  if (!('backend' in command) || isEngineRequired() || !(await canRunOnProcesses(command.target)))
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

/** Only a target that is written in code can start its nodes as processes. @throws BadFileError */
export async function canRunOnProcesses(targetFile: string | undefined): Promise<boolean> {
  if (targetFile === undefined || !isTargetModule(targetFile)) return false;
  const { backends = [] } = await importTarget(targetFile);
  return backends.includes('processes');
}

/** Nobody reads the output of a green CI job, so there a missing engine is an error. */
export function isEngineRequired(): boolean {
  return (process.env['CI'] ?? '') !== '';
}
