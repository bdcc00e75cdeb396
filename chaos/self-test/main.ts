/**
 * `npm run test:faults`: checks that every fault takes effect and heals. It injects each kind into a small cluster in
 * both real backends, while clients write. The evidence of the fault itself decides, within a time limit. Prints one
 * line per trial and a verdict.
 */
import { english } from '../kernel/messages/message.ts';
import { randomInt } from 'node:crypto';
import { Option, program } from 'commander';
import { openCluster } from '../faults/cluster.ts';
import { NodeStartError, BackendUnavailableError } from '../kernel/cluster.ts';
import type { Backend } from '../kernel/cluster.ts';
import { listenForInterrupts } from '../kernel/interrupt.ts';
import { endProcess } from '../end-process.ts';
import { onTrialGround } from './trial-ground.ts';
import type { Outcome } from './trial-ground.ts';
import { KINDS, preparationFor, trialsFor } from '../faults/registry.ts';
import { tryLabDeath } from './lab-death.ts';
import { makeNextImage } from './next-image.ts';

const NODES = 3;
const BACKENDS: readonly Backend[] = ['processes', 'containers'];

const UNDER_CUT = 'restart by somebody, under a cut';
const DEATHS = [
  ['lab killed', 'reaper'],
  ['lab and reaper killed', 'lease'],
] as const;

const HELP = `
Kinds: ${[...KINDS.keys()].join(', ')}

Exit: 0 every fault that is supported here takes effect and heals, 1 one does not,
      3 wrong usage, or the nodes cannot be started.`;

const interrupt = listenForInterrupts();
const values = program
  .name('npm run test:faults --')
  .addOption(new Option('--cluster <backend>', 'one backend only').choices(BACKENDS))
  .option('--only <text>', 'trials whose name contains it')
  .option('--why', 'all evidence, not only what does not hold')
  .addHelpText('after', HELP)
  .exitOverride(({ exitCode }) => endProcess(exitCode === 0 ? 0 : 3))
  .parse()
  .opts<{ cluster?: Backend; only?: string; why?: true }>();
const backends = values.cluster === undefined ? BACKENDS : [values.cluster];

const outcomes: Outcome[] = [];
const troubles: string[] = [];
for (const backend of backends) await tryAll(backend);

const count = (state: Outcome['state']): number =>
  outcomes.filter((outcome) => outcome.state === state).length;
const summary = `${count('proven')} proven, ${count('failed')} not proven, ${count('unsupported')} unsupported here`;
if (interrupt.signal.aborted) {
  console.log(`verdict: INTERRUPTED, ${summary}`);
  endProcess(interrupt.exitCode());
} else if (troubles.length > 0) {
  console.log(`verdict: ERROR, ${summary}; ${troubles.join('; ')}`);
  endProcess(3);
} else {
  const passes = count('failed') === 0 && count('proven') > 0;
  console.log(`verdict: ${passes ? 'PASS' : 'FAIL'}, ${summary}`);
  endProcess(passes ? 0 : 1);
}

function isWanted(name: string): boolean {
  return name.includes(values.only ?? '');
}

async function tryAll(backend: Backend): Promise<void> {
  const names = Array.from({ length: NODES }, (_, i) => `node${i + 1}`);
  const trials = trialsFor(names).filter(({ name }) => isWanted(name));
  const upgrade = backend === 'containers' && trials.some(({ spec }) => spec.kind === 'upgrade');
  const dropNext = upgrade ? await makeNextImage() : async (): Promise<void> => undefined;
  try {
    const cluster = await openCluster(backend, {
      nodes: NODES,
      runId: `faults-${process.pid}-${randomInt(0x1_0000).toString(16)}`,
      prepare: preparationFor(trials.map(({ spec }) => spec)),
      signal: interrupt.signal,
      progress: (line) => console.log(`${backend}: ${line}`),
    });
    try {
      await onTrialGround(cluster, interrupt.signal, async (ground) => {
        for (const trial of trials) {
          if (interrupt.signal.aborted) break;
          tell(backend, trial.name, await ground.try(trial));
        }
        if (isWanted(UNDER_CUT)) tell(backend, UNDER_CUT, await ground.tryRestartUnderCut());
      });
    } finally {
      const { leftovers } = await cluster.close();
      troubles.push(...leftovers.map((leftover) => `left behind: ${leftover}`));
    }
    for (const [name, saviour] of DEATHS) {
      if (interrupt.signal.aborted) break;
      // Processes have no rules in the kernel. Without a reaper, frozen ones stay until `clean`.
      if (isWanted(name)) tell(backend, name, await tryLabDeath(backend, saviour));
    }
  } catch (error) {
    if (interrupt.signal.aborted) return;
    if (!(error instanceof BackendUnavailableError || error instanceof NodeStartError)) throw error;
    troubles.push(`${backend}: ${error.message}`);
  } finally {
    await dropNext();
  }
}

function tell(backend: Backend, name: string, outcome: Outcome): void {
  outcomes.push(outcome);
  const head = `${name.padEnd(32)} ${backend.padEnd(11)}`;
  if (outcome.state === 'unsupported') {
    console.log(`${head} unsupported: ${outcome.reason}`);
    return;
  }
  const { inForce, heals } = outcome;
  console.log(`${head} in force ${told(inForce)}  heals ${told(heals)}  ${outcome.reason}`);
  for (const [when, phase] of [
    ['in force', inForce],
    ['heals', heals],
  ] as const) {
    for (const { claim, holds } of phase.checks)
      if (values.why === true || !holds)
        console.log(`    ${when}  ${holds ? 'yes' : 'NO '}  ${english(claim)}`);
  }
}

function told({ ok, tookMs }: Outcome['inForce']): string {
  return `${ok ? 'yes' : 'NO '} ${(tookMs / 1000).toFixed(1).padStart(5)} s`;
}
