/**
 * `node scripts/launch.mjs [NODE OPTIONS] FILE [ARGUMENTS]` runs a file of this project on the pinned Node (ADR 1).
 *
 * Every npm script starts here, on whichever Node the user has. This file is therefore plain JavaScript without recent
 * syntax, and imports no package. It does not use node_modules/.bin/node, because npm 10 does not create that link.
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
/** The lab's exit code for a problem of the environment. Code 1 would read as a failed check. */
const EXIT_UNSUITABLE = 3;

const WITNESS_EXIT_ON_QUIT = 131;
const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'];
const WINDOWS_CONSOLE_SIGNALS = ['SIGINT', 'SIGBREAK', 'SIGHUP'];

const USAGE = `Usage: node scripts/launch.mjs [NODE OPTIONS] FILE [ARGUMENTS]

Runs FILE on the Node that "npm ci" has installed, or else on this Node if it is ${MINIMUM_NODE_MAJOR} or newer.
Exits with the code of FILE, or with ${EXIT_UNSUITABLE} if there is no suitable Node.`;

launch(process.argv.slice(2));

function launch(args) {
  if (args.length === 0) exitWithMessage(EXIT_USAGE, USAGE);
  if (args[0] === '--help' || args[0] === '-h') {
    console.log(USAGE);
    return;
  }

  refuseSwallowedOptions();
  const node = chooseNode();
  putFirstOnPath(node);

  // Since 22.15, Node can replace its own process, except on Windows. No launcher is then left in between.
  if (!IS_WINDOWS && typeof process.execve === 'function') process.execve(node, [node, ...args], process.env);
  else runAsChild(node, args);
}

function refuseSwallowedOptions() {
  const options = findSwallowedOptions(process.env);
  if (options.length === 0) return;

  const command = `npm run ${process.env.npm_lifecycle_event || 'SCRIPT'} "--" ARGUMENTS`;
  exitWithMessage(
    EXIT_UNSUITABLE,
    `npm kept ${options.join(', ')} for itself, because no -- came first. ` +
      `PowerShell drops a -- without quotes, so type: ${command}`,
  );
}

/** Returns the path of the pinned Node, or else of this Node. Ends the process if neither is suitable. */
function chooseNode() {
  const pinnedNode = findPinnedNodePath();
  if (pinnedNode !== undefined && canRun(pinnedNode)) return pinnedNode;
  if (Number.parseInt(process.versions.node, 10) >= MINIMUM_NODE_MAJOR) return process.execPath;

  const canNpmInstallIt = pinnedNode !== undefined && !existsSync(pinnedNode);
  const download = `install Node ${MINIMUM_NODE_MAJOR} from https://nodejs.org`;
  const remedy = canNpmInstallIt ? `run "npm ci --include=optional", or ${download}` : download;
  return exitWithMessage(
    EXIT_UNSUITABLE,
    `Node ${process.versions.node} is too old for this project: ${remedy}.`,
  );
}

/** Returns where npm installs the pinned Node, or undefined if package.json pins none for this platform. */
function findPinnedNodePath() {
  const manifest = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8'));
  const platform = `${IS_WINDOWS ? 'win' : process.platform}-${process.arch}`;
  const candidates = [`node-${platform}`, `node-bin-${platform}`];
  const packageName = candidates.find((name) => name in manifest.optionalDependencies);
  if (packageName === undefined) return undefined;
  return path.join(ROOT, 'node_modules', packageName, 'bin', NODE_FILE_NAME);
}

/** npm also installs the pinned Node on systems that cannot load it, such as Alpine or an old macOS. */
function canRun(node) {
  return node === process.execPath || spawnSync(node, ['--version'], { stdio: 'ignore' }).status === 0;
}

/**
 * Makes `node` mean this binary for all descendants. A PATH that already does so stays unchanged, so that the tools in
 * a system directory do not hide those of the project.
 */
function putFirstOnPath(node) {
  const directories = process.env.PATH ? process.env.PATH.split(path.delimiter) : [];
  const firstNode = directories.map((directory) => path.join(directory, NODE_FILE_NAME)).find(existsSync);
  if (firstNode !== undefined && realpathSync(firstNode) === realpathSync(node)) return;
  process.env.PATH = [path.dirname(node), ...directories].join(path.delimiter);
}

/** Runs Node as a child with our standard streams, and ends this process in the way that the child ends. */
function runAsChild(node, args) {
  // On Windows, the console sends its signals to the child too, and the system ends the child with its parent.
  const signals = IS_WINDOWS ? WINDOWS_CONSOLE_SIGNALS : FORWARDED_SIGNALS;
  const onSignal = (signal) => {
    if (!IS_WINDOWS) forwarder.receive(signal);
  };
  for (const signal of signals) process.on(signal, onSignal);

  const child = spawn(node, args, { stdio: 'inherit' });
  const forwarder = IS_WINDOWS ? undefined : startSignalForwarder(child);
  child.on('error', (error) => exitWithMessage(EXIT_UNSUITABLE, `Cannot start ${node}: ${error.message}`));

  child.on('exit', (code, signal) => {
    if (!IS_WINDOWS) forwarder.stop();
    if (signal === null) process.exit(code);

    for (const name of signals) process.off(name, onSignal);
    process.kill(process.pid, signal);
    // Node ignores a few signals, such as SIGPIPE.
    process.exit(128 + constants.signals[signal]);
  });
}

/**
 * Forwards only the signals that the child has not received itself.
 *
 * Ctrl-C goes to the whole process group. If it were forwarded, the child would receive it twice, and a second signal
 * makes our programs skip their clean-up. Node does not tell such a signal from one that was sent to the launcher
 * alone. So a waiting shell in the same group serves as a witness. After a signal, the launcher asks it to exit. If
 * that signal has ended the witness instead, it went to the whole group.
 *
 * If the launcher is killed, the input of the witness ends, and the witness kills the child.
 */
function startSignalForwarder(child) {
  const received = new Set();
  const sentToGroup = new Set();
  let witness = startWitness();

  function startWitness() {
    // Bash ignores SIGQUIT unless there is a trap.
    const script = `trap 'exit ${WITNESS_EXIT_ON_QUIT}' QUIT; read -r request || kill -s KILL ${child.pid}`;
    const shell = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'ignore', 'ignore'] });
    // The request to exit fails if the shell has already ended.
    shell.stdin.on('error', () => {});
    return shell.on('exit', onWitnessExit);
  }

  function onWitnessExit(code, signal) {
    if (signal !== null) sentToGroup.add(signal);
    if (code === WITNESS_EXIT_ON_QUIT) sentToGroup.add('SIGQUIT');
    witness = startWitness();

    for (const name of received) {
      const hasChildReceivedIt = sentToGroup.delete(name);
      if (!hasChildReceivedIt) child.kill(name);
    }
    received.clear();
  }

  return {
    receive(signal) {
      received.add(signal);
      witness.stdin.write('exit\n');
    },
    stop() {
      witness.kill('SIGKILL');
    },
  };
}

function exitWithMessage(code, message) {
  console.error(message);
  process.exit(code);
}
