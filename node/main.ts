#!/usr/bin/env node
/**
 * The entry point of the program `aethel`. If the command line names a command, cli/main.ts runs it. Otherwise this
 * process becomes a node of the replicated key-value store, in these steps:
 *
 * 1. It reads the configuration.
 * 2. It listens for HTTP. This comes early, so that health probes immediately learn that it is alive but not ready.
 * 3. It loads the rest of the code and the stored state. For that reason, most imports in this file are dynamic.
 * 4. It starts the node, and runs it until a signal stops it.
 *
 * The exit code of a node is one of these:
 *
 *     0    It has stopped on request.
 *     1    It has crashed.
 *     2    The configuration is invalid, or the limit on file descriptors is too low.
 *     3    The store or the identity key cannot be used.
 *     4    The HTTP port is in use.
 *     130  A second signal has interrupted the shutdown.
 *
 * To learn how the parts of a node fit together, read app/node-assembly.ts and ports.ts next.
 */
import { exitOnStopSignal, setSignalHandlers } from './app/signals.ts';
import { enableCompileCache, flushCompileCache } from 'node:module';
import { setRunningTimeTimeout } from './system/timers.ts';
import { crash } from './app/crash.ts';
import { computeMaxClientConnections, findDescriptorShortage } from './system/descriptors.ts';
import { endProcess } from './system/end-process.ts';
import type { Config } from './config/config.ts';
import { ConfigError, EXIT_CODE, formatConfigProblem, getErrorMessage, StartError } from './errors.ts';
import { setInvariantErrorHandler } from './protocol/assertions.ts';
import { hasClusterKeyChange, planReload, mergeSecrets, describeReloadFailure } from './app/reload.ts';
import { retainTickObject, setCompilerFlags, setGarbageCollectorFlags } from './app/v8-flags.ts';
import type { AssembledNode, NodeHost } from './app/node-assembly.ts';
import type { NodeLogger } from './observe/logger.ts';

/**
 * A node promises to exit within five seconds of SIGTERM. This limit is just below that, and counts only the time in
 * which the machine lets the process run.
 */
const MAX_SHUTDOWN_MS = 4_800;
/** A node that has left the cluster waits this long before it stops, so that it can respond to the request to leave. */
const STOP_DELAY_AFTER_LEAVING_MS = 50;

/** The configuration as it was read at the start, together with what is needed to reload it. */
interface StartupConfig {
  readonly config: Config;
  /** The version that each configuration file had when it was read, keyed by the file's path. */
  readonly fileVersions: ReadonlyMap<string, string | null>;
  /** Reads the environment and the configuration files again. */
  readonly rereadConfig: () => Config;
  /** Makes sure that a log file can be written. Returns the reason why it cannot, or null. */
  readonly prepareLogFile: (path: string) => string | null;
}

/** The settings of the running node. A reload updates this object, and the node's modules read from it. */
interface MutableSettings {
  config: Config;
  /** The reason why the last reload failed, or null if it did not fail. */
  failure: string | null;
  /** The names of the changed settings that take effect only after a restart. */
  namesNeedingRestart: readonly string[];
}

/** The parts of the process that a reload of the settings affects. */
interface ReloadDependencies extends Pick<NodeHost, 'logger' | 'server'> {
  readonly node: AssembledNode;
  readonly settings: MutableSettings;
  readonly prepareLogFile: StartupConfig['prepareLogFile'];
}

// These two calls only improve performance. The second avoids a slowdown of `process.nextTick` (see app/v8-flags.ts).
enableCompileCache();
retainTickObject();

/** Starts a node in this process. The promise resolves once the node is running, or if its configuration is invalid. */
async function runNode(): Promise<void> {
  const startupConfig = await loadStartupConfig();
  if (startupConfig === null) return;
  const { config, fileVersions, rereadConfig, prepareLogFile } = startupConfig;

  // The chaos lab and the demo start nodes as child processes with an IPC channel. Such a node ends with its parent.
  const exitImmediately = (): void => endProcess(EXIT_CODE.ok);
  process.on('disconnect', exitImmediately);

  const { HttpServer } = await import('./http/server/server.ts');
  const server = new HttpServer({ ...config.http, maxConnections: computeMaxClientConnections() });
  await server.enableTls(config.tls);
  // A failure to listen is reported below, once the logger exists.
  const listenFailure = await server.listen().then(() => null, getErrorMessage);

  const logger = await setUpLogging(config);
  await logStartupMessages(logger, config);
  if (listenFailure !== null) {
    const { host, port } = config.http;
    return logFailureAndExit(
      logger,
      EXIT_CODE.listen,
      `cannot listen for HTTP on ${host}:${port}: ${listenFailure}. If another program uses the port, stop that ` +
        'program. Otherwise, change AETHEL_HTTP_HOST or AETHEL_HTTP_PORT',
    );
  }

  const { assembleNode } = await import('./app/node-assembly.ts');
  // V8's garbage collector is tuned before the state is loaded, and its compiler afterwards (see app/v8-flags.ts).
  setGarbageCollectorFlags();
  const settings: MutableSettings = { config, failure: null, namesNeedingRestart: [] };
  let node: AssembledNode;
  try {
    node = await assembleNode(config, {
      logger,
      server,
      // The callbacks run only later, when `requestShutdown` and `reloadDependencies` below have been defined.
      shutDown: () => {
        setTimeout(() => requestShutdown('left the cluster'), STOP_DELAY_AFTER_LEAVING_MS);
      },
      settings,
      secretPathGetters: createSecretPathGetters(settings),
      fileVersions,
      onSecretChange: () => {
        reloadSettings(reloadDependencies, () => mergeSecrets(settings.config, rereadConfig()));
      },
    });
  } catch (error) {
    // Any error other than a StartError is an error of the operating system about the state directory.
    const exitCode = error instanceof StartError ? error.exitCode : EXIT_CODE.store;
    return logFailureAndExit(logger, exitCode, getErrorMessage(error));
  }
  setCompilerFlags();

  const reloadDependencies: ReloadDependencies = { node, server, logger, settings, prepareLogFile };
  let isStopping = false;
  const shutDown = async (reason: string): Promise<void> => {
    // A second request to stop interrupts the shutdown.
    if (isStopping) flushAndExit(logger, EXIT_CODE.interrupted);
    isStopping = true;

    logger.info(`Shutdown: ${reason}`, { tag: 'STARTUP' });
    exitIfShutdownHangs(logger);
    // mutation point: stop-node
    await node.stop();
    await logger.close();
    flushAndExit(logger, EXIT_CODE.ok);
  };
  const requestShutdown = (reason: string): void => {
    void shutDown(reason);
  };

  // From now on, a signal or the death of the parent leads to an orderly shutdown.
  process.off('disconnect', exitImmediately);
  setSignalHandlers({
    onStop: requestShutdown,
    onReload: () => {
      settings.namesNeedingRestart = reloadSettings(reloadDependencies, rereadConfig);
    },
    onIgnoredSignal: (signal) => logger.info(`${signal} is ignored`, { tag: 'STARTUP' }),
  });
  process.on('disconnect', () => requestShutdown('the parent process has exited'));

  await node.start();
  // Node writes the compile cache only when a process exits normally, and `endProcess` may bypass that.
  flushCompileCache();
}

/** Loads and checks the configuration. If the node cannot start with it, reports the problem and returns null. */
async function loadStartupConfig(): Promise<StartupConfig | null> {
  const descriptorProblem = findDescriptorShortage();
  if (descriptorProblem !== null) {
    reportEarlyFailure(EXIT_CODE.config, descriptorProblem);
    return null;
  }

  const { loadConfig } = await import('./config/config.ts');
  const { realFileSystem } = await import('./config/exposure.ts');
  const { trackFileVersions } = await import('./config/file-versions.ts');
  const fileVersions = new Map<string, string | null>();
  // `atStart` records the version of each file that it reads in `fileVersions`. `atReload` does not.
  const fileSystems = trackFileVersions(realFileSystem, fileVersions);

  let config: Config;
  try {
    config = loadConfig(process.env, fileSystems.atStart);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    reportEarlyFailure(error.exitCode, error.message);
    return null;
  }

  const { prepareLogFile } = await import('./config/log-file.ts');
  const logFileProblem = config.log.file === null ? null : prepareLogFile(config.log.file);
  if (logFileProblem !== null) {
    reportEarlyFailure(EXIT_CODE.config, `AETHEL_LOG_FILE: ${logFileProblem}`);
    return null;
  }

  const rereadConfig = (): Config => loadConfig(process.env, fileSystems.atReload);
  return { config, fileVersions, rereadConfig, prepareLogFile };
}

/** Creates the logger, and routes console output and unhandled errors to it. An unhandled error ends the process. */
async function setUpLogging(config: Config): Promise<NodeLogger> {
  const { createLogger } = await import('./observe/logger.ts');
  const { captureConsole } = await import('./observe/capture-console.ts');
  const logger = createLogger({ ...config.log, node: config.nodeName });

  process.on('exit', () => logger.flush());
  process.on('uncaughtException', (error) => crash(logger, error));
  process.on('unhandledRejection', (error) => crash(logger, error));
  setInvariantErrorHandler((error) => crash(logger, error));
  captureConsole(logger);
  return logger;
}

async function logStartupMessages(logger: NodeLogger, config: Config): Promise<void> {
  logger.info('Aethel Lattice node', { tag: 'STARTUP', node: config.nodeName, env_file: config.envFile });
  logConfigWarnings(logger, config);

  const { describeApiAccess } = await import('./config/access.ts');
  logger.info('Who may use the HTTP API', {
    tag: 'STARTUP',
    ...describeApiAccess(config),
    tls: config.tls.cert !== null,
  });
}

function logConfigWarnings(logger: NodeLogger, config: Config): void {
  for (const warning of config.warnings) logger.warn(formatConfigProblem(warning), { tag: 'STARTUP' });
}

/** Returns a getter for the path of each file that may hold a secret. A reload can change these paths. */
function createSecretPathGetters(settings: MutableSettings): readonly (() => string | null)[] {
  return [
    () => settings.config.clusterKeyFile,
    () => settings.config.api.tokenFile,
    () => settings.config.api.tokensFile,
    () => settings.config.tls.certFile,
    () => settings.config.tls.keyFile,
    () => settings.config.tls.clientCaFile,
  ];
}

/**
 * Reads a new configuration, and applies the settings that can change while the node runs. If the new configuration is
 * invalid, the failure is logged and the old settings stay in effect.
 *
 * @returns The names of the changed settings that need a restart. After a failure, this is the previous list.
 */
function reloadSettings(dependencies: ReloadDependencies, readNewConfig: () => Config): readonly string[] {
  const { node, server, logger, settings, prepareLogFile } = dependencies;
  try {
    const {
      config: newConfig,
      appliedNames,
      namesNeedingRestart,
    } = planReload(settings.config, readNewConfig());

    const logFile = newConfig.log.file;
    const isNewLogFile = logFile !== null && logFile !== settings.config.log.file;
    const problem = isNewLogFile ? prepareLogFile(logFile) : null;
    if (problem !== null) throw new ConfigError([{ name: 'AETHEL_LOG_FILE', problem }]);

    // Renewing the TLS certificates is the last step that can fail, and the first step that changes anything.
    server.renewCertificates(newConfig.tls);
    settings.config = newConfig;
    server.recheckAccess();
    settings.failure = null;
    logger.reload(newConfig.log);

    logger.info('Reloaded', { tag: 'STARTUP', changed: appliedNames });
    if (appliedNames.length > 0) {
      // The reload goes into the node's record of operator actions. It has no client, so `from` is null.
      node.recordOperatorAction({
        action: 'reload',
        by: 'the settings',
        from: null,
        detail: { changed: appliedNames },
      });
    }
    if (hasClusterKeyChange(appliedNames)) node.changeKeys(newConfig);
    logConfigWarnings(logger, newConfig);
    return namesNeedingRestart;
  } catch (error) {
    settings.failure = describeReloadFailure(error);
    // The log file is reopened even after a failure, so that log rotation keeps working.
    logger.reload(settings.config.log);
    logger.error(
      'Reload failed, so the old settings remain in effect. Correct the settings, and send SIGHUP to retry',
      { tag: 'STARTUP', reason: getErrorMessage(error) },
    );
    return settings.namesNeedingRestart;
  }
}

/** Starts a timer that ends the process if the shutdown takes too long. */
function exitIfShutdownHangs(logger: NodeLogger): void {
  setRunningTimeTimeout(MAX_SHUTDOWN_MS, () => {
    logger.error('Shutdown is taking too long; exiting now', { tag: 'STARTUP' });
    flushAndExit(logger, EXIT_CODE.crash);
  });
}

/** Reports a failure that occurs before the logger exists. Nothing is running yet, so the process ends by itself. */
function reportEarlyFailure(exitCode: number, message: string): void {
  console.error(`aethel: ${message}`);
  process.exitCode = exitCode;
}

async function logFailureAndExit(logger: NodeLogger, exitCode: number, message: string): Promise<void> {
  logger.error(message, { tag: 'STARTUP' });
  await logger.close();
  flushAndExit(logger, exitCode);
}

function flushAndExit(logger: NodeLogger, exitCode: number): never {
  logger.flush();
  return endProcess(exitCode);
}

// A plain start is recognised here, so that a node does not need to load the command-line parser.
const args = process.argv.slice(2);
const isPlainStart = args.length === 0 || args.join(' ') === 'start';
if (isPlainStart) {
  await runNode();
} else {
  exitOnStopSignal(EXIT_CODE.interrupted);
  const { runCommand } = await import('./cli/main.ts');
  await runCommand(args, runNode);
}
