/**
 * Kills a lab while one node is cut off and another is frozen. The reaper resumes frozen nodes and removes containers.
 * The kernel removes the rules even if the reaper is dead too, and `chaos clean` removes everything else.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { Lab } from 'aethel-chaos';
import { lattice } from 'aethel-gate';
import { connectEngine, executeIn, listRunResources } from '../../../chaos/backends/docker/engine.ts';
import { TABLE_PREFIX } from '../../../chaos/backends/docker/nft.ts';
import {
  LAB_DIRECTORY_PREFIX,
  isClusterNodeProcess,
  readRunFile,
} from '../../../chaos/backends/processes/run-file.ts';
import { cleanUpAbandonedRuns } from '../../../chaos/cli/clean.ts';
import type { Backend } from '../../../chaos/core/cluster.ts';
import { poll } from '../../../chaos/core/util/poll.ts';
import { newDirectory } from '../../../chaos/test/support/directory.ts';

/** The reaper is there within two seconds; a lease lasts 45. */
const LIFT_BUDGET_MS = { reaper: 20_000, lease: 70_000 } as const;

/** What exists of a run. */
interface Standing {
  /** the lab's process */
  readonly harness: number | undefined;
  readonly frozen: number;
  /** nodes with rules in force */
  readonly ruled: number;
  readonly left: readonly string[];
}

/** @param saviour lease: the reaper is killed as well, and the freeze stays for `clean` */
export async function expectCleanAfterDeath(backend: Backend, saviour: 'reaper' | 'lease'): Promise<void> {
  const results = newDirectory();
  // Disks are one more thing to leave behind.
  const hasDisks = backend === 'containers';
  const builder = Lab.compose('docker-compose.yml')
    .use(lattice)
    .scale('node', 3)
    .on(backend)
    .resultsIn(results);
  await using lab = await builder.prepareFor(...(hasDisks ? [{ 'power-loss': 'all' }] : [])).start();
  const runId = readlinkSync(path.join(results, 'latest')).replace('test-', '');
  const look = async (): Promise<Standing> =>
    (backend === 'containers' ? lookAtContainers : lookAtProcesses)(runId);
  const expectWithin = async (budgetMs: number, wanted: Partial<Standing>): Promise<void> => {
    const check = async (): Promise<true> => {
      expect(await look()).toMatchObject(wanted);
      return true;
    };
    if ((await poll(() => check().catch(() => null), { everyMs: 250, budgetMs })) === null) await check();
  };

  await lab.partition('node1', { port: 'p2p' });
  await lab.freeze('node2');
  // A process handles a signal when it is next scheduled.
  await expectWithin(5_000, { frozen: 1, ruled: backend === 'containers' ? 3 : 0 });
  const { harness } = await look();
  const reapers = reapersOf(runId);
  expect(reapers).toHaveLength(1);

  for (const pid of [...(saviour === 'lease' ? reapers : []), Number(harness)]) process.kill(pid, 'SIGKILL');
  await expect(lab.finish()).rejects.toThrow(/process has ended/);
  await expectWithin(LIFT_BUDGET_MS[saviour], { ruled: 0, ...(saviour === 'reaper' && { frozen: 0 }) });
  if (backend === 'containers' && saviour === 'reaper') {
    const checkExit = async (): Promise<true | null> => (reapersOf(runId).length === 0 ? true : null);
    await poll(checkExit, { everyMs: 250, budgetMs: LIFT_BUDGET_MS.reaper });
    expect((await look()).left).toEqual([]);
  }

  expect(await cleanUpAbandonedRuns({ force: false }, () => undefined)).toBe(0);
  expect((await look()).left).toEqual([]);
  expect(reapersOf(runId)).toEqual([]);
}

async function lookAtContainers(runId: string): Promise<Standing> {
  const engine = await connectEngine();
  const found = await listRunResources(engine, runId);
  let frozen = 0;
  let ruled = 0;
  for (const { id, name } of found.filter(({ kind }) => kind === 'container')) {
    const container = engine.container.getById(id);
    if ((await container.inspect()).State.Paused) frozen += 1;
    else if (name.endsWith('-faults')) {
      // After its lease has expired, a table lets everything pass.
      const rules = await executeIn(container, ['nft', 'list', 'ruleset']);
      if (rules.includes(`table inet ${TABLE_PREFIX}_`) && rules.includes('expires')) ruled += 1;
    }
  }
  return { harness: found[0]?.harness, frozen, ruled, left: found.map(({ name }) => name) };
}

function lookAtProcesses(runId: string): Standing {
  const directory = path.join(os.tmpdir(), LAB_DIRECTORY_PREFIX + runId);
  const nodes = pids().filter((pid) => isClusterNodeProcess(pid, directory));
  return {
    harness: readRunFile(directory)?.harness,
    frozen: nodes.filter((pid) => /^State:\s+T/m.test(fileOf(pid, 'status'))).length,
    ruled: 0,
    left: [...nodes.map(String), ...(existsSync(directory) ? [directory] : [])],
  };
}

function reapersOf(runId: string): readonly number[] {
  return pids().filter((pid) =>
    ['reaper-process.ts', runId].every((word) => fileOf(pid, 'cmdline').includes(word)),
  );
}

function pids(): readonly number[] {
  return readdirSync('/proc').map(Number).filter(Number.isInteger);
}

/** Empty if the process has ended. */
function fileOf(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}
