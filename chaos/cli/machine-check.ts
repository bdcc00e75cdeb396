/** `chaos doctor`: tries what this machine supports, and says what to do about the rest. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { connectEngine, listLabelled, removeLabelled } from '../backends/docker/engine.ts';
import { FAULTS_IMAGE, ensureFaultsImage } from '../backends/docker/image.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import { diagnoseContainers, whyFails } from '../backends/docker/diagnosis.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import { addToJson } from '../core/util/json-output.ts';
import { inCheckout, IS_PACKAGED } from '../core/util/program.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { isEngineRequired } from './without-engine.ts';

const TRY_NETEM = 'tc qdisc add dev lo root netem delay 1ms';

/** @returns exit code: 0 when the lab can run, 3 when it cannot */
export async function diagnose(say: (line: string) => void, signal: AbortSignal): Promise<number> {
  const checks: object[] = [];
  addToJson({ checks });
  const report = (what: string, ok: boolean, detail: string): void => {
    checks.push({ what, ok, detail });
    say(`${ok ? 'yes' : 'no '}  ${what.padEnd(27)} ${detail}`);
  };
  if (!IS_PACKAGED) report('processes', true, `Node ${process.version}; run with --cluster processes`);
  const engine = await connectEngine().catch((error: unknown) => {
    if (!(error instanceof BackendUnavailableError)) throw error;
    report('engine', false, error.message);
    return null;
  });
  if (engine === null) {
    if (IS_PACKAGED) return 3;
    const runs = !isEngineRequired();
    report('gate', runs, runs ? 'runs on processes, not containers' : 'needs an engine, because CI is set');
    return runs ? 0 : 3;
  }
  const { dockerode } = engine.container;
  const version = await dockerode.version();
  report('engine', true, `Docker ${version.Version}, kernel ${version.KernelVersion ?? 'unknown'}`);
  const compose = await output('docker', ['compose', 'version', '--short']);
  report(
    'compose',
    compose !== null,
    compose ?? `the plugin docker-compose is missing${inCheckout(': scripts/bootstrap/docker-engine.sh')}`,
  );

  await ensureFaultsImage(engine, say, signal);
  report('faults image', true, FAULTS_IMAGE);
  const runId = `doctor-${process.pid}`;
  try {
    if (!IS_PACKAGED) {
      const netem = await whyFails(engine, runId, TRY_NETEM, ['NET_ADMIN']);
      report('netem', netem === null, netem ?? 'the kernel has it; the lab still delays with proxies');
    }
    const whyNot = await diagnoseContainers(engine, runId);
    for (const kind of IS_PACKAGED ? BUILT_IN_FAULTS.filter(worksOnTargets) : BUILT_IN_FAULTS) {
      const reason = whyNot(kind);
      report(kind.name, reason === null, reason === null ? 'supported' : `unsupported: ${reason}`);
    }
    return compose === null || whyNot({ needs: 'cut' }) !== null ? 3 : 0;
  } finally {
    await removeLabelled(engine, await listLabelled(engine, runId));
  }
}

function worksOnTargets({ needs }: FaultKind): boolean {
  return needs !== 'clock' && needs !== 'hog' && needs !== 'startElsewhere';
}

async function output(command: string, args: readonly string[]): Promise<string | null> {
  try {
    return (await promisify(execFile)(command, [...args])).stdout.trim();
  } catch {
    return null;
  }
}
