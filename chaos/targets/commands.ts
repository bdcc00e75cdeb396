/** The commands of the lab that concern targets. Each returns its exit code. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { z } from 'zod';
import { UsageError } from '../../sim/usage-error.ts';
import { PROGRAM } from '../kernel/program.ts';
import { EXIT_CODES } from '../kernel/verdict.ts';
import type { Run } from '../reports/results.ts';
import { printLabErrors, table, told } from '../reports/text.ts';
import { gateOf } from '../runner/gate-of.ts';
import { recordedIn } from '../runner/replay.ts';
import { run } from '../runner/run.ts';
import type { RunOptions } from '../runner/run.ts';
import { newRunId } from '../runner/run-directory.ts';
import { failedIn, shrinkRun } from '../runner/shrink.ts';
import type { GateEntry } from '../runner/target.ts';
import { worstOf } from '../runner/verdict.ts';
import { jsonSchemaOf } from '../scenarios/file.ts';
import { connectEngine } from '../backends/containers/engine.ts';
import { inspectImage } from '../backends/containers/image.ts';
import { ANY_TARGET } from './dialect.ts';
import { mutantsOf } from './mutants.ts';
import { readTarget } from './open.ts';
import type { FileTarget } from './open.ts';
import { writePeers } from './peers.ts';
import type { Peer } from './peers.ts';
import { copyOf, readProject } from './project.ts';
import type { ComposeService } from './project.ts';
import { scaffold } from './scaffold.ts';
import { randomScenario, readScenario } from './scenarios.ts';
import { environmentOf, readDescription, scaled, TargetFile } from './target.ts';

type Chosen = Pick<RunOptions, 'resultsIn' | 'signal' | 'progress' | 'nodes' | 'seed'>;

const ONCE = { backend: 'containers', rounds: 1, durationMs: null } as const;
/** Enough to halve a fault of 10 s down to the minimum duration. */
const PEERS_SHRINK_RUNS = 6;
const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** @param name a scenario of the target's gate, `random`, or a file; null: the first of the gate */
export function entryOf({ gate, description }: FileTarget, name: string | null): GateEntry {
  const found = gate.find(({ scenario }) => name === null || scenario.name === name);
  if (found !== undefined) return found;
  if (name === 'random') return { scenario: randomScenario(description) };
  if (name !== null && existsSync(name)) return { scenario: readScenario(name, description) };
  const names = [...gate.map(({ scenario }) => scenario.name), 'random'].join(', ');
  throw new UsageError(`name the file of an experiment, or one of the target's: ${names}`);
}

export async function performMutants(file: string, options: Chosen): Promise<number> {
  const target = scaled(await readDescription(file), options.nodes);
  const resultsIn = path.join(options.resultsIn, `mutants-${target.name}-${newRunId()}`);
  const rows: string[][] = [];
  for (const { name, proofIn, options: changed } of mutantsOf(target)) {
    const progress = (line: string): void => options.progress(`${name}: ${line}`);
    const ended = await run({ ...options, ...changed, ...ONCE, resultsIn, progress });
    const { verdict, reasons } = ended.results;
    if (verdict === 'interrupted' || verdict === 'error') return told(ended);
    const proof = proofIn(ended);
    rows.push([name, proof === null ? 'WRONG' : 'right', proof ?? `${verdict}: ${reasons[0] ?? ''}`]);
  }
  console.log(['', ...table(['planted', 'the lab is', ''], rows), `reports: ${resultsIn}`].join('\n'));
  return rows.every(([, judged]) => judged === 'right') ? EXIT_CODES.pass : EXIT_CODES.fail;
}

/** Reads the target, its experiments and its compose files, and starts nothing. @throws BadFileError */
export async function checkTarget(file: string): Promise<number> {
  const { description: target, gate } = await readTarget(file);
  const env = environmentOf(target, { ...target.variables, secret: 'secret' });
  copyOf(await readProject(target.compose, 'check', { env }), target, {});
  const names = gate.map(({ scenario }) => scenario.name);
  console.log(`${file} is valid. Its experiments: ${names.join(', ') || 'none'}`);
  return EXIT_CODES.pass;
}

/** JSON Schema, for editors. */
export function printSchema(of: 'target' | 'experiment'): number {
  const schema = of === 'target' ? z.toJSONSchema(TargetFile, { io: 'input' }) : jsonSchemaOf(ANY_TARGET);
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
    const gate = await gateOf({ ...options, ...ONCE, target });
    const tried = gate.attempts.filter(({ isRepeated }) => !isRepeated);
    if (options.signal.aborted) return EXIT_CODES.interrupted;
    const shrunk: string[] = [];
    for (const { results, directory } of tried) {
      const failed = failedIn(results);
      if (failed.length === 0) continue;
      const resultsIn = path.join(options.resultsIn, `shrink-${newRunId()}`);
      const again = { ...options, ...recordedIn(directory), target, resultsIn, progress };
      const { smallest, errors } = await shrinkRun({ ...again, failed, runsMax: PEERS_SHRINK_RUNS });
      shrunk.push(smallest?.directory ?? directory);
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

async function exposedBy({ image, build }: ComposeService): Promise<readonly number[]> {
  if (build === undefined) return (await inspectImage(await connectEngine(), image ?? ''))?.ports ?? [];
  const { context = '.', dockerfile = 'Dockerfile' } = build;
  const file = path.resolve(context, dockerfile);
  const lines = existsSync(file) ? readFileSync(file, 'utf8').matchAll(/^EXPOSE +(.*)$/gim) : [];
  const words = Array.from(lines, ([, ports = '']) => ports.trim().split(/ +/)).flat();
  return words.map((word) => Number(word.replace('/tcp', ''))).filter(Number.isInteger);
}
