/** Spin searches every state of the models in ledger/model. On Debian it needs the packages spin, gcc and libc6-dev. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { newDirectory } from '../../chaos/test/support/directory.ts';

interface Search {
  readonly name: string;
  readonly model: string;
  /** the model's parameters */
  readonly defines: string;
  /** the model's flag that the search must reach. Without it, the search must be complete and find nothing */
  readonly finds: string | undefined;
}

const of = (
  model: string,
  rows: readonly (readonly [name: string, defines: string, finds?: string])[],
): readonly Search[] =>
  rows.map(([name, defines, finds]) => ({
    name,
    model: path.join(import.meta.dirname, `../../ledger/model/${model}.pml`),
    defines,
    finds,
  }));

const SEARCHES = [
  ...of('register', [
    ['safe: two of three, two processes, three entries', 'SLOTS=3'],
    ['safe: two of three, three processes', 'PROCESSES=3'],
    ['safe: three of four, and one disk is rolled back', 'WITNESSES=4 LOSSES=1'],
    ['safe: an entry replaces witnesses', 'REPLACE'],
    ['safe: a witness loses its records at any moment, and is restored', 'NOTICED=1 SLOTS=1'],
    ['safe: the same with two entries', 'NOTICED=1 FEW_BALLOTS'],
    ['safe: two losses, at one witness or at two', 'NOTICED=2 SLOTS=1 FEW_BALLOTS'],
    ['reachable: a restored witness votes', 'NOTICED=1 SLOTS=1', 'restoredVotes'],
    [
      'reachable: a witness is restored after its second loss',
      'NOTICED=2 SLOTS=1 FEW_BALLOTS',
      'restoredTwice',
    ],
    ['weakened: a witness votes after a loss, as in 2.0', 'NOTICED=1 SLOTS=1 VOTES_AFTER_LOSS', 'twoFinal'],
    ['weakened: one witness restores another', 'NOTICED=1 SLOTS=1 RESTORES_FROM_ONE', 'twoFinal'],
    ['weakened: a restoration copies no entry', 'NOTICED=1 SLOTS=1 RESTORES_NO_ENTRY', 'twoFinal'],
    ['weakened: a vote from before a loss still counts', 'NOTICED=1 SLOTS=1 IGNORES_RESTORATION', 'twoFinal'],
    ["reachable: a process finishes its rival's entry", '', 'adopted'],
    ['reachable: new witnesses decide', 'REPLACE', 'replaced'],
    ['weakened: two of three, and one disk is rolled back', 'LOSSES=1', 'twoFinal'],
    ['weakened: three of four, and two disks are rolled back', 'WITNESSES=4 LOSSES=2 SLOTS=1', 'twoFinal'],
    ['weakened: a quorum of one', 'QUORUM=1', 'twoFinal'],
    ['weakened: no fencing', 'NO_FENCING', 'twoFinal'],
    ['weakened: writes without If-Match', 'NO_CONDITION', 'twoFinal'],
    ['weakened: an accepted entry is ignored', 'NO_ADOPTION', 'twoFinal'],
    ['weakened: the next vote does not wait for the publication', 'NO_PUBLISHING', 'entryLost'],
    ["weakened: the old witnesses' promises count for the new ones", 'REPLACE KEEPS_BALLOT', 'twoFinal'],
  ]),
  ...of('escrow', [
    ['safe: both sites collect the same money, and forget ids', ''],
    ['reachable: a settlement with granted money', '', 'paidWithGrant'],
    ['reachable: an id is forgotten', '', 'forgotten'],
    ['weakened: no funds check', 'NO_FUNDS_CHECK', 'overdraft'],
    ['weakened: no id check', 'NO_ID_CHECK', 'idRepeated'],
    ['weakened: any site decides an id', 'NO_HOME', 'idRepeated'],
    ['weakened: a checkpoint forgets that it has forgotten', 'FORGETS_IDS', 'idRepeated'],
    ['weakened: no deadline', 'NO_DEADLINE', 'settledLate'],
    ['weakened: a credit is applied twice', 'CREDIT_TWICE', 'moneyChanged'],
    ['weakened: a grant counts before it is final', 'CREDITS_PROPOSALS', 'moneyChanged'],
  ]),
];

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
  await run('spin', ...definesOf(search), '-a', search.model);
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
  return [...defines.split(' ').filter(Boolean), ...(finds === undefined ? [] : [`FIND=${finds}`])].map(
    (one) => `-D${one}`,
  );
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
  return `cp ${search.model} m.pml && ${spin} -run -m${LIMITS.depth} m.pml; ${spin} -t -p m.pml`;
}
