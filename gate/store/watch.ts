/**
 * One watch of the hot keys that lasts for the whole run, and the copy of them that its events add up to. In each turn
 * it resumes from its cursor, at the same node or at another one, whatever faults are in force.
 *
 * A turn ends with the write of a marker at that node. A watch has the changes in the order of the node's commits, so
 * with the marker the copy must have all that the node had shown before. The next turn deletes the marker before it
 * connects, so every watch that resumes has missed something.
 */
import { LatticeError } from '../../client/index.ts';
import type { Change } from '../../client/index.ts';
import { poll } from '../util/poll.ts';
import { HOT_PREFIX, extractLabel } from '../keys.ts';
import type { ClientDependencies } from '../loops.ts';
import type { Member } from '../member.ts';
import { STORE } from './calls.ts';
import { unanswered } from './final-reads.ts';
import type { Generator } from './generator.ts';
import { Abandoned } from './session.ts';
import type { Session } from './session.ts';

/** of the keys that its turns write */
export const WATCH_PREFIX = `${HOT_PREFIX}watch/`;

const WAIT = { everyMs: 20, budgetMs: 10_000 };
/** the share of the turns that stay at the node, and so need no snapshot */
const STAY_SHARE = 0.6;
/** A call in the history holds twice as many. */
const EVENTS_MAX = 500;

export class Watcher {
  readonly #modules: ClientDependencies;
  readonly #generator: Pick<Generator, 'hotKeys'>;
  #member: Member | null = null;
  #cursor = '';
  /** those that no turn has deleted yet */
  readonly #markers: string[] = [];
  /** labels by key: now, and as the last recorded turn left them */
  readonly #copy = new Map<string, string>();
  #recorded: ReadonlyMap<string, string> = new Map();
  /** all changes since `#liveAt`, which is Infinity during a snapshot */
  #events: (readonly [key: string, label: string | null])[] = [];
  #liveAt = Infinity;

  constructor(modules: ClientDependencies, generator: Pick<Generator, 'hotKeys'>) {
    this.#modules = modules;
    this.#generator = generator;
  }

  /** @throws Abandoned also if a hurried turn has not resumed, so that the warm-up goes on until one has */
  async turn(run: Session): Promise<void> {
    const { history, random } = this.#modules;
    const member = (run.isHurried || random() < STAY_SHARE ? this.#member : null) ?? run.here;
    if (member.client.http === null) return;
    const marker = run.key('marker');
    // The watch misses what happens meanwhile. A large copy makes snapshots costly, and so rarer.
    await run.pause(1_000 * random() + this.#copy.size);
    if (run.isHurried) await run.put(member, run.key('missed'));
    const old = this.#markers.splice(0);
    for (const key of old) await run.delete(member, key);
    await run.reach(member);
    const openedAt = history.now();
    await this.#follow(member, async () => {
      await run.pause();
      const keys = this.#generator.hotKeys;
      // Then the model knows what the node has.
      await run.together(keys.filter(() => random() < 0.5).map((key) => run.get(member, key)));
      const { invokedAt } = await run.put(member, marker);
      this.#markers.push(marker);
      const hasMarker = (): boolean => this.#liveAt < Infinity && this.#copy.has(marker);
      const isOver = (): boolean => run.signal.aborted || member.node.state === 'stopped';
      await poll(async () => hasMarker() || isOver() || null, WAIT);
      if (!hasMarker() && isOver()) throw new Abandoned();
      const isResumed = this.#liveAt <= openedAt;
      if (hasMarker()) this.#record(member, [...keys, ...old], { openedAt, invokedAt, isResumed });
      else this.#fail(member, openedAt, `never had the write of ${marker}`);
      if (run.isHurried && !isResumed) throw new Abandoned();
    });
  }

  /** Resumes once more. The copy must become equal to the node's final state. */
  async finish(): Promise<void> {
    const [member, openedAt] = [this.#member, this.#modules.history.now()];
    if (member === null) return;
    let wrong: string | undefined = 'any key';
    const isEqual = async (): Promise<true | null> => {
      const state = new Map<string, string>();
      for await (const { key, value } of member.client.createKeyValueClient().list({ prefix: HOT_PREFIX }))
        state.set(key, extractLabel(value));
      [wrong] = differences(state, this.#copy);
      return wrong === undefined || null;
    };
    await this.#follow(member, async () => {
      if ((await poll(() => isEqual().catch(unanswered), { ...WAIT, everyMs: 100 })) === null)
        this.#fail(member, openedAt, `never had the final state of ${wrong}`);
    });
  }

  /** Stays connected to this node during `act`. */
  async #follow(member: Member, act: () => Promise<void>): Promise<void> {
    this.#member = member;
    const end = new AbortController();
    const following = (async () => {
      for await (const change of member.client.http?.watch(HOT_PREFIX, this.#cursor, end.signal) ?? [])
        this.#apply(change);
    })().catch((error: unknown) => {
      // The copy stays behind, which is judged.
      if (!(error instanceof LatticeError)) throw error;
    });
    following.catch(() => undefined);
    try {
      await act();
    } finally {
      end.abort();
      await following;
    }
  }

  #apply(change: Change): void {
    this.#cursor = change.cursor;
    if (change.type === 'snapshot') this.#copy.clear();
    if (change.type === 'put') this.#copy.set(change.key, extractLabel(change.value));
    if (change.type === 'delete') this.#copy.delete(change.key);
    if ('key' in change) this.#events.push([change.key, this.#copy.get(change.key) ?? null]);
    if (change.type === 'snapshot') this.#liveAt = Infinity;
    const isTooLong = this.#liveAt < Infinity && this.#events.length > EVENTS_MAX;
    if (change.type === 'live' || isTooLong) [this.#events, this.#liveAt] = [[], this.#modules.history.now()];
  }

  /** Leaves out keys that are neither hot nor changed: the copy has what an earlier turn recorded. */
  #record(
    { node }: Member,
    hot: readonly string[],
    { openedAt, invokedAt, isResumed }: { openedAt: number; invokedAt: number; isResumed: boolean },
  ): void {
    const { history } = this.#modules;
    const changed = [...this.#events.map(([key]) => key), ...differences(this.#recorded, this.#copy)];
    const keys = [...new Set([...hot, ...changed])].slice(0, EVENTS_MAX);
    const events = [
      ...this.#events.filter(([key]) => keys.includes(key)),
      ...keys.map((key) => [key, this.#copy.get(key) ?? null]),
    ];
    const call = history.invoke({ f: STORE.watch.f, value: { keys, openedAt }, node: node.name }, invokedAt);
    this.#liveAt = call.complete('ok', { events, liveAt: this.#liveAt, isResumed });
    [this.#events, this.#recorded] = [[], new Map(this.#copy)];
  }

  #fail({ node }: Member, openedAt: number, what: string): void {
    const value = { keys: [], openedAt };
    this.#modules.history.invoke({ f: STORE.watch.f, value, node: node.name }).complete('fail', null, what);
  }
}

/** The keys in which they differ. */
function differences(a: ReadonlyMap<string, string>, b: ReadonlyMap<string, string>): readonly string[] {
  return [...new Set([...a.keys(), ...b.keys()])].filter((key) => a.get(key) !== b.get(key));
}
