#!/usr/bin/env node
/**
 * The program `aethel`. With a command, node/cli runs it. Without one, this process is a node: read the configuration →
 * listen for HTTP → load the code and the state → start. A signal drains and stops it. It listens before it loads, so
 * that probes get an answer at once: alive, not ready yet.
 *
 *   0 stopped as asked   1 crashed   2 configuration, or too few file descriptors   3 store or identity
 *   4 HTTP port taken    130 stopped by a second signal
 */
import { exitOnStop, handleSignals } from './app/signals.ts';
import { enableCompileCache } from 'node:module';
import { afterAwakeMs } from './system/timers.ts';
import { crash } from './app/crash.ts';
import { connectionsFor, shortOfDescriptors } from './system/descriptors.ts';
import { endProcess } from './system/end-process.ts';
import type { Config } from './config/config.ts';
import { ConfigError, EXIT, lineOf, messageOf, StartError } from './errors.ts';
import { onBrokenInvariant } from './protocol/assertions.ts';
import { changesKeys, planReload, withSecretsOf, wrongSettingsOf } from './app/reload.ts';
import { retainTickObject, setCompilerFlags, setV8Flags } from './app/v8-flags.ts';

enableCompileCache();
retainTickObject();

async function runNode(): Promise<void> {
  const short = shortOfDescriptors();
  if (short !== null) return fail(EXIT.config, short);
  const { loadConfig } = await import('./config/config.ts');
  const { disk } = await import('./config/exposure.ts');
  const { recordingVersions } = await import('./config/file-versions.ts');
  const fileVersions = new Map<string, string | null>();
  const files = recordingVersions(disk, fileVersions);
  const readConfig = (): Config => loadConfig(process.env, files.atReload);
  let config: Config;
  try {
    config = loadConfig(process.env, files.atStart);
  } catch (error) {
    if (error instanceof ConfigError) return fail(error.exitCode, error.message);
    throw error;
  }
  const { file } = config.log;
  const { prepareLogFile } = await import('./config/log-file.ts');
  const logProblem = file === null ? null : prepareLogFile(file);
  if (logProblem !== null) return fail(EXIT.config, `AETHEL_LOG_FILE: ${logProblem}`);
  // A parent that started us with an IPC channel (the lab, the demo) may die. Then this process ends too.
  const endEarly = (): void => endProcess(EXIT.ok);
  process.on('disconnect', endEarly);

  const { HttpServer } = await import('./http/server/server.ts');
  const server = new HttpServer({ ...config.http, connectionsMax: connectionsFor() });
  await server.secure(config.tls);
  const refusal = await server.listen().then(() => null, messageOf);

  const { createLogger } = await import('./observe/logger.ts');
  const { captureConsole } = await import('./observe/capture-console.ts');
  const logger = createLogger({ ...config.log, node: config.nodeName });
  process.on('exit', () => logger.flush());
  process.on('uncaughtException', (error) => crash(logger, error));
  process.on('unhandledRejection', (error) => crash(logger, error));
  onBrokenInvariant((error) => crash(logger, error));
  captureConsole(logger);
  logger.info('Aethel Lattice node', { tag: 'STARTUP', node: config.nodeName, env_file: config.envFile });
  const warn = (): void => {
    for (const warning of config.warnings) logger.warn(lineOf(warning), { tag: 'STARTUP' });
  };
  warn();
  const { accessOf } = await import('./config/access.ts');
  logger.info('Who may use the HTTP API', {
    tag: 'STARTUP',
    ...accessOf(config),
    tls: config.tls.cert !== null,
  });

  if (refusal !== null) {
    const { host, port } = config.http;
    return failLater(EXIT.listen, `cannot listen for HTTP on ${host}:${port}: ${refusal}`);
  }

  const { assembleNode } = await import('./app/assemble.ts');
  setV8Flags();
  let reloadFailure: string | null = null;
  let unapplied: readonly string[] = [];
  let node: Awaited<ReturnType<typeof assembleNode>>;
  try {
    node = await assembleNode(config, {
      logger,
      server,
      end: () => void setTimeout(() => void stop(EXIT.ok, 'left the cluster'), FLUSH_MS),
      settings: {
        get config() {
          return config;
        },
        get failure() {
          return reloadFailure;
        },
        get unapplied() {
          return unapplied;
        },
      },
      secretFiles: [
        () => config.clusterKeyFile,
        () => config.api.tokenFile,
        () => config.api.tokensFile,
        () => config.tls.certFile,
        () => config.tls.keyFile,
        () => config.tls.clientCaFile,
      ],
      fileVersions,
      onSecretChange: () => void reload(() => withSecretsOf(config, readConfig())),
    });
  } catch (error) {
    return failLater(exitCodeOf(error), messageOf(error));
  }
  setCompilerFlags();

  let isStopping = false;
  const stop = async (code: number, why: string): Promise<void> => {
    if (isStopping) end(EXIT.interrupted);
    isStopping = true;
    logger.info(`Shutdown: ${why}`, { tag: 'STARTUP' });
    afterAwakeMs(STOP_MAX_MS, () => {
      logger.error('Shutdown is taking too long; exiting now', { tag: 'STARTUP' });
      end(EXIT.crash);
    });
    // mutation point: stop-node
    await node.stop();
    await logger.close();
    end(code);
  };
  /** @returns the settings that were changed, but need a restart */
  const reload = (read: () => Config): readonly string[] => {
    try {
      const { config: next, changed, needRestart } = planReload(config, read());
      const newFile = next.log.file === config.log.file ? null : next.log.file;
      const problem = newFile === null ? null : prepareLogFile(newFile);
      if (problem !== null) throw new ConfigError([{ name: 'AETHEL_LOG_FILE', problem }]);
      // The last step that can fail, and the first that changes anything.
      server.renew(next.tls);
      config = next;
      server.recheck();
      reloadFailure = null;
      logger.reload(config.log);
      logger.info('Reloaded', { tag: 'STARTUP', changed });
      if (changed.length > 0)
        node.audit({ action: 'reload', by: 'the settings', from: null, detail: { changed } });
      if (changesKeys(changed)) node.changeKeys(config);
      warn();
      return needRestart;
    } catch (error) {
      reloadFailure = wrongSettingsOf(error);
      logger.reload(config.log);
      logger.error('Reload failed, the old settings stay', { tag: 'STARTUP', reason: messageOf(error) });
      return unapplied;
    }
  };
  process.off('disconnect', endEarly);
  handleSignals({
    stop: (signal) => void stop(EXIT.ok, signal),
    reload: () => void (unapplied = reload(readConfig)),
    ignored: (signal) => logger.info(`${signal} is ignored`, { tag: 'STARTUP' }),
  });
  process.on('disconnect', () => void stop(EXIT.ok, 'the parent is gone'));

  await node.start();

  async function failLater(code: number, message: string): Promise<void> {
    logger.error(message, { tag: 'STARTUP' });
    await logger.close();
    end(code);
  }

  function end(code: number): never {
    logger.flush();
    return endProcess(code);
  }
}

/** The contract is five seconds from SIGTERM, on a machine that lets the node work. */
const STOP_MAX_MS = 4_800;
const FLUSH_MS = 50;

function fail(code: number, message: string): void {
  console.error(`aethel: ${message}`);
  process.exitCode = code;
}

/** Any error other than a StartError is a system error from the state directory. */
function exitCodeOf(error: unknown): number {
  return error instanceof StartError ? error.exitCode : EXIT.store;
}

// A node starts without loading the parser of commands.
const words = process.argv.slice(2);
if (words.length === 0 || words.join(' ') === 'start') await runNode();
else {
  exitOnStop(EXIT.interrupted);
  await (await import('./cli/main.ts')).runCommand(words, runNode);
}
