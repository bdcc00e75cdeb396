/** A user's functions in the lab's own process: those of the module that a target names. */
import type { Cluster } from '../../core/cluster.ts';
import { BadFileError, importModule } from '../../core/util/files.ts';
import type { Adapter } from '../adapter/adapter-types.ts';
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

/** What the `module` of a target exports. */
export interface UserModule {
  /** null: it exports no workload, check or fault */
  readonly extensions: Hosted | null;
  readonly adapter: Adapter | null;
}

type Exports = Extensions & { readonly adapter?: Partial<Adapter> };

/** Loads the module that a target names. Its functions run in the lab's process. @throws BadFileError */
export async function importUserModule(file: string): Promise<UserModule> {
  const module = (await importModule(file)) as Exports & { readonly default?: Exports };
  const { adapter, ...extensions } = { ...module.default, ...module };
  const outline = outlineOf(extensions);

  // A misspelt `checks` would pass without a word.
  const strange = Object.keys(extensions).filter((name) => ![...KINDS, ...OF_MODULES].includes(name));
  if (strange.length > 0)
    throw new BadFileError(
      `${file}: may export only ${KINDS.join(', ')}, adapter, not ${strange.join(', ')}`,
    );
  if (adapter !== undefined && !isAdapter(adapter))
    throw new BadFileError(`${file}: its adapter needs the functions read and write`);
  const hasExtensions = Object.values(outline).some((named) => Object.keys(named).length > 0);
  if (!hasExtensions && adapter === undefined)
    throw new BadFileError(`${file}: exports none of workloads, checks, faults and adapter`);

  const invokerOn = (cluster: Cluster): Invoke => hostOf(extensions, (name) => handleOf(cluster, name));
  return {
    extensions: hasExtensions ? { source: file, outline, invokerOn } : null,
    adapter: adapter ?? null,
  };
}

function isAdapter(adapter: Partial<Adapter> | null): adapter is Adapter {
  return typeof adapter?.read === 'function' && typeof adapter.write === 'function';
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
