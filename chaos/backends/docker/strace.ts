/**
 * Records the system calls with which a node changes its files, and injects faults into them. A fault either makes a
 * call fail, or kills the node just before the call. `ContainerNode` offers this as its property `syscalls`.
 *
 * The scripts of this file run strace in a helper container that sees all processes of the Docker host. A script can
 * kill the node's main process from there, which is impossible from inside the node's own container. The signal arrives
 * within milliseconds, whereas a kill through the Docker engine takes more than 100 ms.
 */
import { FILE_SYSCALLS } from '../../core/cluster.ts';
import type { FileSyscall, RecordedSyscall, SyscallTracer } from '../../core/cluster.ts';
import { FaultError } from '../../core/fault.ts';
import { hideValuesInPath } from '../../core/util/plain-words.ts';

/**
 * Runs a bash script with access to the node's processes, and returns its output. In the script, `$first` is the id of
 * the node's main process, and `$pids` lists the ids of all its processes.
 *
 * @param mayKillNode Whether the script may end the node. Such an exit is then not reported as unexpected.
 */
type ScriptRunner = (script: string, mayKillNode: boolean) => Promise<string>;

/** Either kills the node at the system call, or makes the call fail with this error. */
type SyscallFault = 'kill' | 'EIO' | 'ENOSPC';

/** How long a fault waits for the node to make the system call. */
const TIMEOUT_SECONDS = 8;

/**
 * How long a call is held up before the node is killed. In this time, a buggy node may acknowledge data that is not
 * stored yet. The delay must stay well below 50 ms. By then, a later flush has often stored the data, which hides the
 * bug.
 */
const DELAY_BEFORE_KILL_SECONDS = 0.015;

/** After an injected error, the script waits this long, in case the node reacts to the error by exiting. */
const REACTION_TIME_SECONDS = 1;

/**
 * Ends strace after a time. strace can hang while it detaches from a program that is just starting a child process,
 * and that program then stands still too. The kernel releases the program when strace is killed.
 */
const TIMEOUT = 'timeout --kill-after=1';

/** Attaches to all processes and threads of the node, and prints neither signals nor the data that is written. */
const STRACE = 'strace -f -qq -e signal=none -s 0 -p "$pids"';

/**
 * Matches the start of a system call in strace's output. The groups are the call's name, the path of a file descriptor
 * argument, and a quoted path argument. A call has only one of the two paths.
 */
const TRACE_LINE_PATTERN = /^(\w+)\((?:\d+<([^>]+)>|(?:AT_FDCWD[^,]*, )?"([^"]+)")/gm;

/** Matches numbers and hexadecimal ids in a path, which differ from run to run. */
const VARIABLE_PATH_PART_PATTERN = /[\da-f-]*\d[\da-f-]*(?![a-z])/gi;

/**
 * Matches the paths that are ignored: paths in system or temporary directories, paths that are not absolute, and paths
 * with characters that are unsafe in a shell script.
 */
const IGNORED_PATH_PATTERN = /^\/(dev|proc|sys|run|tmp|memfd)\b|^[^/]|[^\w./*@+-]/;

/** A recording consists of two traces, with this line between them. */
const TRACE_SEPARATOR = '--- second trace ---';

export function createStraceSyscalls(runScript: ScriptRunner): SyscallTracer {
  return {
    record: async (durationMs) => {
      const output = await runScript(createRecordingScript(durationMs), false);
      throwIfTracingWasDenied(output);
      return parseFileCalls(output);
    },
    injectFailure: async (fileCall, fault) => {
      const output = await runScript(createInjectionScript(fileCall, fault), true);
      throwIfTracingWasDenied(output);
      // The script prints the line `hit` if the node has made the call.
      return /^hit$/m.test(output);
    },
  };
}

/**
 * Extracts the distinct system calls on data files from the output of strace. Numbers and ids in the paths are replaced
 * with `*`.
 *
 * @param trace Lines such as `fsync(5</data/wal/7.log>)` or `rename("/data/a.tmp", "/data/a")`. A name with a `*`
 *   counts as stable only if one of its files occurs both before and after the line `TRACE_SEPARATOR`.
 */
export function parseFileCalls(trace: string): readonly RecordedSyscall[] {
  const [firstTrace = '', secondTrace = ''] = trace.split(TRACE_SEPARATOR);
  const firstCalls = listConcreteCalls(firstTrace);
  const secondCalls = listConcreteCalls(secondTrace);
  const firstFiles = new Set(firstCalls.map(({ file }) => file));
  const recurringFiles = new Set(secondCalls.map(({ file }) => file).filter((file) => firstFiles.has(file)));

  const callsByKey = new Map<string, RecordedSyscall>();
  for (const { call, file } of [...firstCalls, ...secondCalls]) {
    const globOfNumbers = file.replaceAll(VARIABLE_PATH_PART_PATTERN, '*');
    if (IGNORED_PATH_PATTERN.test(globOfNumbers)) continue;

    // The path appears in shared reports and in generated tests.
    const fileGlob = hideValuesInPath(globOfNumbers);
    const key = `${call} ${fileGlob}`;
    const isKnownAsStable = callsByKey.get(key)?.hasStableName === true;
    const hasStableName = isKnownAsStable || globOfNumbers === file || recurringFiles.has(file);
    callsByKey.set(key, { call, file: fileGlob, hasStableName });
  }
  return [...callsByKey.values()];
}

/** Lists the calls of a trace with the exact paths of their files. */
function listConcreteCalls(trace: string): readonly FileSyscall[] {
  const fileCalls: FileSyscall[] = [];
  for (const [, callName, descriptorPath, quotedPath] of trace.matchAll(TRACE_LINE_PATTERN)) {
    const call = FILE_SYSCALLS.find((knownCall) => knownCall === callName);
    if (call !== undefined) fileCalls.push({ call, file: descriptorPath ?? quotedPath ?? '' });
  }
  return fileCalls;
}

/**
 * Creates a script that traces the node for some time, and prints each distinct call on a file. The script prints the
 * two halves of that time separately, which shows whether a file keeps its name.
 */
function createRecordingScript(durationMs: number): string {
  // The question mark makes strace accept a call that does not exist on this CPU architecture.
  const callList = FILE_SYSCALLS.map((call) => `?${call}`).join();
  const durationSeconds = durationMs / 1_000;
  const traceCommand = `${TIMEOUT} ${durationSeconds} ${STRACE} -y -e trace=${callList} 2>&1`;

  // sed removes the process id and the arguments after the file, so that awk can drop repeated calls.
  const shortenCommand = `sed -E 's/^\\[pid +[0-9]+\\] //; s/>,.*/>/'`;
  const deduplicateCommand = `awk '/${TRACE_SEPARATOR}/ { half = 1 } !seen[half, $0]++ && ++count[half] <= 2000'`;
  const separatorCommand = `sleep ${durationSeconds / 2}; printf '\\n%s\\n' '${TRACE_SEPARATOR}'`;
  return `{ (${separatorCommand}) & ${traceCommand}; } | ${shortenCommand} | ${deduplicateCommand}`;
}

/**
 * Creates a script that injects a fault into the node's next matching system call. The script works in three steps:
 *
 * 1. It expands the file's glob pattern in the node's file system. strace gets each match both as an absolute path and
 *    relative to the node's working directory, because a program may use either form.
 * 2. It starts strace, which delays the call or makes it fail.
 * 3. It reads strace's output up to each opening parenthesis, because strace prints the start of a call before it
 *    delays the call. When the call appears, the script reacts and prints the line `hit`.
 */
function createInjectionScript({ call, file }: FileSyscall, fault: SyscallFault): string {
  const shouldKill = fault === 'kill';
  // For a kill, strace holds the call back until the script has killed the node. For an error, only the first matching
  // call fails, and the script then gives strace 50 ms to deliver the error before it ends strace.
  const action = shouldKill ? `delay_enter=${TIMEOUT_SECONDS}s` : `error=${fault}:when=1`;
  const reactionCommands = shouldKill
    ? `sleep ${DELAY_BEFORE_KILL_SECONDS}; kill -KILL $pids; echo killed`
    : `sleep 0.05; kill $tracer; sleep ${REACTION_TIME_SECONDS}`;

  // `/proc/$first/root` is the node's file system, and `-P` limits strace to a path. File descriptor 3 carries the
  // output of strace, and `$said` is the piece of it that was read last.
  return `cd /proc/$first/root; cwd=$(readlink ../cwd); paths=()
for file in .${file}; do file=\${file#.}; paths+=(-P "$file" -P "\${file#"$cwd"/}"); done; cd /
exec 3< <(exec ${TIMEOUT} ${TIMEOUT_SECONDS} ${STRACE} "\${paths[@]}" \\
  -e trace=${call} -e inject=${call}:${action} 2>&1)
tracer=$!
while read -r -d '(' -u 3 said; do
  case $said in *${call}) ${reactionCommands}; echo hit; exit 0 ;; *) echo "$said" ;; esac
done; echo "$said"`;
}

/** Throws a FaultError if the output shows that strace was not allowed to attach to the node. */
function throwIfTracingWasDenied(output: string): void {
  // The pattern requires a colon, which only strace's own errors have. A failed call of the node looks different: `= -1
  // EACCES (Permission denied)`.
  const hasPermissionError = /: (Operation not permitted|Permission denied)/.test(output);
  const wasFaultInjected = /^hit$/m.test(output);
  if (hasPermissionError && !wasFaultInjected) throw new FaultError('ptrace is not allowed here');
}
