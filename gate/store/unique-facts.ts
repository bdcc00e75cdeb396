/**
 * The simplest workload that shows a lost write: clients write keys that are never overwritten, and look for each
 * acknowledged one on every other node until it is readable there.
 *
 * The lab shares its machine with the nodes, so it reads no more than it must. It looks less often for writes that a
 * cut holds back, and finds all that arrive together with one listing.
 */
import { FAULT_EVENT } from 'aethel-chaos/plugin';
import { FACT_PREFIX } from '../keys.ts';
import { pickOne } from '../util/random.ts';
import { LoopGroup } from '../loops.ts';
import type { Member } from '../member.ts';
import type { WriteOptions } from './recorder.ts';
import type { ClientDependencies } from '../loops.ts';
import { LATTICE_EVENTS } from '../observations.ts';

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

/** The classes of `LATTICE_EVENTS.behind`. */
export const BEHIND_MS = [250, 1_000] as const;
/** A write that is unseen for this long has missed every budget, so its exact time matters less. */
const OVERDUE_MS = 2_000;
/** The pause between two reads of a write grows with its age, up to a twentieth of the limit of a recovery. */
const BACKOFF = { shareOfAge: 0.1, maxMs: 300 };
/** Fewer unseen writes are read one by one: a listing costs a node as much as several reads. */
const LISTED_MIN = 12;

export class UniqueFacts {
  readonly #modules: ClientDependencies;
  readonly #factsByWriter = new Map<string, GrowingFact[]>();
  readonly #loops: LoopGroup;
  /** by node: when a fault last destroyed its state */
  readonly #destroyedAt = new Map<string, number>();
  /** by reader: its class of `BEHIND_MS` */
  readonly #behindMs = new Map<string, number>();
  /** by reader and writer: the oldest fact that the reader has not shown, and must */
  readonly #awaited = new Map<string, () => Fact | undefined>();
  #count = 0;
  #isWatching = false;
  #watchers: readonly Promise<void>[] = [];

  constructor(modules: ClientDependencies) {
    this.#modules = modules;
    this.#loops = new LoopGroup(modules.time);
    for (const { node } of modules.members) this.#factsByWriter.set(node.name, []);
    modules.history.addListener((op) => {
      if (FAULT_EVENT.is(op) && op.value.phase === 'begun' && op.value.destroysState)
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
    const { members, pacer } = this.#modules;
    const writeEveryMs = pacer.createIntervalGetter((pace) => pace.facts.writeEveryMs);
    this.#loops.startLoopPerMember(members, writeEveryMs, (member) => this.writeOne(member));
    this.#loops.startLoopPerMember(members, writeEveryMs, (member) => this.#readAgain(member));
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
    const writer = random() < 0.5 ? name : pickOne(members, random).node.name;
    const fact = this.factsOf(writer).findLast(({ seenAt }) => writer === name || seenAt.has(name));
    // A node that has lost its state may refuse to answer about a key until it has it again.
    const shownAt = fact?.seenAt.get(name) ?? fact?.ackedAt ?? -Infinity;
    if (fact !== undefined && shownAt > (this.#destroyedAt.get(name) ?? -Infinity))
      await recorder.get(member, fact.key);
  }

  /**
   * Polls one node for the facts of one writer, oldest first. An overdue fact must not hide later ones, so then it also
   * reads the newest: a node refuses a record with a stamp from the future, but takes the next one.
   */
  async #watch({ node, client }: Member, writer: string): Promise<void> {
    const facts = this.#factsByWriter.get(writer) ?? [];
    const { history, time } = this.#modules;
    let next = 0;
    this.#awaited.set(`${node.name} ${writer}`, () => facts[next]);
    while (this.#isWatching) {
      const unseen = facts.slice(next).filter(({ seenAt }) => !seenAt.has(node.name));
      const [oldest] = unseen;
      const ageMs = oldest === undefined ? 0 : history.now() - oldest.ackedAt;
      const readable = node.state === 'running' ? await readableOf(client, unseen, ageMs > OVERDUE_MS) : [];
      const backoffMs = Math.min(ageMs * BACKOFF.shareOfAge, BACKOFF.maxMs);
      for (const { seenAt, key } of readable)
        seenAt.set(node.name, history.add(LATTICE_EVENTS.seen.createOp(key, node.name)));
      while (facts[next]?.seenAt.has(node.name) === true) next += 1;
      if (readable.length > 0) continue;
      this.#noteLag(node.name);
      if (node.state === 'running' && this.#mayBeLost(facts[next])) next += 1;
      else await time.wait(Math.max(this.#modules.pacer.pace.facts.readEveryMs, backoffMs));
    }
  }

  #noteLag(reader: string): void {
    const { history, members } = this.#modules;
    const ms = history.now() - Math.min(...members.map(({ node }) => this.#lacksSince(reader, node.name)));
    const behindMs = BEHIND_MS.findLast((least) => ms > least) ?? 0;
    if (behindMs !== this.#behindMs.get(reader))
      history.add(LATTICE_EVENTS.behind.createOp(behindMs, reader));
    this.#behindMs.set(reader, behindMs);
  }

  /** When the oldest fact was acknowledged that the reader lacks of this writer; Infinity: it has all. */
  #lacksSince(reader: string, writer: string): number {
    return this.#awaited.get(`${reader} ${writer}`)?.()?.ackedAt ?? Infinity;
  }

  #mayBeLost(fact: GrowingFact | undefined): boolean {
    return fact?.isLocal === true && fact.invokedAt < (this.#destroyedAt.get(fact.node) ?? -Infinity);
  }

  /** Whether these, and all earlier facts of their writers, are readable on all other running nodes. */
  areSeen(facts: readonly Fact[]): boolean {
    return facts.every((fact) => this.#unseenBy(fact).length === 0);
  }

  #unseenBy(fact: Fact): readonly string[] {
    const lacks = (name: string): boolean =>
      !fact.seenAt.has(name) || this.#lacksSince(name, fact.node) < fact.ackedAt;
    return this.#modules.members
      .filter(({ node }) => node.name !== fact.node && node.state === 'running' && lacks(node.name))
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

/**
 * @param facts of one writer, oldest first
 * @returns those that the node shows; none if it lacks the oldest and, with `readsNewest`, the newest
 */
async function readableOf<F extends Fact>(
  client: Member['client'],
  facts: readonly F[],
  readsNewest: boolean,
): Promise<readonly F[]> {
  const [first] = facts;
  if (first === undefined) return [];
  const isShown = async ({ key }: Fact) => (await client.get(key).catch(() => null)) !== null;
  const hasFirst = await isShown(first);
  if (hasFirst && facts.length < LISTED_MIN) return [first];
  const newest = readsNewest && facts.length > 1 ? facts.at(-1) : undefined;
  if (!hasFirst && (newest === undefined || !(await isShown(newest)))) return [];
  const shown = new Set(await client.listKeys(prefixOf(first.node), first.key).catch(() => []));
  return facts.filter((fact) => (fact === first ? hasFirst : shown.has(fact.key)));
}
