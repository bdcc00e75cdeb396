/**
 * `node scripts/launch.mjs [NODE OPTIONS] FILE [ARGUMENTS]` runs a file of this project on the pinned Node.js, which is
 * the exact version that package.json lists as an optional dependency (ADR 1).
 *
 * Every npm script starts here, on whichever version of Node.js the user has. This file is therefore plain JavaScript
 * without recent syntax, and imports no package. It does not use node_modules/.bin/node, because npm 10 does not create
 * that link.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { constants } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { findSwallowedOptions } from './swallowed-options.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const IS_WINDOWS = process.platform === 'win32';
const NODE_FILE_NAME = IS_WINDOWS ? 'node.exe' : 'node';
const MINIMUM_NODE_MAJOR = 24;

const EXIT_USAGE = 2;
/** An unsuitable environment gets its own exit code, because exit code 1 would look like a failed test. */
const EXIT_UNSUITABLE_ENVIRONMENT = 3;
/** By convention, a process that a signal has ended exits with this number plus the number of the signal. */
const SIGNAL_EXIT_CODE_BASE = 128;

/** The exit code of the helper shell in `startSignalForwarder` when that shell receives SIGQUIT. */
const SENTINEL_EXIT_ON_SIGQUIT = 131;
const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'];
const WINDOWS_CONSOLE_SIGNALS = ['SIGINT', 'SIGBREAK', 'SIGHUP'];

const USAGE = `Usage: node scripts/launch.mjs [NODE OPTIONS] FILE [ARGUMENTS]

Runs FILE on the Node that "npm ci" has installed, or else on this Node if it is ${MINIMUM_NODE_MAJOR} or newer.
Exits with the code of FILE, or with ${EXIT_UNSUITABLE_ENVIRONMENT} if there is no suitable Node.`;

launch(process.argv.slice(2));

function launch(args) {
  if (args.length === 0) exitWithMessage(EXIT_USAGE, USAGE);
  if (args[0] === '--help' || args[0] === '-h') {
    console.log(USAGE);
    return;
  }

  exitIfOptionsWereSwallowed();
  const nodePath = chooseNode();
  putFirstOnPath(nodePath);

  // Since version 22.15, Node.js can replace its own process, except on Windows. Then no launcher process remains
  // between the user and the program.
  const canReplaceProcess = !IS_WINDOWS && typeof process.execve === 'function';
  if (canReplaceProcess) process.execve(nodePath, [nodePath, ...args], process.env);
  else runAsChild(nodePath, args);
}

/** Ends the process if npm has consumed options that were meant for the script. */
function exitIfOptionsWereSwallowed() {
  const options = findSwallowedOptions(process.env);
  if (options.length === 0) return;

  const command = `npm run ${process.env.npm_lifecycle_event || 'SCRIPT'} "--" ARGUMENTS`;
  exitWithMessage(
    EXIT_UNSUITABLE_ENVIRONMENT,
    `npm kept ${options.join(', ')} for itself, because no -- came first. ` +
      `PowerShell drops a -- without quotes, so type: ${command}`,
  );
}

/**
 * Returns the path of the pinned Node.js if that can run, or else the path of the running Node.js if that is recent
 * enough. Ends the process if neither is suitable.
 */
function chooseNode() {
  const pinnedNodePath = findPinnedNodePath();
  if (pinnedNodePath !== undefined && canRun(pinnedNodePath)) return pinnedNodePath;
  if (Number.parseInt(process.versions.node, 10) >= MINIMUM_NODE_MAJOR) return process.execPath;

  const canNpmInstallPinnedNode = pinnedNodePath !== undefined && !existsSync(pinnedNodePath);
  const downloadAdvice = `install Node ${MINIMUM_NODE_MAJOR} from https://nodejs.org`;
  const remedy = canNpmInstallPinnedNode
    ? `run "npm ci --include=optional", or ${downloadAdvice}`
    : downloadAdvice;
  return exitWithMessage(
    EXIT_UNSUITABLE_ENVIRONMENT,
    `Node ${process.versions.node} is too old for this project: ${remedy}.`,
  );
}

/** Returns the path at which npm installs the pinned Node.js, or undefined if none is pinned for this platform. */
function findPinnedNodePath() {
  const manifest = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8'));
  const platform = `${IS_WINDOWS ? 'win' : process.platform}-${process.arch}`;
  const candidatePackages = [`node-${platform}`, `node-bin-${platform}`];
  const packageName = candidatePackages.find((name) => name in manifest.optionalDependencies);
  if (packageName === undefined) return undefined;

  return path.join(ROOT, 'node_modules', packageName, 'bin', NODE_FILE_NAME);
}

/**
 * Returns whether the binary starts on this machine. npm installs the pinned Node.js even on systems that cannot load
 * it, such as Alpine Linux or an old macOS.
 */
function canRun(nodePath) {
  if (nodePath === process.execPath) return true;
  return spawnSync(nodePath, ['--version'], { stdio: 'ignore' }).status === 0;
}

/**
 * Puts the binary's directory first on the PATH, so that the command `node` starts this binary in all descendant
 * processes.
 */
function putFirstOnPath(nodePath) {
  const directories = process.env.PATH ? process.env.PATH.split(path.delimiter) : [];
  const candidatePaths = directories.map((directory) => path.join(directory, NODE_FILE_NAME));
  const firstNodeOnPath = candidatePaths.find(existsSync);
  // If `node` already starts this binary, the PATH stays unchanged. Moving a system directory such as /usr/bin to the
  // front would hide the project's own tools.
  if (firstNodeOnPath !== undefined && realpathSync(firstNodeOnPath) === realpathSync(nodePath)) return;

  process.env.PATH = [path.dirname(nodePath), ...directories].join(path.delimiter);
}

/**
 * Runs Node.js as a child process that shares the launcher's standard streams. When the child ends, the launcher ends
 * with the same exit code or signal.
 */
function runAsChild(nodePath, args) {
  // The handlers are installed before the child starts, so that no signal can end the launcher and leave the child
  // behind. On Windows, nothing needs forwarding: the console sends its signals to the child too, and the system ends
  // the child together with its parent.
  const signals = IS_WINDOWS ? WINDOWS_CONSOLE_SIGNALS : FORWARDED_SIGNALS;
  const onSignal = (signal) => {
    if (!IS_WINDOWS) forwarder.receive(signal);
  };
  for (const signal of signals) process.on(signal, onSignal);

  const child = spawn(nodePath, args, { stdio: 'inherit' });
  const forwarder = IS_WINDOWS ? undefined : startSignalForwarder(child);
  child.on('error', (error) =>
    exitWithMessage(EXIT_UNSUITABLE_ENVIRONMENT, `Cannot start ${nodePath}: ${error.message}`),
  );

  child.on('exit', (code, signal) => {
    if (!IS_WINDOWS) forwarder.stop();
    if (signal === null) process.exit(code);

    // A signal has ended the child, so the launcher ends itself with the same signal.
    for (const handledSignal of signals) process.off(handledSignal, onSignal);
    process.kill(process.pid, signal);
    // The launcher is still alive here if the signal is one of the few that Node.js ignores, such as SIGPIPE.
    process.exit(SIGNAL_EXIT_CODE_BASE + constants.signals[signal]);
  });
}

/**
 * Forwards signals to the child, but only the signals that the child has not already received directly.
 *
 * Ctrl-C goes to the whole process group, including the child. If the launcher forwarded it, the child would receive it
 * twice, and a second signal makes our programs skip their clean-up. Node.js cannot distinguish a signal for the group
 * from a signal for the launcher alone.
 *
 * The launcher therefore keeps an idle shell, the sentinel, in the same process group. After each signal, the launcher
 * asks the sentinel to exit by writing a line to it:
 *
 * - If the sentinel exits normally, only the launcher has received the signal, and forwards it.
 * - If the signal has already killed the sentinel, the whole group has received it, and nothing is forwarded.
 *
 * In both cases, the launcher starts a new sentinel. The sentinel also kills the child if the launcher dies.
 */
function startSignalForwarder(child) {
  // The signals that the launcher has received, and has not yet forwarded or discarded.
  const pendingSignals = new Set();
  // The signals that have ended a sentinel, and that the child has therefore received too.
  const groupSignals = new Set();
  let sentinel = startSentinel();

  function startSentinel() {
    // The shell waits for a line. If its input ends instead, the launcher has died, and the shell kills the child. The
    // trap is needed because Bash would otherwise ignore SIGQUIT.
    const script = `trap 'exit ${SENTINEL_EXIT_ON_SIGQUIT}' QUIT; read -r request || kill -s KILL ${child.pid}`;
    const shell = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'ignore', 'ignore'] });
    // Writing to the shell fails if a signal has already ended it. That error is expected.
    shell.stdin.on('error', () => {});
    return shell.on('exit', onSentinelExit);
  }

  function onSentinelExit(code, signal) {
    if (signal !== null) groupSignals.add(signal);
    if (code === SENTINEL_EXIT_ON_SIGQUIT) groupSignals.add('SIGQUIT');

    sentinel = startSentinel();

    for (const pendingSignal of pendingSignals) {
      const wasSentToGroup = groupSignals.delete(pendingSignal);
      if (!wasSentToGroup) child.kill(pendingSignal);
    }
    pendingSignals.clear();
  }

  return {
    receive(signal) {
      pendingSignals.add(signal);
      sentinel.stdin.write('exit\n');
    },
    stop() {
      sentinel.kill('SIGKILL');
    },
  };
}

function exitWithMessage(code, message) {
  console.error(message);
  process.exit(code);
}
