/**
 * Wipes, backs up or restores the files of a node that keeps its state in a directory. Backends use this file to
 * implement `ClusterNode.changeState`, which the faults that destroy or roll back a node's data call.
 */
import type { ClusterNode, StateChange, StateChecksums } from '../core/cluster.ts';

/**
 * Defines two shell functions. They use only POSIX tools, because nodes may run as processes on macOS.
 *
 * - `files` finds the node's files. It skips the lab's own files, whose names begin with `.lab-`.
 * - `sum` prints one checksum of all the node's files, or nothing if the node has no files.
 */
const DEFINE_SHELL_FUNCTIONS = `set -o pipefail
files() { find . -mindepth 1 ! -name '.lab-*' "$@"; }
sum() { sums=$(files -type f -exec cksum {} + | sort); [ -z "$sums" ] || echo "$sums" | cksum | cut -d ' ' -f 1; }`;

/**
 * The script for each change. A backup is the archive `.lab-backup`, and `.lab-sum` holds the checksum of the files at
 * the time of the backup. Without a backup, a restore changes nothing.
 */
const SCRIPT_BY_CHANGE: Readonly<Record<StateChange, string>> = {
  wipe: 'files -delete',
  backup: `tar -cf - --numeric-owner --exclude '.lab-*' . >.lab-backup; sum >.lab-sum`,
  restore: 'if [ -f .lab-backup ]; then files -delete; tar -xpf .lab-backup; fi',
};

/** Flushes all files and directories, so that a simulated power loss later in the run does not undo the change. */
const FLUSH_SCRIPT = 'find . \\( -type f -o -type d \\) -exec sync {} +';

/** Prints three checksums: the one from before the change, the current one, and that of the backup. */
const PRINT_CHECKSUMS_SCRIPT = 'echo "$before,$(sum),$(cat .lab-sum 2>/dev/null)"';

/**
 * Applies the change to the node's state directory.
 *
 * @returns the checksums of the state before the change, of the state after the change, and of the backup. A checksum
 *   is empty if there are no such files.
 */
export async function changeFiles(
  node: Required<Pick<ClusterNode, 'runInStateDirectory'>>,
  change: StateChange,
): Promise<StateChecksums> {
  const scriptParts = [
    DEFINE_SHELL_FUNCTIONS,
    'before=$(sum)',
    SCRIPT_BY_CHANGE[change],
    FLUSH_SCRIPT,
    PRINT_CHECKSUMS_SCRIPT,
  ];
  const output = await node.runInStateDirectory(scriptParts.join('\n'));

  const lastLine = output.split('\n').at(-1) ?? '';
  const [before = '', after = '', backup = ''] = lastLine.split(',');
  return { before, after, backup };
}
