/**
 * Failpoints for tests (`AETHEL_TEST_FAILPOINTS`). Each start takes the first line out of the file `failpoints` in the
 * state directory, so one file arms a sequence of starts. Nothing arms a node that runs.
 *
 *     before-flush sleep:300 crash:300
 *
 * A line names a point, and one action for each time that the node reaches it. Both actions hold up the operation for
 * that many ms, while the rest of the node works: an answer that came too early gets out. `crash` then sends SIGKILL.
 *
 * @see https://github.com/etcd-io/gofail
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigError } from '../errors.ts';
import type { Logger } from '../ports.ts';
import { FAILPOINT_LOG, FAILPOINTS, FAILPOINTS_FILE, type ReachFailpoint } from '../protocol/failpoints.ts';

const LINE = new RegExp(`^(${Object.keys(FAILPOINTS).join('|')})( (sleep|crash):\\d{1,6})+$`);

/** @throws ConfigError if the line is wrong */
export function armFailpoints(
  stateDir: string,
  logger: Pick<Logger, 'warn'>,
  kill = (): void => void process.kill(process.pid, 'SIGKILL'),
): ReachFailpoint {
  const line = takeLine(join(stateDir, FAILPOINTS_FILE));
  if (line !== '' && !LINE.test(line)) {
    const problem = `the file ${FAILPOINTS_FILE} needs lines like "before-flush sleep:300 crash:300"`;
    throw new ConfigError([{ name: 'AETHEL_TEST_FAILPOINTS', problem }]);
  }
  logger.warn(FAILPOINT_LOG.on, { tag: 'STARTUP', armed: line });
  const [armed, ...actions] = line.split(' ');
  return async (point) => {
    const action = point === armed ? actions.shift() : undefined;
    if (action === undefined) return;
    logger.warn(FAILPOINT_LOG.fires, { point, action });
    const [kind, ms] = action.split(':');
    await sleep(Number(ms));
    if (kind === 'crash') kill();
  };
}

/** @returns '' if there is none */
function takeLine(file: string): string {
  if (!existsSync(file)) return '';
  const [line = '', ...rest] = readFileSync(file, 'utf8').trim().split('\n');
  rmSync(file);
  if (rest.length > 0) writeFileSync(file, rest.join('\n'), { flush: true });
  return line.trim();
}
