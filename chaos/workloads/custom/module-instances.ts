/**
 * Imports a user's module once for each started project (cluster), so that the projects share none of its variables.
 * The files that the module imports by a relative path are loaded anew too. Installed packages stay shared, because
 * they are slow to load and may contain native code.
 *
 * Node.js has two caches of modules. ES modules are cached by their URL, so a query in the URL yields a new instance.
 * CommonJS modules are cached by their path, so their entries are removed from that cache.
 */
import { createRequire, registerHooks } from 'node:module';
import type { ResolveHookSync } from 'node:module';
import type { Cluster } from '../../core/cluster.ts';
import { importModule } from '../../core/util/files.ts';
import { SerialQueue } from '../../core/util/serial-queue.ts';

const RELATIVE_SPECIFIER = /^\.\.?\//;
const SHARED_FILE = /[\\/]node_modules[\\/]|\.node$/;

const commonJsCache = createRequire(import.meta.url).cache;
/** The entries of the CommonJS cache that belong to earlier instances. */
const cachedUserFiles = new Set<string>();
/** Two imports at the same time would find each other's entries in the CommonJS cache. */
const importQueue = new SerialQueue();
let reloadCount = 0;
/** Tests that share a project each read the target file, and must still get the same instance of its module. */
const instancesByFile = new Map<string, ModuleInstances>();

/** The instances of one module. Both methods return an instance's exports, or reject with a BadFileError. */
export interface ModuleInstances {
  /** Imports the instance that the lab inspects before any project starts. */
  importFirst(): Promise<unknown>;
  /** The first cluster gets the first instance, so that a single run executes the module's code only once. */
  importFor(cluster: Cluster): Promise<unknown>;
}

export function getModuleInstances(file: string): ModuleInstances {
  const instances = instancesByFile.get(file) ?? createModuleInstances(file);
  instancesByFile.set(file, instances);
  return instances;
}

function createModuleInstances(file: string): ModuleInstances {
  const instanceByCluster = new WeakMap<Cluster, Promise<unknown>>();
  let isFirstInstanceTaken = false;

  // Node.js caches this import, so every call returns the same instance.
  const importFirst = (): Promise<unknown> => importQueue.run(() => importAndRecordFiles(file));

  const importFor = (cluster: Cluster): Promise<unknown> => {
    let instance = instanceByCluster.get(cluster);
    if (instance === undefined) {
      instance = isFirstInstanceTaken ? importQueue.run(() => importAnew(file)) : importFirst();
      isFirstInstanceTaken = true;
      instanceByCluster.set(cluster, instance);
    }
    return instance;
  };
  return { importFirst, importFor };
}

async function importAnew(file: string): Promise<unknown> {
  for (const userFile of cachedUserFiles) delete commonJsCache[userFile];
  cachedUserFiles.clear();

  reloadCount += 1;
  const query = `?instance=${reloadCount}`;
  const hooks = registerHooks({ resolve: createQueryForwarder(query) });
  try {
    return await importAndRecordFiles(file, query);
  } finally {
    hooks.deregister();
  }
}

/** Imports the module, and adds the user's CommonJS files that this has loaded to `cachedUserFiles`. */
async function importAndRecordFiles(file: string, query = ''): Promise<unknown> {
  const filesBefore = new Set(Object.keys(commonJsCache));
  const moduleExports = await importModule(file, query);

  for (const cachedFile of Object.keys(commonJsCache)) {
    if (!filesBefore.has(cachedFile) && !SHARED_FILE.test(cachedFile)) cachedUserFiles.add(cachedFile);
  }
  return moduleExports;
}

/** Creates the hook that passes the query on from a module's URL to the URLs of its relative imports. */
function createQueryForwarder(query: string): ResolveHookSync {
  return (specifier, context, nextResolve) => {
    const resolution = nextResolve(specifier, context);
    const isOwnFile = context.parentURL?.endsWith(query) === true && RELATIVE_SPECIFIER.test(specifier);
    return isOwnFile ? { ...resolution, url: resolution.url + query } : resolution;
  };
}
