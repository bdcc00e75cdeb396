/**
 * The capability `syscalls`: strace in a container that sees the machine's processes. Only from there can a signal kill
 * the first process of a node. It also comes within milliseconds, while the engine needs over a hundred.
 */
import { FILE_CALLS } from '../../core/cluster.ts';
import type { FileCall, Syscalls } from '../../core/cluster.ts';
import { FaultError } from '../../core/fault.ts';

/** Runs a bash script with `$first` and `$pids`: the first and all processes of the node. @returns its output */
type Beside = (script: string, mayEnd: boolean) => Promise<string>;

const WAIT_SECONDS = 5;
/** Other threads get this long to acknowledge what is held. After 50 ms, another flush has often saved it. */
const HOLD_SECONDS = 0.015;
/** A node that gives up after an error gets this long to do so. */
const AFTERMATH_SECONDS = 1;
const STRACE = 'strace -f -qq -e signal=none -s 0 -p "$pids"';
const NO_DATA = /^\/(dev|proc|sys|run|tmp|memfd)\b|^[^/]|[^\w./*@+-]/;

export function syscallsOf(beside: Beside): Syscalls {
  return {
    record: async (ms) => {
      // Not every processor has every call.
      const calls = FILE_CALLS.map((call) => `?${call}`).join();
      const script = `timeout ${ms / 1_000} ${STRACE} -y -e trace=${calls} 2>&1`;
      const shortened = `${script} | sed -E 's/^\\[pid +[0-9]+\\] //; s/>,.*/>/'`;
      return callsIn(allowed(await beside(`${shortened} | sort -u | head -n 2000`, false)));
    },
    hit: async ({ call, file }, how) => {
      const [inject, then] =
        how === 'kill'
          ? [`delay_enter=${WAIT_SECONDS}s`, `sleep ${HOLD_SECONDS}; kill -KILL $pids; echo killed`]
          : [`error=${how}:when=1`, `sleep 0.05; kill $tracer; sleep ${AFTERMATH_SECONDS}`];
      // strace prints the beginning of a call before it holds it. A program may use a relative path.
      const script = `cd /proc/$first/root; cwd=$(readlink ../cwd); paths=()
for file in .${file}; do file=\${file#.}; paths+=(-P "$file" -P "\${file#"$cwd"/}"); done; cd /
exec 3< <(exec timeout ${WAIT_SECONDS} ${STRACE} "\${paths[@]}" -e trace=${call} -e inject=${call}:${inject} 2>&1)
tracer=$!
while read -r -d '(' -u 3 said; do
  case $said in *${call}) ${then}; echo hit; exit 0 ;; *) echo "$said" ;; esac
done; echo "$said"`;
      return /^hit$/m.test(allowed(await beside(script, true)));
    },
  };
}

/** @param trace lines like `fsync(5</data/wal/7.log>)` or `rename("/data/a.tmp", "/data/a")` */
export function callsIn(trace: string): readonly FileCall[] {
  const found = Array.from(
    trace.matchAll(/^(\w+)\((?:\d+<([^>]+)>|(?:AT_FDCWD[^,]*, )?"([^"]+)")/gm),
  ).flatMap(([, name, open, named]) => {
    const [call, file] = [FILE_CALLS.find((one) => one === name), open ?? named ?? ''];
    const pattern = file.replaceAll(/[\da-f-]*\d[\da-f-]*(?![a-z])/gi, '*');
    return call === undefined || NO_DATA.test(pattern)
      ? []
      : [[`${call} ${pattern}`, { call, file: pattern }] as const];
  });
  return [...new Map(found).values()];
}

/** The node's own failed calls read like `= -1 EACCES (Permission denied)`. */
function allowed(output: string): string {
  if (!/: (Operation not permitted|Permission denied)/.test(output) || /^hit$/m.test(output)) return output;
  throw new FaultError('ptrace is not allowed here');
}
