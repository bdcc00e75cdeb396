/**
 * Implements failpoints, which are named places in the node's code at which a test can delay or crash the node. They
 * are active only if `AETHEL_TEST_FAILPOINTS` is set.
 *
 * Each time the node starts, it removes the first line from the file `failpoints` in its state directory, and follows
 * that line. One file can therefore configure a sequence of starts. The failpoints of a running node cannot be changed.
 *
 * A line names one failpoint, followed by one action for each time that the node reaches it:
 *
 *     before-flush sleep:300 crash:300
 *
 * Both actions delay the operation by the given number of milliseconds, and `crash` then kills the process with
 * SIGKILL. The rest of the node keeps working during the delay. A faulty node that responds before the operation is
 * done thus has time to send that response, and the test can detect the bug.
 *
 * @see https://github.com/etcd-io/gofail
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigError } from '../errors.ts';
import type { Logger } from '../ports.ts';
import {
  FAILPOINT_LOG_MESSAGES,
  FAILPOINTS,
  FAILPOINTS_FILE,
  type FailpointHook,
} from '../protocol/failpoints.ts';

const FAILPOINT_NAMES = Object.keys(FAILPOINTS);
const LINE_PATTERN = new RegExp(`^(${FAILPOINT_NAMES.join('|')})( (sleep|crash):\\d{1,6})+$`);

/**
 * Consumes the next line of the failpoints file, and returns the function that the node calls at each failpoint.
 *
 * @param kill Performs the `crash` action. Unit tests replace it.
 * @throws ConfigError if the line is malformed.
 */
export function armFailpoints(
  stateDir: string,
  logger: Pick<Logger, 'warn'>,
  kill: () => void = killThisProcess,
): FailpointHook {
  const line = takeFirstLine(join(stateDir, FAILPOINTS_FILE));
  if (line !== '' && !LINE_PATTERN.test(line)) {
    const problem = `the file ${FAILPOINTS_FILE} needs lines like "before-flush sleep:300 crash:300"`;
    throw new ConfigError([{ name: 'AETHEL_TEST_FAILPOINTS', problem }]);
  }
  logger.warn(FAILPOINT_LOG_MESSAGES.enabled, { tag: 'STARTUP', armed: line });

  const [armedPoint, ...remainingActions] = line.split(' ');
  return async (point) => {
    if (point !== armedPoint) return;
    const action = remainingActions.shift();
    if (action === undefined) return;

    logger.warn(FAILPOINT_LOG_MESSAGES.triggered, { point, action });
    const [actionType, delayMs] = action.split(':');
    await sleep(Number(delayMs));
    if (actionType === 'crash') kill();
  };
}

function killThisProcess(): void {
  process.kill(process.pid, 'SIGKILL');
}

/** Removes the first line from the file and returns it. Returns an empty string if the file is missing or empty. */
function takeFirstLine(file: string): string {
  if (!existsSync(file)) return '';

  const lines = readFileSync(file, 'utf8').trim().split('\n');
  const [firstLine = '', ...remainingLines] = lines;
  rmSync(file);
  if (remainingLines.length > 0) writeFileSync(file, remainingLines.join('\n'), { flush: true });
  return firstLine.trim();
}
