/**
 * Builds the subject of a test from the options that the test has given to the `Lab` builder. A subject is the target
 * (the system under test) together with its number of nodes. The target comes from a plug-in, a target file, compose
 * files, or containers that are already running. ./session.ts then runs it.
 */
import path from 'node:path';
import type { LabRequest } from '../api/protocol.ts';
import type { TargetFields } from '../api/types.ts';
import type { Backend } from '../core/cluster.ts';
import {
  collectDefaultClaims,
  mergeStatedClaims,
  readScenarioFile,
  toScenario,
} from '../core/scenario/file.ts';
import { importTarget, isTargetModule } from '../core/target-module.ts';
import type { Target } from '../core/target.ts';
import { addUserExtensions } from '../workloads/custom/index.ts';
import { importUserModule } from '../workloads/custom/module.ts';
import type { UserFunctions } from '../workloads/custom/module.ts';
import type { RunOptions } from '../core/run/run.ts';
import { connectEngine } from '../backends/docker/engine.ts';
import { createComposeTarget } from '../compose/compose-target.ts';
import type { StableTimes } from '../compose/recovery-workload.ts';
import { draftTarget } from '../compose/scaffold.ts';
import { findComposeSources, findOverrideFile } from '../compose/sources.ts';
import { readTargetDescription } from '../compose/target.ts';
import type { TargetDescription } from '../compose/target.ts';
import { MAX_NODES } from '../core/fault-spec.ts';

/**
 * How long the nodes must keep serving after a fault to count as recovered, if the compose project is shared. A shared
 * project keeps running from one test to the next (see `LabBuilder.shared`).
 */
const SHARED_PROJECT_STABLE_MS = 1_500;
const MAX_TARGET_NAME_LENGTH = 40;

/**
 * The target fields that the lab has inferred from compose projects, keyed by the JSON of each project's options.
 * Inferring the fields starts the project, so tests that use the same project do it only once.
 */
const inferredFieldsCache = new Map<string, object>();

type StartOptions = Pick<RunOptions, 'signal' | 'reportProgress'>;

/** `nodes` is the number of nodes, or null for the target's default. */
type Subject = Pick<RunOptions, 'target' | 'nodes'>;

/** The exports that the module of a plug-in must have, so that a test can pass the plug-in to `use`. */
export interface PluginModule {
  /**
   * Returns the plug-in's target and its number of nodes.
   *
   * @param request The files that the test gave to `Lab.compose`, and the number of replicas that it gave to `scale`
   *   for each service.
   * @throws If the plug-in does not support these files or this scale.
   */
  readonly createSubject: (request: {
    readonly compose: readonly string[];
    readonly scale: Readonly<Record<string, number>>;
  }) => Subject;
}

/**
 * Builds the target that a test has requested, and extends it with the test's own workloads, checks and faults.
 *
 * @param stableTimes How long the nodes must keep serving after a fault to count as recovered. A plug-in ignores them.
 * @throws TypeError, RangeError or BadFileError if the request is invalid.
 */
export async function createSubject(
  request: LabRequest,
  testFunctions: UserFunctions,
  options: StartOptions,
  stableTimes?: StableTimes,
): Promise<Subject> {
  // `request.subject` is not a `Subject` yet. It names a target file, compose files or running containers. `use` holds
  // either a plug-in or fields of a target file.
  const { subject: targetSource, use, scale = {}, backend = 'containers', isShared = false } = request;

  // A test selects a plug-in either with `use`, or by giving `Lab.target` a module instead of a YAML file.
  const usesPlugin = 'plugin' in (use ?? {});
  const hasTargetModule = 'target' in targetSource && isTargetModule(targetSource.target);
  if (isShared && (usesPlugin || hasTargetModule))
    throw new TypeError(
      'a target that is a plug-in or a module cannot be shared between tests; remove shared()',
    );

  if (use !== undefined && 'plugin' in use) {
    const compose = 'compose' in targetSource ? targetSource.compose : [];
    const plugin = (await import(use.plugin)) as PluginModule;
    const pluginSubject = plugin.createSubject({ compose, scale });
    requireBackend(pluginSubject.target, backend);
    return addTestFunctions(pluginSubject, testFunctions);
  }

  if ('target' in targetSource && use !== undefined)
    throw new TypeError(
      'use() cannot be applied to a target file; edit the file, or use claims(), variables() or scale()',
    );

  if (hasTargetModule) {
    const target = await importTarget(targetSource.target);
    requireBackend(target, backend);
    // A target module has only one kind of node, so the name of the scaled service does not matter.
    const nodeCount = Object.values(scale)[0] ?? null;
    return addTestFunctions({ target, nodes: nodeCount }, testFunctions);
  }

  if (backend !== 'containers')
    throw new TypeError('a compose project runs only on containers; remove the call of on()');
  if ('containers' in targetSource && Object.keys(scale).length > 0)
    throw new TypeError(
      'the lab cannot scale containers that it has not started; remove scale(), or use Lab.compose()',
    );

  const description =
    'target' in targetSource
      ? await readTargetDescription(targetSource.target, /* source: read the file */ undefined, [
          testFunctions,
        ])
      : await createDescription(targetSource, use ?? {}, testFunctions, options);
  if (isShared && description.adapter !== null)
    throw new TypeError(
      "an adapter's checks need a project that starts without data, so the project cannot be shared; remove " +
        'shared()',
    );

  const testDescription = {
    ...description,
    services: scaleServices(description.services, scale),
    // The target file's own scenarios are dropped, because they may name replicas that this scale does not have.
    gate: [],
    // The test chooses its faults only after the project has started.
    hasUnplannedFaults: true,
  };
  const defaultStableTimes = isShared ? { roundMs: SHARED_PROJECT_STABLE_MS } : {};
  return { target: createComposeTarget(testDescription, stableTimes ?? defaultStableTimes), nodes: null };
}

function requireBackend({ name, backends = ['containers'] }: Target, backend: Backend): void {
  if (backends.includes(backend)) return;
  throw new TypeError(`${name} does not run on ${backend}; choose ${backends.join(' or ')} with on()`);
}

/** Returns a copy of `services` with the requested numbers of replicas. */
function scaleServices(
  services: TargetDescription['services'],
  replicasByService: Readonly<Record<string, number>>,
): TargetDescription['services'] {
  const scaledServices = { ...services };
  for (const [name, replicas] of Object.entries(replicasByService)) {
    const service = scaledServices[name];
    if (service === undefined)
      throw new RangeError(
        `there is no service ${name} to scale; use one of these services: ${Object.keys(services).join(', ')}`,
      );

    validateReplicaCount(replicas, 1);
    scaledServices[name] = { ...service, replicas };
  }
  return scaledServices;
}

/** Extends the target of a plug-in with the test's own workloads, checks and faults. */
function addTestFunctions({ target: pluginTarget, nodes }: Subject, testFunctions: UserFunctions): Subject {
  if (testFunctions.outline.setup !== undefined)
    throw new TypeError('a target that is a plug-in or a module prepares its own nodes; remove setup()');

  const target: Target = {
    ...pluginTarget,
    ...addUserExtensions(pluginTarget, [testFunctions]),
    // The plug-in's own parser of scenario files is replaced, because it does not know the added checks and faults.
    parse: (source, { file }) => {
      const scenarioFile = readScenarioFile(file, target, nodes, source);
      return toScenario(scenarioFile, mergeStatedClaims([collectDefaultClaims(target), scenarioFile]));
    },
  };

  if (nodes !== null) validateReplicaCount(nodes, pluginTarget.minNodes ?? 1);
  return { target, nodes };
}

/**
 * Creates the equivalent of a target file for compose files or running containers.
 *
 * @param testFields The target fields that the test gave to `use`. They override the defaults and the inferred fields.
 */
async function createDescription(
  targetSource: Exclude<LabRequest['subject'], { readonly target: string }>,
  testFields: TargetFields,
  testFunctions: UserFunctions,
  options: StartOptions,
): Promise<TargetDescription> {
  const userModule =
    testFields.module === undefined ? null : await importUserModule(path.resolve(testFields.module));

  // An adapter lets the lab's built-in clients read and write the target's data.
  const adapter = testFields.adapter ?? userModule?.adapter ?? null;
  const hasAdapter = adapter !== null;
  const hasModuleOrCommand = (testFields.module ?? testFields.command) !== undefined;
  const hasTestWorkloads = Object.keys(testFunctions.outline.workloads).length > 0;
  const hasClients = hasAdapter || hasModuleOrCommand || hasTestWorkloads;

  // The field `steady` defines a probe that shows whether the target works. Clients show that too, so a target with
  // clients switches the probe off with `steady: undefined`.
  const adapterDefaults = { steady: undefined, claims: { 'no-lost-writes': true, convergence: true } };
  const explicitFields = hasAdapter ? { ...adapterDefaults, ...testFields } : testFields;

  if ('compose' in targetSource) {
    const sources = findComposeSources({ ...testFields, compose: targetSource.compose });
    const mainComposeFile = sources.compose[0] ?? '';
    warnIfOverrideFileIsIgnored(mainComposeFile, sources.compose);

    const projectFields = { ...testFields, ...sources };
    const cacheKey = JSON.stringify(projectFields);
    const mustInferFields = testFields.services === undefined && !inferredFieldsCache.has(cacheKey);
    if (mustInferFields)
      inferredFieldsCache.set(cacheKey, await draftTarget(sources.compose, options, projectFields));

    const fields = {
      ...inferredFieldsCache.get(cacheKey),
      ...(hasClients ? { steady: undefined } : {}),
      ...explicitFields,
      ...sources,
    };
    const projectName = path.basename(path.dirname(mainComposeFile));
    return parseDescription(projectName, fields, testFunctions);
  }

  const { containers } = targetSource;
  const serviceEntries = await inspectServices(containers, testFields);
  const unknownService = Object.keys(testFields.services ?? {}).find(
    (name) => !Object.hasOwn(containers, name),
  );
  if (unknownService !== undefined)
    throw new RangeError(
      `no container was given for the service ${unknownService}; pass its container, or remove the service ` +
        'from use()',
    );

  // By default, clients use the first port of the first service that has one.
  const portRoles = serviceEntries.flatMap(([, service]) => Object.keys(service.ports));
  const fields = {
    clients: { port: portRoles[0] ?? 'none' },
    ...(hasClients ? {} : { steady: { connect: true } }),
    ...explicitFields,
    // A target must name a compose file, but the containers are already running, so this is only a placeholder.
    compose: ['none'],
    services: Object.fromEntries(serviceEntries),
  };
  const description = await parseDescription(Object.keys(containers).join('-'), fields, testFunctions);
  return { ...description, containers };
}

/** Warns if the main compose file has an override file next to it that the test has not listed. */
function warnIfOverrideFileIsIgnored(mainComposeFile: string, composeFiles: readonly string[]): void {
  const overrideFile = findOverrideFile(mainComposeFile);
  if (overrideFile === undefined || composeFiles.includes(overrideFile)) return;
  console.error(
    `aethel-chaos: ignoring ${overrideFile}, which was not passed to Lab.compose(); to apply it, pass that ` +
      'file too, or pass the directory',
  );
}

/** Validates `fields` as if they were the content of a target file. The target is named after the project. */
function parseDescription(
  projectName: string,
  fields: object,
  testFunctions: UserFunctions,
): Promise<TargetDescription> {
  const words = projectName.toLowerCase().match(/[a-z0-9]+/g);
  const name = words === null ? 'project' : words.join('-').slice(0, MAX_TARGET_NAME_LENGTH);
  // Error messages show `use()` in place of a file name.
  return readTargetDescription('use()', JSON.stringify({ name, ...fields }), [testFunctions]);
}

/**
 * Returns the name and the target fields of each service that has running containers. Unless the test has listed a
 * service's ports, the ports are read from the service's first container.
 */
function inspectServices(
  containerIdsByService: Readonly<Record<string, readonly string[]>>,
  testFields: TargetFields,
) {
  return Promise.all(
    Object.entries(containerIdsByService).map(async ([name, containerIds]) => {
      const { ports: listedPorts, ...otherFields } = testFields.services?.[name] ?? {};
      const ports = listedPorts === undefined ? await readPublishedPorts(containerIds[0] ?? '') : listedPorts;
      return [name, { ...otherFields, ports, replicas: containerIds.length }] as const;
    }),
  );
}

/**
 * Returns the published TCP ports of a container, under names like `port-5432`. The result is empty if the container
 * does not exist.
 */
async function readPublishedPorts(containerId: string): Promise<Readonly<Record<string, number>>> {
  const engine = await connectEngine();
  const container = engine.container.getById(containerId);
  const containerInfo = await container.inspect().catch(() => null);

  const portsByName: Record<string, number> = {};
  // Docker's keys look like `5432/tcp`.
  for (const [portAndProtocol, hostBindings] of Object.entries(containerInfo?.NetworkSettings.Ports ?? {})) {
    const isPublishedTcpPort = portAndProtocol.endsWith('/tcp') && Boolean(hostBindings?.[0]);
    if (!isPublishedTcpPort) continue;

    const port = Number.parseInt(portAndProtocol, 10);
    portsByName[`port-${port}`] = port;
  }
  return portsByName;
}

function validateReplicaCount(replicas: number, minReplicas: number): void {
  if (Number.isInteger(replicas) && replicas >= minReplicas && replicas <= MAX_NODES) return;
  throw new RangeError(`the number of replicas must be from ${minReplicas} to ${MAX_NODES}, not ${replicas}`);
}
