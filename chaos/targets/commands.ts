/** The commands of the lab that concern targets. Each returns its exit code. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { z } from 'zod';
import { UsageError } from '../../sim/usage-error.ts';
import { PROGRAM } from '../kernel/program.ts';
import { EXIT_CODES } from '../kernel/verdict.ts';
import type { Gate } from '../reports/gate.ts';
import type { Run } from '../reports/results.ts';
import { oneLine, printLabErrors, table, told, toldShrunk } from '../reports/text.ts';
import { runGate, seedOf } from '../runner/gate.ts';
import type { GateChoices, SeedChoice } from '../runner/gate.ts';
import { newRunId } from '../runner/run-directory.ts';
import { worstOf } from '../runner/verdict.ts';
import { connectEngine } from '../backends/containers/engine.ts';
import { inspectImage } from '../backends/containers/image.ts';
import { mutantsOf } from './mutants.ts';
import { ClaimName, Experiment } from './experiment.ts';
import { writePeers } from './peers.ts';
import type { Peer } from './peers.ts';
import { copyOf, readProject } from './project.ts';
import type { ComposeService } from './project.ts';
import { readExperimentOrder, runExperiment } from './run.ts';
import type { ExperimentOptions } from './run.ts';
import { scaffold } from './scaffold.ts';
import { shrinkExperiment } from './shrink.ts';
import type { ShrinkOptions } from './shrink.ts';
import { environmentOf, readExperiment, readTarget, scaled, TargetFile } from './target.ts';
import type { Target } from './target.ts';

type Common = Pick<ExperimentOptions, 'resultsIn' | 'signal' | 'progress'>;
type Chosen = Common & Pick<ExperimentOptions, 'nodes'> & SeedChoice;

/** Enough to halve a fault of 10 s down to the minimum duration. */
const PEERS_SHRINK_RUNS = 6;
const ROOT = fileURLToPath(new URL('../../', import.meta.url));

export async function performTargetGate(file: string, options: Chosen & GateChoices): Promise<number> {
  const target = await readTarget(file);
  if (target.gate.length === 0) throw new UsageError(`${file} has no gate; use run with an experiment`);
  return EXIT_CODES[(await gateOf(target, options)).results.verdict];
}

function gateOf(target: Target, options: Chosen & GateChoices): Promise<Gate> {
  return runGate({
    ...options,
    target: target.name,
    backend: 'containers',
    properties: [...ClaimName.options, 'stays-up'],
    entries: target.gate.map(({ experiment, nodes, breaks }) => ({
      name: experiment.name,
      breaks,
      run: (place) => {
        const chosen = { nodes: options.nodes ?? nodes, seed: seedOf(experiment, options) };
        return runExperiment({ ...options, ...place, ...chosen, target, experiment });
      },
    })),
  });
}

/** @param name an experiment of the target's gate, or a file; null: the first of the gate */
export async function performExperiment(file: string, name: string | null, options: Chosen): Promise<number> {
  const target = await readTarget(file);
  const { experiment, nodes } = trialOf(target, name);
  const chosen = { nodes: options.nodes ?? nodes, seed: seedOf(experiment, options) };
  return told(await runExperiment({ ...options, ...chosen, target, experiment }));
}

export async function performMutants(file: string, options: Chosen): Promise<number> {
  const target = scaled(await readTarget(file), options.nodes);
  const resultsIn = path.join(options.resultsIn, `mutants-${target.name}-${newRunId()}`);
  const rows: string[][] = [];
  for (const { name, proofIn, options: changed } of mutantsOf(target)) {
    const progress = (line: string): void => options.progress(`${name}: ${line}`);
    const run = await runExperiment({ ...options, ...changed, planted: name, resultsIn, progress });
    const { verdict, reasons } = run.results;
    if (verdict === 'interrupted' || verdict === 'error') return told(run);
    const proof = proofIn(run);
    rows.push([name, proof === null ? 'WRONG' : 'right', proof ?? `${verdict}: ${reasons[0] ?? ''}`]);
  }
  console.log(['', ...table(['planted', 'the lab is', ''], rows), `reports: ${resultsIn}`].join('\n'));
  return rows.every(([, judged]) => judged === 'right') ? EXIT_CODES.pass : EXIT_CODES.fail;
}

/** @param file of the target. The experiment and the seed are those of the run. */
export async function replayExperiment(file: string, directory: string, options: Common): Promise<number> {
  const order = readExperimentOrder(directory);
  return told(await runExperiment({ ...options, ...order, target: await readTarget(file) }));
}

/** @param failed names of claims, all of which must break again */
export async function performShrink(
  file: string,
  directory: string,
  failed: readonly string[],
  options: ShrinkOptions,
): Promise<number> {
  const { smallest, errors } = await shrinkExperiment(await readTarget(file), directory, failed, options);
  const exitCode = toldShrunk(smallest !== directory, errors, 'experiment');
  if (smallest !== directory) console.log('This fails the same way:');
  for (const step of readExperimentOrder(smallest).experiment.steps)
    console.log(`  ${oneLine(JSON.stringify(step))}`);
  console.log(`${PROGRAM} replay ${oneLine(path.relative(process.cwd(), smallest))} --target ${file}`);
  return exitCode;
}

/** Reads the target, its experiments and its compose files, and starts nothing. @throws BadFileError */
export async function checkTarget(file: string): Promise<number> {
  const target = await readTarget(file);
  const env = environmentOf(target, { ...target.variables, secret: 'secret' });
  copyOf(await readProject(target.compose, 'check', { env }), target, {});
  const names = target.gate.map(({ experiment }) => experiment.name);
  console.log(`${file} is valid. Its experiments: ${names.join(', ') || 'none'}`);
  return EXIT_CODES.pass;
}

/** JSON Schema, for editors. */
export function printSchema(of: 'target' | 'experiment'): number {
  const schema = z.toJSONSchema(of === 'target' ? TargetFile : Experiment, { io: 'input' });
  console.log(JSON.stringify(schema, null, 2));
  return EXIT_CODES.pass;
}

export async function performNew(compose: string | null, out: string): Promise<number> {
  const [target = '', ...others] = await scaffold(compose, out, exposedBy);
  console.log(`wrote ${[target, ...others].join(' and ')}`);
  await checkTarget(target);
  console.log(`Read both, then run: ${PROGRAM} run --target ${target}`);
  return EXIT_CODES.pass;
}

/** Runs the gates of all shipped targets, shrinks what breaks a claim, and writes the page that compares them. */
export async function performPeers(out: string, options: Chosen): Promise<number> {
  const peers: Peer[] = [];
  const labErrors: Run[] = [];
  for (const file of globSync('targets/*/target.yml', { cwd: ROOT }).toSorted()) {
    const target = await readTarget(path.join(ROOT, file));
    const progress = (line: string): void => options.progress(`${target.name}/${line}`);
    const gate = await gateOf(target, options);
    const tried = gate.attempts.filter(({ isRepeated }) => !isRepeated);
    if (options.signal.aborted) return EXIT_CODES.interrupted;
    const shrunk: string[] = [];
    for (const run of tried) {
      const failed = run.results.checks.flatMap(({ verdict, checker }) =>
        verdict === 'fail' ? checker : [],
      );
      if (failed.length === 0) continue;
      const shrinking = { ...options, progress, runsMax: PEERS_SHRINK_RUNS };
      const { smallest, errors } = await shrinkExperiment(target, run.directory, failed, shrinking);
      shrunk.push(smallest);
      labErrors.push(...errors);
    }
    if (options.signal.aborted) return EXIT_CODES.interrupted;
    peers.push({ name: target.name, tried, verdict: gate.results.verdict, shrunk });
  }
  await writePeers(out, peers);
  console.log(`wrote ${out}`);
  printLabErrors(labErrors);
  if (labErrors.length > 0) return EXIT_CODES.error;
  return EXIT_CODES[worstOf(peers.map(({ verdict }) => verdict))];
}

function trialOf(target: Target, name: string | null): Pick<ExperimentOptions, 'experiment' | 'nodes'> {
  const found = target.gate.find(({ experiment }) => name === null || experiment.name === name);
  if (found !== undefined) return found;
  if (name !== null && existsSync(name)) return { experiment: readExperiment(name, target), nodes: null };
  const names = target.gate.map(({ experiment }) => experiment.name).join(', ') || 'none';
  throw new UsageError(`name the file of an experiment, or one of the target's: ${names}`);
}

async function exposedBy({ image, build }: ComposeService): Promise<readonly number[]> {
  if (build === undefined) return (await inspectImage(await connectEngine(), image ?? ''))?.ports ?? [];
  const { context = '.', dockerfile = 'Dockerfile' } = build;
  const file = path.resolve(context, dockerfile);
  const lines = existsSync(file) ? readFileSync(file, 'utf8').matchAll(/^EXPOSE +(.*)$/gim) : [];
  const words = Array.from(lines, ([, ports = '']) => ports.trim().split(/ +/)).flat();
  return words.map((word) => Number(word.replace('/tcp', ''))).filter(Number.isInteger);
}
