/** The capability `changeState` for any node whose state is a directory. */
import type { ClusterNode, StateChange, StateChecksums } from '../core/cluster.ts';

/** Only POSIX tools, since processes may run on macOS. The lab's own files in the directory begin with `.lab-`. */
const FUNCTIONS = `set -o pipefail
files() { find . -mindepth 1 ! -name '.lab-*' "$@"; }
sum() { sums=$(files -type f -exec cksum {} + | sort); [ -z "$sums" ] || echo "$sums" | cksum | cut -d ' ' -f 1; }`;

/** A later power loss must not undo the change. */
const FLUSH = 'find . \\( -type f -o -type d \\) -exec sync {} +';

const SCRIPTS: Readonly<Record<StateChange, string>> = {
  wipe: 'files -delete',
  backup: `tar -cf - --numeric-owner --exclude '.lab-*' . >.lab-backup; sum >.lab-sum`,
  restore: 'if [ -f .lab-backup ]; then files -delete; tar -xpf .lab-backup; fi',
};

export async function changeFiles(
  node: Required<Pick<ClusterNode, 'runInStateDirectory'>>,
  change: StateChange,
): Promise<StateChecksums> {
  const print = 'echo "$before,$(sum),$(cat .lab-sum 2>/dev/null)"';
  const output = await node.runInStateDirectory(
    [FUNCTIONS, 'before=$(sum)', SCRIPTS[change], FLUSH, print].join('\n'),
  );
  const [before = '', after = '', backup = ''] = (output.split('\n').at(-1) ?? '').split(',');
  return { before, after, backup };
}
