/** No node crashes. A crash is a failure even while the node is being stopped, and however well it restarts. */
import type { HistoryLine } from '../history/line.ts';
import { say } from '../kernel/messages/message.ts';
import { judged } from './checker.ts';
import type { Checker, Finding, Checking, Violation } from './checker.ts';

export const staysUp: Checker = {
  name: 'stays-up',
  claim: say('claim.stays-up'),
  begin: () => new StaysUp(),
};

class StaysUp implements Checking {
  readonly #deaths: Violation[] = [];

  take(line: HistoryLine): void {
    if (line.type !== 'died') return;
    const { node, at, exitCode, said } = line;
    const what =
      exitCode === null
        ? say('stays-up.signal', { node, log: said })
        : say('stays-up.exit', { node, exitCode, log: said });
    this.#deaths.push({ what, at, node });
  }

  verdict(): Finding {
    return judged(this.#deaths, say('stays-up.held'));
  }
}
