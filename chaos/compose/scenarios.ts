/** The scenarios of a target file. Each makes all claims of its target, unless it names an exception. */
import { BadFileError } from '../core/util/files.ts';
import type { GateEntry } from '../core/target.ts';
import { drawRandomSteps } from '../core/search/random-steps.ts';
import { defaultsOf, propertiesOf, readScenarioFile, toScenario } from '../core/scenario/file.ts';
import type { ScenarioSource } from '../core/scenario/file.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import { defineScenario } from '../core/scenario/scheduled.ts';
import { schemaOf, whyNotClaimable } from './schema.ts';
import type { Description, Entry } from './target.ts';

/** @param entry what the target's gate changes. @throws BadFileError, also if it does not fit the target */
export function readScenario(
  file: string,
  description: Description,
  entry: Partial<Entry> = {},
  source?: ScenarioSource,
): Scenario {
  const schema = schemaOf(description);
  const read = readScenarioFile(file, schema, entry.nodes ?? null, source);
  const properties = propertiesOf([defaultsOf(schema), description, read, entry]);
  for (const claim of Object.keys(properties.claims)) {
    const problem = whyNotClaimable(claim, description);
    if (problem !== null) throw new BadFileError(`${file}: ${claim} ${problem}`);
  }
  const settings = { variables: { ...(read.settings['variables'] as object), ...entry.variables } };
  return toScenario({ ...read, name: entry.name ?? read.name, settings }, properties);
}

/** @throws BadFileError */
export function readGate(description: Description): readonly GateEntry[] {
  return description.gate.map((entry) => {
    const { scenario: file, nodes = null, breaks } = entry;
    const scenario = readScenario(file, description, entry);
    const unclaimed = breaks.find((name) => !(name in scenario.claims));
    if (unclaimed === undefined) return { scenario, nodes, breaks };
    throw new BadFileError(
      `${description.file}: ${scenario.name} cannot break ${unclaimed}, as it is not claimed`,
    );
  });
}

export function randomScenario(description: Description): Scenario {
  const schema = schemaOf(description);
  const except = { availability: 'random faults may hit more nodes than the system can spare' };
  const properties = propertiesOf([
    defaultsOf(schema),
    description,
    description.claims['availability'] ? { except } : {},
  ]);
  return defineScenario({
    name: 'random',
    isRandom: true,
    says: 'injects random faults, chosen by the seed, for --duration, with all workloads at once',
    ...properties,
    steps: (context) => drawRandomSteps(context, schema.faults),
  });
}
