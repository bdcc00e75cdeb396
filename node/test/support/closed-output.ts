/** Closes a command's standard output before the command runs. Closing it just after `spawn` may be too late. */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';

const AWAIT_END_OF_INPUT = 'await new Promise((resolve) => process.stdin.resume().on("end", resolve))';

/** With this environment, Node starts its program only after `closeOutput`. */
export const AFTER_OUTPUT_CLOSES = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(AWAIT_END_OF_INPUT)}`,
};

export function closeOutput({ stdin, stdout }: ChildProcessWithoutNullStreams): void {
  stdout.destroy().once('close', () => stdin.end());
}
