/** No node crashes. A crash is a failure even while the node is being stopped, and however well it restarts. */
import type { HistoryLine } from './history/line.ts';
import { judged } from './checker.ts';
import type { Checker, Finding, Checking, Violation } from './checker.ts';

export const staysUp: Checker = {
  name: 'stays-up',
  claim: 'no node crashes',
  begin: () => new StaysUp(),
};

class StaysUp implements Checking {
  readonly #deaths: Violation[] = [];

  take(line: HistoryLine): void {
    if (line.type !== 'died') return;
    const { node, at, exitCode, said } = line;
    const what =
      exitCode === null
        ? `${node} was ended by a signal: ${said}`
        : `${node} ended with exit code ${exitCode}: ${said}`;
    this.#deaths.push({ what, at, node });
  }

  verdict(): Finding {
    return judged(this.#deaths, 'nodes stopped only when the lab stopped them');
  }
}
