/**
 * Whether the nodes serve as they did before the first fault. A service is a kind of request that succeeds, such as
 * `read` or `probe 2xx`. After a fault, as many nodes as before must give each service without a break. The nodes are
 * counted and not named, because a role may move: a primary that has become a replica rightly refuses writes.
 */
import type { Operation } from './adapter/adapter-lines.ts';

/** Before the first fault, a node that fails this many requests in a row has stopped giving a service. */
const MISSES_MAX = 5;

/** One service of one node. */
interface Streak {
  readonly node: string;
  readonly f: Operation['f'];
  readonly service: string;
  /** start times of the first and the last success since the last failure */
  from: number;
  to: number;
  /** failures since the last success */
  misses: number;
  /** why the last of them failed */
  reason: string;
}

export class Serving {
  readonly #streaks: Streak[] = [];
  /** services that failed now and then even without a fault, so a failure does not break their streaks */
  readonly #flaky = new Set<string>();
  readonly #requests = new Map<string, number>();
  /** by service: how many nodes gave it. null: no fault yet */
  #baseline: ReadonlyMap<string, number> | null = null;

  take(operation: Operation): void {
    const {
      node,
      f,
      outcome,
      invokedAt: at,
      reason = outcome === 'ok' ? 'another status' : 'refused',
    } = operation;
    // A swap fails by design, and an update may be one.
    if (f === 'cas' || f === 'update') return;
    if (f === 'add' || f === 'probe') this.#requests.set(node, (this.#requests.get(node) ?? 0) + 1);
    const given = outcome === 'ok' ? serviceOf(operation) : null;
    const streaks = this.#streaks.filter((one) => one.node === node && one.f === f);
    if (given !== null && !streaks.some(({ service }) => service === given))
      this.#streaks.push({ node, f, service: given, from: at, to: at, misses: 0, reason: '' });
    for (const streak of streaks) {
      if (streak.service !== given) {
        // A request may time out long after later ones have succeeded.
        if (at >= streak.from) Object.assign(streak, { misses: streak.misses + 1, reason });
        continue;
      }
      if (streak.misses > 0 && this.#baseline === null) this.#flaky.add(given);
      if (streak.misses > 0 && !this.#flaky.has(given)) streak.from = at;
      Object.assign(streak, { to: Math.max(streak.to, at), misses: 0 });
    }
  }

  /** Whether each of these nodes was asked often enough to know what it serves. */
  knows(nodes: readonly string[]): boolean {
    return nodes.every((node) => (this.#requests.get(node) ?? 0) >= MISSES_MAX);
  }

  /** Call it before each fault. The first call sets the baseline. */
  fixBaseline(): void {
    const given = this.#streaks.filter(({ misses }) => misses < MISSES_MAX);
    const byService = Map.groupBy(given, ({ service }) => service);
    this.#baseline ??= new Map(Array.from(byService, ([service, streaks]) => [service, streaks.length]));
  }

  /** Whether a probe got a class of status that no node gave before the first fault. */
  isUnlikeBefore(probe: Pick<Operation, 'f' | 'value'>): boolean {
    return this.#baseline?.has(serviceOf(probe)) === false;
  }

  /** @returns since when all services are back, if they have lasted `forMs` after `since`; else what is missing */
  backSince(since: number, forMs: number): { readonly at: number } | { readonly missing: string } {
    let at = since;
    for (const [service, wanted] of this.#baseline ?? []) {
      const streaks = this.#streaks.filter((one) => one.service === service);
      const lasting = streaks.filter(
        ({ from, to, misses }) =>
          to - Math.max(from, since) >= forMs && misses < (this.#flaky.has(service) ? MISSES_MAX : 1),
      );
      const from = lasting.map((one) => one.from).toSorted((a, b) => a - b)[wanted - 1];
      if (from === undefined) {
        const others = streaks.filter((one) => !lasting.includes(one));
        const why = others
          .map(({ node, reason }) => `${node}: ${reason || 'no request succeeds'}`)
          .join('; ');
        return { missing: `${service} keeps working on ${lasting.length} nodes, not on ${wanted} (${why})` };
      }
      at = Math.max(at, from);
    }
    return { at };
  }
}

function serviceOf({ f, value }: Pick<Operation, 'f' | 'value'>): string {
  return f === 'probe' && value !== null ? `${f} ${value}` : f;
}
