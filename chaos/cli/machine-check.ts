/**
 * Implements `chaos doctor`, which tests whether this machine can run the lab and which faults it supports. The command
 * prints one line per check, with a remedy for each problem.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { runDockerCompose } from '../backends/docker/compose.ts';
import { connectEngine, describeEngineVersion, getEngineAddress } from '../backends/docker/engine.ts';
import { FAULTS_IMAGE, ensureFaultsImage } from '../backends/docker/image.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import { addToJson } from '../core/util/json-output.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { runFaultTrials } from './fault-trials.ts';
import type { Diagnosis } from './fault-trials.ts';
import { canRunOnProcesses, isEngineRequired } from './process-fallback.ts';

/**
 * The checks that must pass for the lab to be usable. ./fault-trials.ts performs them. Any other failed check only
 * makes some scenarios unsupported.
 */
const ESSENTIAL_CHECK_NAMES = ['service', 'connection', 'partition', 'kill', 'clean-up'];

const NAME_COLUMN_WIDTH = 18;

/**
 * Runs all checks.
 *
 * @param targetFile The file of the system under test, if the user has one. It determines whether the lab can run the
 *   nodes as plain processes when there is no Docker engine.
 * @returns the exit code: 0 if the lab can run, and 3 if it cannot
 */
export async function checkMachine(
  targetFile: string | undefined,
  print: (line: string) => void,
  signal: AbortSignal,
): Promise<number> {
  // With `--json`, this array is printed when the command ends, so the output includes the results that are added
  // below.
  const checks: Diagnosis[] = [];
  addToJson({ checks });

  const report = (diagnosis: Diagnosis): void => {
    checks.push(diagnosis);
    const statusColumn = diagnosis.ok ? 'yes' : 'no ';
    const nameColumn = diagnosis.what.padEnd(NAME_COLUMN_WIDTH);
    print(`${statusColumn}  ${nameColumn} ${diagnosis.detail}`);
  };

  const supportsProcesses = await canRunOnProcesses(targetFile);
  if (supportsProcesses)
    report({ what: 'processes', ok: true, detail: `Node ${process.version}; run with --cluster processes` });

  const engine = await checkEngine(report);
  if (engine === null) {
    if (!supportsProcesses) return EXIT_CODES.error;
    const canFallBack = checkProcessFallback(report);
    return canFallBack ? EXIT_CODES.pass : EXIT_CODES.error;
  }

  const hasCompose = await checkCompose(report, signal);
  if (!hasCompose) return EXIT_CODES.error;

  // The faults image is the Docker image with the tools that inject faults.
  await ensureFaultsImage(engine, print, signal);
  report({ what: 'faults image', ok: true, detail: FAULTS_IMAGE });

  await runFaultTrials(engine, report, signal);

  const passedCheckNames = checks.filter((check) => check.ok).map((check) => check.what);
  const canRun = ESSENTIAL_CHECK_NAMES.every((name) => passedCheckNames.includes(name));
  return canRun ? EXIT_CODES.pass : EXIT_CODES.error;
}

/** Reports whether a Docker engine responds. Returns the engine, or null if there is none. */
async function checkEngine(report: (diagnosis: Diagnosis) => void): Promise<ContainerRuntimeClient | null> {
  try {
    const engine = await connectEngine();
    const version = await describeEngineVersion(engine);
    report({ what: 'engine', ok: true, detail: `${version}, at ${getEngineAddress(engine)}` });
    return engine;
  } catch (error) {
    if (!(error instanceof BackendUnavailableError)) throw error;
    report({ what: 'engine', ok: false, detail: error.message });
    return null;
  }
}

/**
 * Reports and returns whether the nodes may run as plain processes instead of containers. The check is named `gate`,
 * after the project's suite of mandatory scenarios.
 */
function checkProcessFallback(report: (diagnosis: Diagnosis) => void): boolean {
  const ok = !isEngineRequired();
  const detail = ok
    ? 'runs on processes, not containers'
    : 'needs a Docker engine, because the environment variable CI is set';
  report({ what: 'gate', ok, detail });
  return ok;
}

/** Reports and returns whether the command `docker compose` works. */
async function checkCompose(report: (diagnosis: Diagnosis) => void, signal: AbortSignal): Promise<boolean> {
  try {
    const version = await runDockerCompose(['version', '--short'], { signal });
    report({ what: 'compose', ok: true, detail: version.trim() });
    return true;
  } catch {
    signal.throwIfAborted();
    const remedy = 'install the docker command and its Compose plugin';
    report({ what: 'compose', ok: false, detail: `\`docker compose\` does not work; ${remedy}` });
    return false;
  }
}
