/**
 * P6: only members take part. Every node answers 401 or 403 to requests without the cluster's key. Records that an
 * intruder offered would show up in no-invented-values, as keys that nobody wrote.
 */
import type { HistoryLine } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';

export const membersOnly: Checker = {
  name: 'members-only',
  claim: say('claim.members-only'),
  promises: ['P6'],
  begin: (nodes) => new MembersOnly(nodes),
};

const REJECTED = [401, 403];

class MembersOnly implements Judge {
  readonly #untried: Set<string>;
  readonly #violations: Violation[] = [];
  #tries = 0;

  constructor(nodes: readonly string[]) {
    this.#untried = new Set(nodes);
  }

  take(line: HistoryLine): void {
    if (line.type !== 'intrusion') return;
    const { at, node, what, status } = line;
    this.#tries += 1;
    this.#untried.delete(node);
    if (!REJECTED.includes(status))
      this.#violations.push({ what: say('members-only.admitted', { node, status, what }), at, node });
  }

  verdict(): Finding {
    if (this.#untried.size > 0)
      return unknown(say('members-only.untried', { nodes: [...this.#untried].join(', ') }));
    return judged(
      this.#violations,
      say(this.#violations.length === 0 ? 'members-only.rejected' : 'members-only.tries', {
        count: this.#tries,
      }),
    );
  }
}
