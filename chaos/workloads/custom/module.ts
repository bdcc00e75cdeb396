/**
 * Loads the module that a target file names in its field `module`. Such a module exports a user's workloads, checks and
 * faults (see ./types.ts), or an adapter for the lab's built-in clients. Its functions run in the lab's own process.
 */
import type { Cluster } from '../../core/cluster.ts';
import { BadFileError, importModule } from '../../core/util/files.ts';
import type { Adapter } from '../adapter/adapter-types.ts';
import { createLocalInvoker, EXTENSION_KINDS, createOutline } from './host.ts';
import type { FunctionInvoker, ExtensionsOutline } from './host.ts';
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
}

type ModuleExports = Extensions & { readonly adapter?: Partial<Adapter> };

/** The exports that Node and compilers add to a module on their own. */
const IMPLICIT_EXPORTS = ['default', '__esModule', 'module.exports'];

/**
 * Imports and validates a user's module. The module may use named exports, or a default export with the same fields.
 *
 * @throws BadFileError if the module cannot be imported, or if its exports are invalid.
 */
export async function importUserModule(file: string): Promise<UserModule> {
  const module = (await importModule(file)) as ModuleExports & { readonly default?: ModuleExports };
  const allExports = { ...module.default, ...module };
  const { adapter, ...extensions } = allExports;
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

  const userFunctions: UserFunctions = {
    source: file,
    outline,
    createInvoker: (cluster) =>
      createLocalInvoker(extensions, (nodeName) => createNodeHandle(cluster, nodeName)),
  };
  return { extensions: hasExtensions ? userFunctions : null, adapter: adapter ?? null };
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
