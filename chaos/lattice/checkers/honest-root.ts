/**
 * P8: a root means something. The checker recomputes each node's final root from the entries that the node lists, with
 * the protocol's own trie. A root that does not match is wrong even if all nodes report the same one.
 *
 * The trie also holds tombstones, which no listing shows. So the final reads wait until they are purged.
 */
import type { HistoryLine } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import type { Message } from '../../kernel/messages/message.ts';
import type { RecordId } from '../../../node/protocol/ids.ts';
import { pathOf } from '../../../node/protocol/state/merkle.ts';
import { MerkleTrie } from '../../../node/protocol/state/memory/merkle-trie.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';
import { versionOf } from './operations.ts';

export const honestRoot: Checker = {
  name: 'honest-root',
  claim: say('claim.honest-root'),
  promises: ['P8'],
  begin: (nodes) => new HonestRoot(nodes),
};

const RECORD_ID = /^[0-9a-f]{64}$/;

class HonestRoot implements Judge {
  readonly #nodes: readonly string[];
  readonly #read = new Set<string>();
  readonly #violations: Violation[] = [];
  #trie = new MerkleTrie();
  #keys = 0;
  /** reserved entries in the trie; the node does not count them in its size */
  #reserved = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
  }

  take(line: HistoryLine): void {
    if (line.type === 'reserved') {
      for (const { key, id } of line.entries) this.#trie.set(pathOf(key), [id as RecordId]);
      this.#reserved += line.entries.length;
    }
    if (line.type === 'entries') {
      for (const { key, version, id: shown, siblings } of line.entries) {
        const ids = [shown, ...siblings.map((sibling) => sibling.version)];
        if (versionOf(ids) !== version)
          this.#object(say('honest-root.version', { node: line.node, key }), line);
        const strange = ids.find((id) => !RECORD_ID.test(id));
        if (strange === undefined) this.#trie.set(pathOf(key), ids as RecordId[]);
        else this.#object(say('honest-root.no-record', { node: line.node, key, version: strange }), line);
      }
    }
    if (line.type !== 'final') return;
    this.#read.add(line.node);
    const root = this.#trie.root();
    if (root !== line.root)
      this.#object(
        say('honest-root.other', {
          node: line.node,
          told: line.root.slice(0, 12),
          keys: this.#trie.size - this.#reserved,
          root: root.slice(0, 12),
        }),
        line,
      );
    const listed = this.#trie.size - this.#reserved;
    if (listed !== line.size)
      this.#object(say('honest-root.size', { node: line.node, told: line.size, listed }), line);
    this.#keys = Math.max(this.#keys, listed);
    this.#trie = new MerkleTrie();
    this.#reserved = 0;
  }

  verdict(): Finding {
    const unread = this.#nodes.filter((node) => !this.#read.has(node));
    if (unread.length > 0) return unknown(say('checked.unread', { nodes: unread.join(', ') }));
    if (this.#keys === 0 && this.#violations.length === 0) return unknown(say('honest-root.empty'));
    return judged(
      this.#violations,
      say('honest-root.matches', { keys: this.#keys, nodes: this.#nodes.length }),
    );
  }

  #object(what: Message, { at, node }: { readonly at: number; readonly node: string }): void {
    this.#violations.push({ what, at, node });
  }
}
