/**
 * The simplest workload that shows a lost write: clients write keys that are never overwritten, and look for each
 * acknowledged one on every other node until it is readable there.
 *
 * The lab shares its machine with the nodes, so it reads no more than it must. It looks less often for writes that a
 * cut holds back, and finds all that arrive together with one listing.
 */
import { FACT_PREFIX } from '../keys.ts';
import { FAULT, oneOf } from '../../plugin.ts';
import { Loops } from '../loops.ts';
import type { Member } from '../member.ts';
import type { WriteOptions } from './recorder.ts';
import type { ClientModules } from '../loops.ts';
import { OBSERVED } from '../observations.ts';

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
  /** only its own node is known to have had it */
  readonly isLocal: boolean;
}

/** A write that is unseen for this long has missed every budget, so its exact time matters less. */
const OVERDUE_MS = 2_000;
/** The pause between two reads of an overdue write, as a multiple of `readEveryMs`. */
const OVERDUE_PAUSES = 3;
/** Fewer unseen writes are read one by one: a listing costs a node as much as several reads. */
const LISTED_MIN = 12;

export class UniqueFacts {
  readonly #modules: ClientModules;
  readonly #options: UniqueFactsOptions;
  readonly #factsByWriter = new Map<string, GrowingFact[]>();
  readonly #loops: Loops;
  /** by node: when a fault last destroyed its state */
  readonly #destroyedAt = new Map<string, number>();
  #count = 0;
  #isWatching = false;
  #watchers: readonly Promise<void>[] = [];

  constructor(modules: ClientModules, options: UniqueFactsOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#loops = new Loops(modules.time);
    for (const { node } of modules.members) this.#factsByWriter.set(node.name, []);
    modules.history.listen((op) => {
      if (FAULT.is(op) && op.value.phase === 'begun' && op.value.destroysState)
        for (const node of op.value.nodes) this.#destroyedAt.set(node, modules.history.now());
    });
  }

  /** all acknowledged so far, in the order of acknowledgement per writer */
  get facts(): readonly Fact[] {
    return [...this.#factsByWriter.values()].flat();
  }

  factsOf(writer: string): readonly Fact[] {
    return this.#factsByWriter.get(writer) ?? [];
  }

  start(): void {
    const { members } = this.#modules;
    const { writeEveryMs } = this.#options;
    this.#loops.everyMember(members, writeEveryMs, (member) => this.writeOne(member));
    this.#loops.everyMember(members, writeEveryMs, (member) => this.#readAgain(member));
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#watchers = members.flatMap((reader) =>
      members.filter((writer) => writer !== reader).map((writer) => this.#watch(reader, writer.node.name)),
    );
  }

  /** Ends the writes and recorded reads, but goes on looking for the facts. */
  stopWriting(): Promise<void> {
    return this.#loops.stop();
  }

  async stop(): Promise<void> {
    this.#isWatching = false;
    await Promise.all([this.#loops.stop(), ...this.#watchers]);
  }

  /** Writes once, outside the regular pace. @returns null when it was not acknowledged */
  async writeOne(
    member: Member,
    options: Pick<WriteOptions, 'w'> = {},
    label?: string,
  ): Promise<Fact | null> {
    const { name: node } = member.node;
    this.#count += 1;
    const key = `${prefixOf(node)}${String(this.#count).padStart(8, '0')}`;
    const written = await this.#modules.recorder.put(member, key, options, label);
    if (typeof written === 'string') return null;
    const { invokedAt, endedAt: ackedAt } = written;
    const fact = { key, node, invokedAt, ackedAt, seenAt: new Map(), isLocal: options.w === undefined };
    this.#factsByWriter.get(node)?.push(fact);
    return fact;
  }

  /** Reads the latest fact of some node that this node has shown. A crash would lose such a fact first. */
  async #readAgain(member: Member): Promise<void> {
    const { members, random, recorder } = this.#modules;
    const { name } = member.node;
    const writer = random() < 0.5 ? name : oneOf(members, random).node.name;
    const fact = this.factsOf(writer).findLast(({ seenAt }) => writer === name || seenAt.has(name));
    // A node that has lost its state may refuse to answer about a key until it has it again.
    const shownAt = fact?.seenAt.get(name) ?? fact?.ackedAt ?? -Infinity;
    if (fact !== undefined && shownAt > (this.#destroyedAt.get(name) ?? -Infinity))
      await recorder.get(member, fact.key);
  }

  /** Polls one node for the facts of one writer, in their order. */
  async #watch({ node, client }: Member, writer: string): Promise<void> {
    const facts = this.#factsByWriter.get(writer) ?? [];
    let next = 0;
    while (this.#isWatching) {
      const readable = node.state === 'running' ? await readableOf(client, facts.slice(next)) : [];
      for (const { seenAt, key } of readable)
        seenAt.set(node.name, this.#modules.history.add(OBSERVED.seen.op(key, node.name)));
      next += readable.length;
      if (readable.length > 0) continue;
      if (node.state === 'running' && this.#mayBeLost(facts[next])) next += 1;
      else await this.#modules.time.wait(this.#pauseMs(facts[next]));
    }
  }

  #mayBeLost(fact: GrowingFact | undefined): boolean {
    return fact?.isLocal === true && fact.invokedAt < (this.#destroyedAt.get(fact.node) ?? -Infinity);
  }

  #pauseMs(unseen: Fact | undefined): number {
    const isOverdue = unseen !== undefined && this.#modules.history.now() - unseen.ackedAt > OVERDUE_MS;
    return this.#options.readEveryMs * (isOverdue ? OVERDUE_PAUSES : 1);
  }

  /** Whether each of these is readable on all other running nodes. */
  areSeen(facts: readonly Fact[]): boolean {
    return facts.every((fact) => this.#unseenBy(fact).length === 0);
  }

  #unseenBy(fact: Fact): readonly string[] {
    return this.#modules.members
      .filter(
        ({ node }) => node.name !== fact.node && node.state === 'running' && !fact.seenAt.has(node.name),
      )
      .map(({ node }) => node.name);
  }
}

/** The longest time until one of these writes became readable on a reader, and when it was acknowledged. */
export function longestUnseen(
  facts: readonly Fact[],
  readers: readonly string[],
  now: number,
): { readonly from: number; readonly ms: number } | undefined {
  const times = facts.flatMap(({ node, ackedAt: from, seenAt }) =>
    readers.filter((one) => one !== node).map((one) => ({ from, ms: (seenAt.get(one) ?? now) - from })),
  );
  return times.toSorted((a, b) => a.ms - b.ms).at(-1);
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
