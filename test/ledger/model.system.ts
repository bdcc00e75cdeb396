/** Spin searches every state of ledger/model/ledger.pml. On Debian it needs the packages spin, gcc and libc6-dev. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { newDirectory } from '../support/directory.ts';

interface Search {
  readonly name: string;
  /** the model's parameters */
  readonly defines: string;
  /** the model's flag that the search must reach. Without it, the search must be complete and find nothing */
  readonly finds?: string;
}

const ONE_SLOT = 'SLOTS=1 HOMES=0';
const THREE_WITNESSES = `${ONE_SLOT} IDS=1 WITNESSES=3`;
const CLONED_DONOR = 'ABSTRACT_APPEND SLOTS_0=2';
const NO_CLONE = 'CLONED=2 SLOTS=7';

const SEARCHES: readonly Search[] = [
  { name: 'safe: one slot, two witnesses, a clone, a lost disk', defines: ONE_SLOT },
  { name: 'safe: the same with three witnesses', defines: THREE_WITNESSES },
  {
    name: 'safe: a chain of two, two witnesses, a clone, a lost disk',
    defines: 'CLONED=1 SLOTS=2 SLOTS_0=0 HOMES=1 IDS=1',
  },
  { name: 'safe: both sites collect the same money', defines: NO_CLONE },
  { name: 'safe: the donor has a clone', defines: CLONED_DONOR },
  { name: 'safe: the requester has a clone', defines: `${CLONED_DONOR} CLONED=1` },
  { name: 'safe: both ids go to a site and its clone', defines: 'ABSTRACT_APPEND HOMES=0 SLOTS=3' },

  { name: 'reachable: a settlement with granted money', defines: CLONED_DONOR, finds: 'paidWithGrant' },
  { name: "reachable: a process adopts its clone's entry", defines: ONE_SLOT, finds: 'adopted' },
  { name: 'reachable: a fork stops a process', defines: ONE_SLOT, finds: 'forkStop' },

  { name: 'weakened: w=all without read-back', defines: `${ONE_SLOT} NO_READ_BACK`, finds: 'twoFinal' },
  { name: 'weakened: reading one witness', defines: `${ONE_SLOT} READS=1`, finds: 'twoFinal' },
  { name: 'weakened: reading two of three', defines: `${THREE_WITNESSES} READS=2`, finds: 'twoFinal' },
  { name: 'weakened: both disks are lost', defines: `${ONE_SLOT} LOSSES=2`, finds: 'entryLost' },
  { name: 'weakened: no funds check', defines: `${NO_CLONE} NO_FUNDS_CHECK`, finds: 'overdraft' },
  { name: 'weakened: no id check', defines: `${NO_CLONE} NO_ID_CHECK`, finds: 'idRepeated' },
  { name: 'weakened: any site decides an id', defines: `${NO_CLONE} NO_HOME`, finds: 'idRepeated' },
  { name: 'weakened: a credit is applied twice', defines: `${NO_CLONE} CREDIT_TWICE`, finds: 'moneyChanged' },
  {
    name: 'weakened: a foreign entry counts without a successor',
    defines: `${CLONED_DONOR} NO_SUCCESSOR`,
    finds: 'moneyChanged',
  },
];

const MODEL = path.join(import.meta.dirname, '..', '..', 'ledger', 'model', 'ledger.pml');
/** Far above what the searches need. One that reaches a limit fails. */
const LIMITS = { depth: 100_000, megabytes: 1_000, ms: 300_000 };

it.each(SEARCHES.map((search) => [search.name, search] as const))('%s', async (_, search) => {
  const output = await verify(search);
  const problem = problemOf(search, output);
  const hint = `For a trace, in an empty directory: ${traceCommandOf(search)}`;
  expect(problem === null ? null : `${problem}\n${output}\n${hint}`).toBeNull();
});

/** Generates the verifier, compiles it and runs it. @returns its report */
async function verify(search: Search): Promise<string> {
  const place = newDirectory();
  const run = async (program: string, ...args: string[]): Promise<string> => {
    const options = { cwd: place, env: { ...process.env, TMPDIR: place }, timeout: LIMITS.ms };
    return (await promisify(execFile)(program, args, options)).stdout;
  };
  await run('spin', ...definesOf(search), '-a', MODEL);
  // A search that stops at its first find is too short to repay the optimiser.
  const level = search.finds === undefined ? '-O1' : '-O0';
  await run(
    'gcc',
    '-w',
    level,
    '-DSAFETY',
    '-DNOREDUCE',
    `-DMEMLIM=${LIMITS.megabytes}`,
    '-o',
    'pan',
    'pan.c',
  );
  // -b: reaching the depth limit is an error. -n: no list of unreached statements.
  return run('./pan', `-m${LIMITS.depth}`, '-w22', '-b', '-n');
}

function definesOf({ defines, finds }: Search): readonly string[] {
  return [...defines.split(' '), ...(finds === undefined ? [] : [`FIND=${finds}`])].map((one) => `-D${one}`);
}

/** The verifier exits with 0 whatever it finds, so its report decides. @returns null if it is as expected */
function problemOf({ finds }: Search, output: string): string | null {
  const raised = /assertion violated\s+!\((\w+)\)/.exec(output)?.[1];
  if (finds !== undefined) return raised === finds ? null : `it did not reach ${finds}`;
  if (raised !== undefined) return `it reached ${raised}`;
  if (/not completed|too small|out of memory|MEMLIM|Interrupted/.test(output))
    return 'the search is incomplete';
  return output.includes('Full statespace search') && /errors: 0$/m.test(output)
    ? null
    : 'Spin reports an error';
}

function traceCommandOf(search: Search): string {
  const spin = `spin ${definesOf(search).join(' ')}`;
  return `cp ${MODEL} . && ${spin} -run -m${LIMITS.depth} ledger.pml; ${spin} -t -p ledger.pml`;
}
