/** A target file as a target of the lab: each run gets a new copy of its compose project. */
import { readFileSync, statSync } from 'node:fs';
import { inspect } from 'node:util';
import { z } from 'zod';
import { connectEngine } from '../backends/docker/engine.ts';
import { ensureFaultsImage } from '../backends/docker/image.ts';
import { REDACTED } from '../core/util/secrets.ts';
import type { OpenedTarget, OpenOptions, Target } from '../core/target.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import { claimsOf } from '../core/scenario/file.ts';
import { TargetCluster } from './cluster.ts';
import { schemaOf } from './schema.ts';
import { describeEnvironment } from '../backends/docker/environment.ts';
import { toPortablePath } from '../core/util/files.ts';
import { randomScenario, readGate, readScenario } from './scenarios.ts';
import { readDescription, scaled } from './target.ts';
import type { Description } from './target.ts';
import { fill } from './template.ts';
import type { Variables } from './template.ts';

/** Reads a target file with its adapter and the scenarios of its gate, or imports a module. @throws BadFileError */
export async function readTarget(file: string): Promise<Target> {
  return isTargetModule(file) ? importTarget(file) : targetOf(await readDescription(file));
}

/** @param stableMs see `recoveryWorkload`. @throws BadFileError */
export function targetOf(description: Description, stableMs?: number): Target {
  const schema = schemaOf(description, stableMs);
  const gate = readGate(description);
  const scenarios = [...gate.map(({ scenario }) => scenario), randomScenario(description)];
  return {
    ...schema,
    describeEnvironment,
    name: description.name,
    properties: [...Object.keys(claimsOf(schema)), 'stays-up'],
    gate,
    scenarios: new Map(scenarios.map((scenario) => [scenario.name, scenario])),
    stated: Object.keys(description.claims),
    hasCommand: description.command !== undefined,
    formatBuilder: (nodes) => {
      const { services, servers } = schema.createLayout(nodes);
      const serving = [...services].flatMap(([name, [one = '']]) => (servers.includes(one) ? name : []));
      const scales = nodes === null ? [] : serving.map((name) => `.scale('${name}', ${nodes})`);
      return `Lab.target(${inspect(toPortablePath('', description.file))})${scales.join('')}`;
    },
    parse: (source, { file, nodes }) =>
      readScenario(file, description, { nodes: nodes ?? undefined }, source),
    open: (options) => open(scaled(description, options.nodes), options),
  };
}

/** The content of a file of compose's `secrets`, if that is one line. */
function lineIn(file = ''): string {
  try {
    return (statSync(file).isFile() && /^(.{1,1000})\s*$/.exec(readFileSync(file, 'utf8'))?.[1]) || '';
  } catch {
    return '';
  }
}

async function open(description: Description, options: OpenOptions): Promise<OpenedTarget> {
  const { runId, preparation, secrets, signal, progress } = options;
  const variables = variablesOf(description, options);
  secrets.learn([description, variables], (text) => fill(text, variables));
  const engine = await connectEngine();
  await ensureFaultsImage(engine, progress, signal);
  const cluster = new TargetCluster(engine, description, {
    runId,
    variables,
    preparation,
    signal,
    progress,
    died: options.onDeath,
    onProject: ({ services, secrets: files = {} }) =>
      secrets.learn([services, ...Object.values(files).map(({ file }) => ({ secret: lineIn(file) }))]),
  });
  try {
    await cluster.open();
  } catch (error) {
    await options.keepLogs(cluster.nodes);
    options.onCleanUp(await cluster.close());
    throw error;
  }
  return {
    cluster,
    images: cluster.images,
  };
}

/** The schedule of an earlier run lacks the variables with secrets, so a replay takes those from the target. */
function variablesOf(description: Description, { schedule, progress }: OpenOptions): Variables {
  const given = Object.entries(z.record(z.string(), z.string()).parse(schedule.settings['variables'] ?? {}));
  for (const [name, value] of given)
    if (value === REDACTED) progress(`the variable ${name} was redacted; using its value from the target`);
  return { ...description.variables, ...Object.fromEntries(given.filter(([, value]) => value !== REDACTED)) };
}
