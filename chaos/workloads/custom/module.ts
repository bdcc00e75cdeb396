/** A user's functions in the lab's own process: those of the module that a target names. */
import type { Cluster } from '../../core/cluster.ts';
import { BadFileError, importModule } from '../../core/util/files.ts';
import { hostOf, KINDS, outlineOf } from './host.ts';
import type { Invoke, Outline } from './host.ts';
import type { Extensions, NodeHandle } from './types.ts';

/** A user's functions, wherever they run. */
export interface Hosted {
  /** where they were defined, for messages */
  readonly source: string;
  readonly outline: Outline;
  invokerOn(cluster: Cluster): Invoke;
}

/** What Node and compilers add to the exports of a module. */
const OF_MODULES = ['default', '__esModule', 'module.exports'];

/** Loads the module that a target names. Its functions run in the lab's process. @throws BadFileError */
export async function importExtensions(file: string): Promise<Hosted> {
  const module = (await importModule(file)) as Extensions & { readonly default?: Extensions };
  const extensions = { ...module.default, ...module };
  const outline = outlineOf(extensions);
  // A misspelt `checks` would pass without a word.
  const strange = Object.keys(extensions).filter((name) => ![...KINDS, ...OF_MODULES].includes(name));
  if (strange.length > 0)
    throw new BadFileError(`${file}: may export only ${KINDS.join(', ')}, not ${strange.join(', ')}`);
  if (Object.values(outline).every((named) => Object.keys(named).length === 0))
    throw new BadFileError(`${file}: exports none of workloads, checks and faults`);
  return {
    source: file,
    outline,
    invokerOn: (cluster) => hostOf(extensions, (name) => handleOf(cluster, name)),
  };
}

/** Its calls reject with a RangeError if there is no such node, or no such capability. */
export function handleOf({ nodes }: Cluster, name: string): NodeHandle {
  const node = (): Cluster['nodes'][number] => {
    const found = nodes.find((one) => one.name === name);
    if (found !== undefined) return found;
    throw new RangeError(`there is no node ${name}, only ${nodes.map((one) => one.name).join(', ')}`);
  };
  return {
    name,
    endpoint: async (role) => node().stableEndpoint?.(role) ?? node().endpoint(role),
    exec: async (command) =>
      node().exec?.(command) ?? Promise.reject(new RangeError(`${name} is no container`)),
    logs: async () => node().logs(),
  };
}
