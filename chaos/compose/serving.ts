/**
 * Whether the nodes serve as they did before the first fault. A service is a kind of request that succeeds, such as
 * `read` or `probe 2xx`. After a fault, as many nodes as before must give each service without a break. The nodes are
 * counted and not named, because a role may move: a primary that has become a replica rightly refuses writes.
 */

/** `value`: of a probe, the class of its status */
export interface Answered {
  readonly f: string;
  readonly node: string;
  readonly outcome: 'ok' | 'fail' | 'info';
  readonly invokedAt: number;
  readonly value?: string | null;
  readonly reason?: string | undefined;
}

/** Before the first fault, a node that fails this many requests in a row has stopped giving a service. */
const MISSES_MAX = 5;

/** One service of one node. */
interface Streak {
  readonly node: string;
  readonly f: string;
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
  /** by service: how many nodes gave it. null: no fault yet */
  #baseline: ReadonlyMap<string, number> | null = null;

  add(operation: Answered): void {
    const {
      node,
      f,
      outcome,
      invokedAt: at,
      reason = outcome === 'ok' ? 'another status' : 'refused',
    } = operation;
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

  /** Call it before each fault. The first call sets the baseline. */
  fixBaseline(): void {
    const given = this.#streaks.filter(({ misses }) => misses < MISSES_MAX);
    const byService = Map.groupBy(given, ({ service }) => service);
    this.#baseline ??= new Map(Array.from(byService, ([service, streaks]) => [service, streaks.length]));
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

function serviceOf({ f, value }: Answered): string {
  return f === 'probe' && value !== null ? `${f} ${value}` : f;
}
