/**
 * P2: the nodes converge. In the end all roots are equal, and the state contains the writes that were acknowledged
 * after healing. Without these, nodes that agree on an old state would look recovered.
 */
import type { HistoryLine } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';

export const convergence: Checker = {
  name: 'convergence',
  claim: say('claim.convergence'),
  promises: ['P2'],
  begin: (nodes) => new Convergence(nodes),
};

class Convergence implements Judge {
  readonly #nodes: readonly string[];
  readonly #roots = new Map<string, string>();
  readonly #violations: Violation[] = [];
  #isHealed = false;
  #fresh = new Set<string>();
  /** the fresh writes found so far on the node that is being read */
  #shown = new Set<string>();

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  take(line: HistoryLine): void {
    if (line.type === 'mark' && line.mark === 'healed') {
      this.#isHealed = true;
      this.#fresh = new Set();
    }
    if (line.type === 'mark' && line.mark === 'fresh' && line.key !== undefined) this.#fresh.add(line.key);
    if (line.type === 'entries')
      for (const { key } of line.entries) if (this.#fresh.has(key)) this.#shown.add(key);
    if (line.type !== 'final') return;
    for (const key of this.#fresh) {
      if (this.#shown.has(key)) continue;
      this.#violations.push({
        what: say('convergence.lacks', { node: line.node, key }),
        at: line.at,
        node: line.node,
      });
    }
    this.#shown = new Set();
    this.#roots.set(line.node, line.root);
  }

  verdict(): Finding {
    const unread = this.#nodes.filter((node) => !this.#roots.has(node));
    if (unread.length > 0) return unknown(say('checked.unread', { nodes: unread.join(', ') }));
    if (!this.#isHealed) return unknown(say('convergence.not-healed'));
    if (this.#fresh.size === 0) return unknown(say('convergence.no-fresh'));
    const roots = new Set(this.#roots.values());
    const all = [...this.#roots].map(([node, root]) => `${node} ${root.slice(0, 12)}`).join(', ');
    const unlike =
      roots.size === 1
        ? []
        : [{ what: say('convergence.unlike', { count: roots.size, roots: all }), at: null, node: null }];
    const [root = ''] = roots;
    return judged(
      [...unlike, ...this.#violations],
      say('convergence.equal', {
        root: root.slice(0, 12),
        nodes: this.#nodes.length,
        fresh: this.#fresh.size,
      }),
    );
  }
}
