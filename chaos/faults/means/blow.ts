/**
 * A fault of a node's whole process. The evidence is how its port reacts: the port of a killed process refuses
 * connections, that of a frozen process accepts them but does not answer, and a restarted process answers and is newer
 * than the fault.
 */
import { say } from '../../kernel/messages/message.ts';
import { poll } from '../../kernel/poll.ts';
import type { ClusterNode } from '../../kernel/cluster.ts';
import { evidenceOf, FaultError } from '../../kernel/fault.ts';
import type { Check, Evidence, Fault, Injected } from '../../kernel/fault.ts';
import { ANSWER_LIMIT_MS, answers, ask } from '../../backends/ask-node.ts';
import type { Answer } from '../../backends/ask-node.ts';
import { onEach } from './together.ts';

export interface Blow {
  readonly kind: string;
  /** describes the action; the node's name is appended */
  readonly means: string;
  /** what lifting it does, with `{}` for the node's name */
  readonly back: string;
  /** how long to wait for an answer before it counts as silent; default: as long as a busy node may take */
  readonly listenMs?: number;
  strike(node: ClusterNode): Promise<Struck>;
  /** @returns since when it runs again, ms since the epoch */
  mend(node: ClusterNode): Promise<number>;
  checks(node: ClusterNode, answer: Answer, struck: Struck): readonly Check[];
}

/** Milliseconds since the epoch; `runsSince` null: the node is down until the fault is lifted. */
interface Struck {
  readonly at: number;
  readonly runsSince: number | null;
}

/** A guess: ten times what a busy machine has been seen to take. */
const RETURN_LIMIT_MS = 10_000;

const NOTHING_COUNTED = { count: 0, bytes: 0 };

/** Applies the same fault to all these nodes at once. */
export function blowTo(names: readonly string[], nodes: readonly ClusterNode[], blow: Blow): Fault {
  return onEach(names, nodes, (node) => new BlowFault(blow, node));
}

class BlowFault implements Fault {
  readonly name: string;
  readonly means: string;
  readonly #blow: Blow;
  readonly #node: ClusterNode;
  /** the node's URL before the fault; a stopped node has none */
  #url = '';
  #struck: Struck = { at: 0, runsSince: null };
  #runsSince: number | null = null;

  constructor(blow: Blow, node: ClusterNode) {
    this.name = blow.kind;
    this.means = `${blow.means} ${node.name}`;
    this.#blow = blow;
    this.#node = node;
  }

  plan(): readonly string[] {
    return [`inject: ${this.means}`, `lift: ${this.#blow.back.replace('{}', this.#node.name)}`];
  }

  async inject(): Promise<Injected> {
    if (this.#node.state !== 'running') {
      throw new FaultError(`${this.#node.name} is ${this.#node.state}: a ${this.name} would prove nothing`);
    }
    this.#url = this.#node.url;
    this.#runsSince = null;
    this.#struck = await this.#blow.strike(this.#node);
    this.#runsSince = this.#struck.runsSince;
    return { beganAt: this.#struck.at, completeAt: Date.now() };
  }

  async evidence(): Promise<Evidence> {
    const url = this.#node.state === 'stopped' ? this.#url : this.#node.url;
    const answer = await ask(url, this.#blow.listenMs ?? ANSWER_LIMIT_MS);
    return evidenceOf(this.#blow.checks(this.#node, answer, this.#struck), NOTHING_COUNTED);
  }

  async lift(): Promise<number> {
    this.#runsSince ??= await this.#blow.mend(this.#node);
    return this.#runsSince;
  }

  async heal(): Promise<Evidence> {
    await this.lift();
    // A node that was frozen first has to process what arrived meanwhile.
    const answered = await poll(async () => ((await answers(this.#node.url)) ? true : null), {
      everyMs: 50,
      budgetMs: RETURN_LIMIT_MS,
    });
    return evidenceOf(
      [{ claim: say('evidence.answers-again', { node: this.#node.name }), holds: answered === true }],
      NOTHING_COUNTED,
    );
  }
}
