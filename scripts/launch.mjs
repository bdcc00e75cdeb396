/**
 * `node scripts/launch.mjs [NODE OPTIONS] FILE [ARGUMENTS]` runs a file of this project, after it has checked for two
 * common mistakes: a Node.js that is too old, and options that npm has taken for itself.
 *
 * Every npm script starts here. An old Node.js must be able to report that it is too old, so this file is plain
 * JavaScript without recent syntax, and imports no package.
 */
import { spawn } from 'node:child_process';
import { findSwallowedOptions } from './swallowed-options.mjs';

const MINIMUM_NODE_MAJOR = 26;

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
/** An unsuitable environment gets its own exit code, because exit code 1 would look like a failed test. */
const EXIT_UNSUITABLE_ENVIRONMENT = 3;

const WINDOWS_CONSOLE_SIGNALS = ['SIGINT', 'SIGBREAK', 'SIGHUP'];

const USAGE = `Usage: node scripts/launch.mjs [NODE OPTIONS] FILE [ARGUMENTS]

Runs FILE, and exits with its code.
Exits with ${EXIT_UNSUITABLE_ENVIRONMENT} if Node is older than ${MINIMUM_NODE_MAJOR}.`;

launch(process.argv.slice(2));

function launch(args) {
  if (args.length === 0) exitWithMessage(EXIT_USAGE, USAGE);
  if (args[0] === '--help' || args[0] === '-h') {
    console.log(USAGE);
    return;
  }

  exitIfNodeIsTooOld();
  exitIfOptionsWereSwallowed();

  // The program replaces this process, so that no launcher remains between it and the user. Windows cannot do that.
  if (process.platform === 'win32') runAsChild(args);
  else process.execve(process.execPath, [process.execPath, ...args], process.env);
}

function exitIfNodeIsTooOld() {
  const version = process.versions.node;
  if (Number.parseInt(version, 10) >= MINIMUM_NODE_MAJOR) return;

  exitWithMessage(
    EXIT_UNSUITABLE_ENVIRONMENT,
    `Node ${version} is too old for this project: install Node ${MINIMUM_NODE_MAJOR} from https://nodejs.org.`,
  );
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

/** Runs Node.js as a child process that shares the launcher's standard streams, and exits with the child's code. */
function runAsChild(args) {
  // The console sends its signals to the child too. The launcher ignores them, because Windows would end the child
  // together with its parent, before the child has cleaned up.
  for (const signal of WINDOWS_CONSOLE_SIGNALS) process.on(signal, () => {});

  const child = spawn(process.execPath, args, { stdio: 'inherit' });
  child.on('exit', (code) => process.exit(code === null ? EXIT_FAILED : code));
}

function exitWithMessage(code, message) {
  console.error(message);
  process.exit(code);
}
