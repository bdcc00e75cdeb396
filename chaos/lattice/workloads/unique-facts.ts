/**
 * The simplest workload that shows a lost write: clients write keys that are never overwritten, and look for each
 * acknowledged one on every other node until it is readable there.
 *
 * The lab shares its machine with the nodes, so it reads no more than it must. It looks less often for writes that a
 * cut holds back, and finds all that arrive together with one listing.
 */
import { FACT_PREFIX } from '../keys.ts';
import { poll } from '../../kernel/poll.ts';
import type { History } from '../../history/history.ts';
import { Loops } from './workload.ts';
import type { Member } from './member.ts';
import type { Workload, WorkloadModules } from './workload.ts';

export interface UniqueFactsOptions {
  /** between two writes to one node; a message costs each node 2–4 ms of CPU, which adds up on a small machine */
  readonly writeEveryMs: number;
  /** between two reads of one key on one node: the measurement error of every visibility time */
  readonly readEveryMs: number;
}

/** An acknowledged write, and when it first became readable on each node. */
export interface Fact {
  readonly key: string;
  readonly node: string;
  readonly invokedAt: number;
  readonly ackedAt: number;
  readonly seenAt: ReadonlyMap<string, number>;
}

interface GrowingFact extends Fact {
  readonly seenAt: Map<string, number>;
}

/** A write that is unseen for this long has missed every budget, so its exact time matters less. */
const OVERDUE_MS = 2_000;
/** The pause between two reads of an overdue write, as a multiple of `readEveryMs`. */
const OVERDUE_PAUSES = 3;
/** Fewer unseen writes are read one by one: a listing costs a node as much as several reads. */
const LISTED_MIN = 12;

export class UniqueFacts implements Workload {
  readonly #modules: WorkloadModules;
  readonly #history: History;
  readonly #options: UniqueFactsOptions;
  readonly #factsByWriter = new Map<string, GrowingFact[]>();
  readonly #writing: Loops;
  #count = 0;
  #isWatching = false;
  #watchers: readonly Promise<void>[] = [];

  constructor(modules: WorkloadModules, history: History, options: UniqueFactsOptions) {
    this.#modules = modules;
    this.#history = history;
    this.#options = options;
    this.#writing = new Loops(modules.time);
    for (const { node } of modules.members) this.#factsByWriter.set(node.name, []);
  }

  /** all acknowledged so far, in the order of acknowledgement per writer */
  get facts(): readonly Fact[] {
    return [...this.#factsByWriter.values()].flat();
  }

  factsOf(writer: string): readonly Fact[] {
    return this.#factsByWriter.get(writer) ?? [];
  }

  async prepare(): Promise<void> {}

  start(): void {
    const { members } = this.#modules;
    const { writeEveryMs } = this.#options;
    if (!this.#writing.isRunning)
      this.#writing.everyMember(members, writeEveryMs, (member) => this.writeOne(member));
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#watchers = members.flatMap((reader) =>
      members.filter((writer) => writer !== reader).map((writer) => this.#watch(reader, writer.node.name)),
    );
  }

  pause(): Promise<void> {
    return this.#writing.stop();
  }

  async stop(): Promise<void> {
    this.#isWatching = false;
    await Promise.all([this.pause(), ...this.#watchers]);
  }

  /** Writes once, outside the regular pace. @returns null when it was not acknowledged */
  async writeOne(member: Member): Promise<Fact | null> {
    const { name } = member.node;
    this.#count += 1;
    const key = `${prefixOf(name)}${String(this.#count).padStart(8, '0')}`;
    const written = await this.#modules.recorder.write(member, key, `${name}#${this.#count}`);
    if (written.outcome !== 'ok') return null;
    const { invokedAt, endedAt } = written;
    const fact: GrowingFact = { key, node: name, invokedAt, ackedAt: endedAt, seenAt: new Map() };
    this.#factsByWriter.get(name)?.push(fact);
    return fact;
  }

  /** Polls one node for the facts of one writer, in their order. */
  async #watch({ node, client }: Member, writer: string): Promise<void> {
    const facts = this.#factsByWriter.get(writer) ?? [];
    let next = 0;
    while (this.#isWatching) {
      const readable = node.state === 'running' ? await readableOf(client, facts.slice(next)) : [];
      for (const { seenAt, key } of readable)
        seenAt.set(node.name, this.#history.add({ type: 'seen', node: node.name, key }));
      next += readable.length;
      if (readable.length === 0) await this.#modules.time.wait(this.#pauseMs(facts[next]));
    }
  }

  #pauseMs(unseen: Fact | undefined): number {
    const isOverdue = unseen !== undefined && this.#history.now() - unseen.ackedAt > OVERDUE_MS;
    return this.#options.readEveryMs * (isOverdue ? OVERDUE_PAUSES : 1);
  }

  /** Resolves true when each of these is readable on all other running nodes. */
  async allSeen(facts: readonly Fact[], budgetMs: number, signal: AbortSignal): Promise<boolean> {
    const { time } = this.#modules;
    const everywhere = async () => (facts.every((fact) => this.#unseenBy(fact).length === 0) ? true : null);
    return (await poll(everywhere, { everyMs: 10, budgetMs, signal, time })) !== null;
  }

  #unseenBy(fact: Fact): readonly string[] {
    return this.#modules.members
      .filter(
        ({ node }) => node.name !== fact.node && node.state === 'running' && !fact.seenAt.has(node.name),
      )
      .map(({ node }) => node.name);
  }
}

/** The longest time until a write became readable on a reader, over all writes acknowledged since `from`. */
export function longestUnseenMs(
  facts: readonly Fact[],
  from: number,
  readers: readonly string[],
  now: number,
): number {
  const times = facts.flatMap((fact) =>
    fact.ackedAt < from
      ? []
      : readers
          .filter((reader) => reader !== fact.node)
          .map((reader) => (fact.seenAt.get(reader) ?? now) - fact.ackedAt),
  );
  return Math.max(0, ...times);
}

function prefixOf(writer: string): string {
  return `${FACT_PREFIX}${writer}/`;
}

/** @param facts of one writer, oldest first. @returns those before the first one that this node does not show */
async function readableOf<F extends Fact>(
  client: Member['client'],
  facts: readonly F[],
): Promise<readonly F[]> {
  const [first] = facts;
  if (first === undefined || (await client.get(first.key).catch(() => null)) === null) return [];
  if (facts.length < LISTED_MIN) return [first];
  const shown = new Set(await client.keys(prefixOf(first.node), first.key).catch(() => []));
  const missing = facts.findIndex((fact) => fact !== first && !shown.has(fact.key));
  return missing < 0 ? facts : facts.slice(0, missing);
}
