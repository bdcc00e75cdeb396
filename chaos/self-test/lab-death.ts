/**
 * Checks what happens if the lab is killed while faults are active. The reaper resumes frozen nodes, the kernel
 * removes the rules even if the reaper is dead too, and `chaos clean` removes everything else.
 */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { connectEngine, executeIn, listLabelled } from '../backends/containers/engine.ts';
import { say } from '../kernel/messages/message.ts';
import { poll } from '../kernel/poll.ts';
import type { Backend } from '../kernel/cluster.ts';
import { DIRECTORY_PREFIX, isNodeOf, readRunFile } from '../backends/processes/run-file.ts';
import { clean } from '../clean.ts';
import type { Check } from '../kernel/fault.ts';
import { TABLE_PREFIX } from '../backends/containers/nft.ts';
import type { Outcome, Phase } from './trial-ground.ts';

const DOOMED = fileURLToPath(new URL('./doomed-lab.ts', import.meta.url));
const STOP_BUDGET_MS = 5_000;
const OPEN_BUDGET_MS = 120_000;
/** The reaper is there within two seconds; a lease lasts 45. */
const LIFT_BUDGET_MS = { reaper: 20_000, lease: 70_000 } as const;

/** What still exists of the run, although it should end with the lab. */
interface Standing {
  readonly stopped: readonly string[];
  readonly ruled: readonly string[];
  readonly left: readonly string[];
}

/**
 * @param saviour lease: the reaper is killed as well, and its freeze stays for `clean`;
 * @param main what runs as a node, in processes
 */
export async function tryLabDeath(
  backend: Backend,
  saviour: 'reaper' | 'lease',
  main?: string,
): Promise<Outcome> {
  const runId = `doomed-${process.pid}-${randomInt(0x1_0000).toString(16)}`;
  const lab = spawn(process.execPath, [DOOMED, backend, runId, ...(main === undefined ? [] : [main])], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const look = backend === 'containers' ? () => lookAtContainers(runId) : async () => lookAtProcesses(runId);
  const reason = saviour === 'reaper' ? 'SIGKILL to the lab' : 'SIGKILL to the lab and to its reaper';
  try {
    await struck(lab.stdout);
    // A process handles a signal when it is next scheduled, which may take a while on a busy machine.
    const before =
      (await poll(async () => stoppedOrNull(await look()), { everyMs: 50, budgetMs: STOP_BUDGET_MS })) ??
      (await look());
    const inForce = phase(performance.now(), [
      { claim: say('death.stopped', { nodes: before.stopped }), holds: before.stopped.length > 0 },
      {
        claim: say('death.ruled', { nodes: before.ruled }),
        holds: backend === 'processes' || before.ruled.length === 3,
      },
    ]);
    const startedAt = performance.now();
    if (saviour === 'lease') for (const pid of reapersOf(runId)) process.kill(pid, 'SIGKILL');
    lab.kill('SIGKILL');
    await once(lab, 'exit');
    const lifted = await poll(
      async () => {
        const { stopped, ruled } = await look();
        return ruled.length === 0 && (saviour === 'lease' || stopped.length === 0) ? true : null;
      },
      { everyMs: 250, budgetMs: LIFT_BUDGET_MS[saviour] },
    );
    const liftedMs = Math.round(performance.now() - startedAt);
    const lines: string[] = [];
    const cleaned = await clean({ force: false }, (line) => lines.push(line));
    const after = await look();
    const heals = phase(startedAt, [
      { claim: say('death.lifted', { ms: liftedMs }), holds: lifted === true },
      { claim: say('death.cleaned', { line: lines.at(-1) ?? '' }), holds: cleaned === 0 },
      { claim: say('death.nothing-left', { left: after.left }), holds: after.left.length === 0 },
      { claim: say('death.reaper-gone'), holds: reapersOf(runId).length === 0 },
    ]);
    return { state: inForce.ok && heals.ok ? 'proven' : 'failed', reason, inForce, heals };
  } finally {
    lab.kill('SIGKILL');
  }
}

function stoppedOrNull(standing: Standing): Standing | null {
  return standing.stopped.length > 0 ? standing : null;
}

async function struck(output: NodeJS.ReadableStream): Promise<void> {
  const signal = AbortSignal.timeout(OPEN_BUDGET_MS);
  for (let text = ''; !text.includes('struck');) {
    const [chunk] = (await once(output, 'data', { signal })) as [Buffer];
    text += chunk.toString();
  }
}

async function lookAtContainers(runId: string): Promise<Standing> {
  const engine = await connectEngine();
  const found = await listLabelled(engine, runId);
  const stopped: string[] = [];
  const ruled: string[] = [];
  for (const { kind, id, name } of found) {
    if (kind !== 'container') continue;
    const container = engine.container.getById(id);
    if ((await container.inspect()).State.Paused) stopped.push(name);
    else if (name.endsWith('-faults') && (await holdsRules(container))) ruled.push(name);
  }
  return { stopped, ruled, left: found.map(({ kind, name }) => `${kind} ${name}`) };
}

/** Rules are in effect until their lease expires. After that, a table lets everything pass. */
async function holdsRules(container: Parameters<typeof executeIn>[0]): Promise<boolean> {
  const said = await executeIn(container, ['sh', '-c', 'nft list ruleset']);
  return said.includes(`table inet ${TABLE_PREFIX}_`) && said.includes('expires');
}

function lookAtProcesses(runId: string): Standing {
  const directory = path.join(os.tmpdir(), DIRECTORY_PREFIX + runId);
  const nodes = (readRunFile(directory)?.nodes ?? []).filter((pid) => isNodeOf(pid, directory));
  return {
    stopped: nodes.filter((pid) => stateOf(pid) === 'T').map((pid) => `process ${pid}`),
    ruled: [],
    left: [...nodes.map((pid) => `process ${pid}`), ...(existsSync(directory) ? [directory] : [])],
  };
}

/** The process state as one letter: R and S are running, T is stopped. */
function stateOf(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3);
  } catch {
    return '';
  }
}

function reapersOf(runId: string): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      const command = commandOf(pid);
      return command.includes('reaper-process.ts') && command.includes(runId);
    });
}

function commandOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}

function phase(startedAt: number, checks: readonly Check[]): Phase {
  return {
    ok: checks.every(({ holds }) => holds),
    tookMs: performance.now() - startedAt,
    checks,
  };
}
