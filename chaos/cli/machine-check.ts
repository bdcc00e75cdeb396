/** `chaos doctor`: tries what this machine supports, and says what to do about the rest. */
import type { ContainerRuntimeClient } from 'testcontainers';
import { compose } from '../backends/docker/compose.ts';
import { connectEngine, describeEngineVersion, getEngineAddress } from '../backends/docker/engine.ts';
import { FAULTS_IMAGE, ensureFaultsImage } from '../backends/docker/image.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import { addToJson } from '../core/util/json-output.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { tryFaults } from './fault-trials.ts';
import type { Diagnosis } from './fault-trials.ts';
import { canRunOnProcesses, isEngineRequired } from './without-engine.ts';

/** Without these the lab is of no use. Any other problem only makes some scenarios unsupported. */
const ESSENTIALS = ['service', 'connection', 'partition', 'kill', 'clean-up'];

/** @returns exit code: 0 when the lab can run, 3 when it cannot */
export async function diagnose(
  targetFile: string | undefined,
  print: (line: string) => void,
  signal: AbortSignal,
): Promise<number> {
  const checks: Diagnosis[] = [];
  addToJson({ checks });
  const report = (diagnosis: Diagnosis): void => {
    checks.push(diagnosis);
    print(`${diagnosis.ok ? 'yes' : 'no '}  ${diagnosis.what.padEnd(18)} ${diagnosis.detail}`);
  };

  const hasProcesses = await canRunOnProcesses(targetFile);
  if (hasProcesses)
    report({ what: 'processes', ok: true, detail: `Node ${process.version}; run with --cluster processes` });

  const engine = await checkEngine(report);
  if (engine === null) {
    if (!hasProcesses) return EXIT_CODES.error;
    const ok = !isEngineRequired();
    report({
      what: 'gate',
      ok,
      detail: ok ? 'runs on processes, not containers' : 'needs an engine, because CI is set',
    });
    return ok ? EXIT_CODES.pass : EXIT_CODES.error;
  }
  if (!(await checkCompose(report, signal))) return EXIT_CODES.error;

  await ensureFaultsImage(engine, print, signal);
  report({ what: 'faults image', ok: true, detail: FAULTS_IMAGE });

  await tryFaults(engine, report, signal);
  const canRun = ESSENTIALS.every((essential) => checks.some(({ what, ok }) => ok && what === essential));
  return canRun ? EXIT_CODES.pass : EXIT_CODES.error;
}

async function checkEngine(report: (diagnosis: Diagnosis) => void): Promise<ContainerRuntimeClient | null> {
  try {
    const engine = await connectEngine();
    const detail = `${await describeEngineVersion(engine)}, at ${getEngineAddress(engine)}`;
    report({ what: 'engine', ok: true, detail });
    return engine;
  } catch (error) {
    if (!(error instanceof BackendUnavailableError)) throw error;
    report({ what: 'engine', ok: false, detail: error.message });
    return null;
  }
}

async function checkCompose(report: (diagnosis: Diagnosis) => void, signal: AbortSignal): Promise<boolean> {
  try {
    const version = await compose(['version', '--short'], { signal });
    report({ what: 'compose', ok: true, detail: version.trim() });
    return true;
  } catch {
    signal.throwIfAborted();
    const remedy = 'install the docker command and its Compose plugin';
    report({ what: 'compose', ok: false, detail: `\`docker compose\` does not run; ${remedy}` });
    return false;
  }
}
