/**
 * Loads the module that a target file names in its field `module`. Such a module exports a user's workloads, checks and
 * faults (see ./types.ts), or an adapter for the lab's built-in clients. Its functions run in the lab's own process.
 *
 * Each started project (cluster) gets its own instance of the module. A variable of the module, such as a cached
 * token, would otherwise carry over to a project in which it is not valid.
 */
import type { Cluster } from '../../core/cluster.ts';
import { getErrorMessage } from '../../core/util/error-message.ts';
import { BadFileError } from '../../core/util/files.ts';
import type { Adapter } from '../adapter/adapter-types.ts';
import { createLocalInvoker, EXTENSION_KINDS, createOutline } from './host.ts';
import type { FunctionInvoker, ExtensionsOutline } from './host.ts';
import { getModuleInstances } from './module-instances.ts';
import type { Extensions, NodeHandle } from './types.ts';

/** The workloads, checks and faults that a user has defined in one place, which is either a module or a test. */
export interface UserFunctions {
  /** The name of the place where the functions were defined, for error messages. */
  readonly source: string;
  /** The names and settings of the functions. */
  readonly outline: ExtensionsOutline;
  /** Creates the invoker that calls these functions, and gives them access to the cluster's nodes. */
  createInvoker(cluster: Cluster): FunctionInvoker;
}

/** The validated exports of a user's module. */
export interface UserModule {
  /** Null if the module exports no workload, check, fault or set-up. */
  readonly extensions: UserFunctions | null;
  /** Null if the module exports no adapter. */
  readonly adapter: Adapter | null;
  /** Returns the adapter of the cluster's own instance of the module. Undefined if the module exports no adapter. */
  readonly createAdapter: ((cluster: Cluster) => Adapter) | undefined;
}

type ModuleExports = Extensions & { readonly adapter?: Partial<Adapter> };

/** The exports that Node and compilers add to a module on their own. */
const IMPLICIT_EXPORTS = ['default', '__esModule', 'module.exports'];
const ADAPTER_OPERATIONS = ['read', 'write', 'cas', 'list', 'transfer', 'balances'] as const;

/**
 * Imports and validates a user's module. The module may use named exports, or a default export with the same fields.
 *
 * @throws BadFileError if the module cannot be imported, or if its exports are invalid.
 */
export async function importUserModule(file: string): Promise<UserModule> {
  const instances = getModuleInstances(file);
  const { adapter, ...extensions } = mergeExports(await instances.importFirst());
  // The outline has the names and settings of the exported workloads, checks and faults, without their code.
  const outline = createOutline(extensions);

  // Unknown exports are refused, because a misspelt `checks` would otherwise let a run pass without those checks.
  const allowedExports = [...EXTENSION_KINDS, 'setup', ...IMPLICIT_EXPORTS];
  const unknownExports = Object.keys(extensions).filter((name) => !allowedExports.includes(name));
  if (unknownExports.length > 0)
    throw new BadFileError(
      `${file}: may export only ${EXTENSION_KINDS.join(', ')}, setup and adapter. ` +
        `Remove these exports: ${unknownExports.join(', ')}`,
    );

  if (adapter !== undefined && !isAdapter(adapter))
    throw new BadFileError(`${file}: its adapter needs the functions read and write`);

  const hasExtensions =
    outline.setup !== undefined || EXTENSION_KINDS.some((kind) => Object.keys(outline[kind]).length > 0);
  if (!hasExtensions && adapter === undefined)
    throw new BadFileError(
      `${file}: the module must export at least one of workloads, checks, faults, setup and adapter`,
    );

  const loadInstance = (cluster: Cluster): Promise<ModuleExports> =>
    instances.importFor(cluster).then(mergeExports);
  const userFunctions: UserFunctions = {
    source: file,
    outline,
    createInvoker: (cluster) => createModuleInvoker(cluster, () => loadInstance(cluster)),
  };
  return {
    extensions: hasExtensions ? userFunctions : null,
    adapter: adapter ?? null,
    createAdapter: adapter && ((cluster) => createModuleAdapter(adapter, () => loadInstance(cluster))),
  };
}

/** Combines the fields of a module's default export with its named exports. */
function mergeExports(namespace: unknown): ModuleExports {
  const module = namespace as ModuleExports & { readonly default?: ModuleExports };
  return { ...module.default, ...module };
}

function createModuleInvoker(cluster: Cluster, loadInstance: () => Promise<ModuleExports>): FunctionInvoker {
  return async (invocation, signal) => {
    try {
      const invoke = createLocalInvoker(await loadInstance(), (name) => createNodeHandle(cluster, name));
      return await invoke(invocation, signal);
    } catch (error) {
      return { outcome: 'fail', error: `the module could not be loaded again: ${getErrorMessage(error)}` };
    }
  };
}

/** Creates an adapter that has the same operations as `model`, and passes each call on to the instance's adapter. */
function createModuleAdapter(model: Adapter, loadInstance: () => Promise<ModuleExports>): Adapter {
  const operations = ADAPTER_OPERATIONS.filter((name) => model[name] !== undefined);
  const entries = operations.map((name) => {
    const forwardCall = async (...args: readonly unknown[]): Promise<unknown> => {
      const { adapter = {} } = await loadInstance();
      return Reflect.apply(adapter[name] as () => unknown, adapter, args);
    };
    return [name, forwardCall];
  });
  return Object.fromEntries(entries) as Adapter;
}

function isAdapter(adapter: Partial<Adapter> | null): adapter is Adapter {
  return typeof adapter?.read === 'function' && typeof adapter.write === 'function';
}

/**
 * Creates the handle through which a user's functions access a node. The handle's methods reject with a RangeError if
 * the node does not exist, or if it does not support the method.
 */
export function createNodeHandle({ nodes }: Cluster, name: string): NodeHandle {
  const getNode = (): Cluster['nodes'][number] => {
    const node = nodes.find((candidate) => candidate.name === name);
    if (node !== undefined) return node;

    const nodeNames = nodes.map((candidate) => candidate.name);
    throw new RangeError(`there is no node ${name}; the nodes are ${nodeNames.join(', ')}`);
  };

  return {
    name,
    // A stable endpoint is preferred, because its address survives a restart of the node.
    endpoint: async (role) => getNode().getStableEndpoint?.(role) ?? getNode().endpoint(role),
    exec: async (command) => {
      const node = getNode();
      if (node.exec === undefined)
        throw new RangeError(`cannot run a command in ${name}, because that node is not a container`);
      return node.exec(command);
    },
    logs: async () => getNode().readLogs(),
  };
}
